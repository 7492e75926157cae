package mutant

// The mistakes that only replaced machines, stale names and power cuts bring out. All were made in
// kraftgo itself.
const (
	// NoSuccessors takes a node that returns with an empty directory for a new broker that lacks
	// nothing. It is ready at once, and the next node is wiped while replicas are missing.
	NoSuccessors Mistake = 61
	// ReachingIsEnough counts a node as well if its own calls arrive, although no node can call it.
	// The next stop of a voter then costs the quorum.
	ReachingIsEnough Mistake = 62
	// JoinUnsynced lets a replica join the ISR with a copy that is only in the page cache. A move then
	// deletes the durable copy.
	JoinUnsynced Mistake = 64
)
