package mutant

// The mistakes of a leader that answers fetches before they arrive, and of its follower.
const (
	// ConfirmSent counts records as replicated when the leader has sent them.
	ConfirmSent Mistake = 101
	// KeepStaleRun makes a follower take a response for the answer to its last fetch, although the
	// leader sent it before the follower truncated its log, or changed its leader epoch.
	KeepStaleRun Mistake = 102
)
