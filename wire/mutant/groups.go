package mutant

// The mistakes of consumer groups (KIP-848).
const (
	// AssignBeforeRevoke gives a member a partition that another one has not given up yet.
	AssignBeforeRevoke Mistake = 41
	// CommitWithoutEpoch accepts a member's offsets in any epoch. A late commit for a partition that
	// the member has given up then replaces the commit of the new owner.
	CommitWithoutEpoch Mistake = 42
)

// The mistakes of streams groups (KIP-1071).
const (
	// AssignTaskBeforeRevoke makes a task active on a member while one of another process still runs it.
	AssignTaskBeforeRevoke Mistake = 43
	// RevokeUnreportedTask takes a task as given up if a member's report lacks it, although the member
	// has not reported it yet, and may be about to start it.
	RevokeUnreportedTask Mistake = 44
)

// The mistakes of a coordinator that was replaced, and has not learned of it. kraftgo has made both.
const (
	// TrustLease answers without a confirmation while the broker's lease lasts. But the controller does
	// not wait for the lease if the broker's address refuses connections.
	TrustLease Mistake = 65
	// ConfirmOnlyStableOffsets answers heartbeats, and requests for offsets without RequireStable,
	// without a confirmation.
	ConfirmOnlyStableOffsets Mistake = 66
)
