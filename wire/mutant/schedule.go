package mutant

// The mistakes of scheduled delivery.
const (
	// SendBeforeApply lets a new leader append a step before it has applied its whole log.
	SendBeforeApply Mistake = 103
	// ReleaseOutbox lets retention delete timers whose delivery is not confirmed.
	ReleaseOutbox Mistake = 104
	// IgnoreOpenCancel delivers a timer whose cancellation is in an open transaction.
	IgnoreOpenCancel Mistake = 105
	// FireEarly delivers the timers of the next slot too.
	FireEarly Mistake = 106
	// CommitAbortedTimer takes the abort of a transaction for a commit.
	CommitAbortedTimer Mistake = 107
	// SkipDeliverySearch makes a target that has forgotten a producer append its repeated batch.
	SkipDeliverySearch Mistake = 108
)
