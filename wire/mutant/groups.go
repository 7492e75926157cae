package mutant

// The mistakes of consumer groups (KIP-848).
const (
	// AssignBeforeRevoke gives a member a partition that another one has not given up yet.
	AssignBeforeRevoke Mistake = 41
	// CommitWithoutEpoch accepts a member's offsets in any epoch. A late commit for a partition that
	// the member has given up then replaces the commit of the new owner.
	CommitWithoutEpoch Mistake = 42
)
