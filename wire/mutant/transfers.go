package mutant

// Mistakes in a planned change of the leader. Both lose records that were acknowledged with acks=1.
const (
	// TransferBeforeCatchUp confirms a transfer although the next leader lacks acknowledged records.
	TransferBeforeCatchUp Mistake = 91
	// AckAfterConfirming lets the leader acknowledge alone once it has confirmed a transfer.
	AckAfterConfirming Mistake = 92
)
