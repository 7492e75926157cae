package mutant

// The mistakes of share groups (KIP-932).
const (
	// ForgetAcquired stores acquired records as finished. The next leader never delivers them.
	ForgetAcquired Mistake = 51
	// ConfirmBeforeStore answers an acknowledgement before it is stored. The next leader may deliver
	// the record again.
	ConfirmBeforeStore Mistake = 52
)
