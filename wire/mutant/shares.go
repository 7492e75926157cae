package mutant

// The mistakes of share groups (KIP-932).
const (
	// ForgetAcquired stores acquired records as finished. The next leader never delivers them.
	ForgetAcquired Mistake = 51
	// ConfirmBeforeStore answers an acknowledgement before it is stored. The next leader may deliver
	// the record again.
	ConfirmBeforeStore Mistake = 52
	// SuccessorEarly makes a new leader of an ordered queue overlook the keys of records that were delivered
	// before. It delivers their successors although they are not finished.
	SuccessorEarly Mistake = 95
	// ForgetLocks makes a new leader of an ordered queue deliver acquired records at once. Two members then
	// work on one key.
	ForgetLocks Mistake = 96
)
