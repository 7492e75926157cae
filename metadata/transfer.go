package metadata

import "github.com/kraftgo/kraftgo/wire"

// LeaderTransfer announces a planned change of a partition's leader. While it is pending, the leader
// acknowledges only records that the next leader has. The zero value says that none is pending.
type LeaderTransfer struct {
	IsPending bool
	To        wire.BrokerID // the next leader, which is in the ISR
}

// TransferTo returns a pending transfer to a broker.
func TransferTo(id wire.BrokerID) LeaderTransfer { return LeaderTransfer{IsPending: true, To: id} }

// readTransfer reads the last field of a record, which is absent unless a transfer is pending.
func readTransfer(r *wire.Reader) LeaderTransfer {
	if r.Remaining() == 0 {
		return LeaderTransfer{}
	}
	return TransferTo(wire.BrokerID(r.Int32()))
}
