package inspect

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// Producer is what a snapshot has about one producer.
type Producer struct {
	ID               wire.ProducerID    `json:"producerId"`
	Epoch            wire.ProducerEpoch `json:"producerEpoch"`
	CoordinatorEpoch int32              `json:"coordinatorEpoch"`
	// TransactionStart is the first offset of the open transaction; -1: none.
	TransactionStart wire.Offset `json:"transactionStart"`
	// LastTimestamp is the timestamp in the producer's last batch or marker. A client that copies
	// old records gives them old timestamps.
	LastTimestamp wire.Timestamp `json:"lastTimestamp"`
	// Batches are the producer's last batches, the newest first. Kafka's snapshots have only the
	// newest one.
	Batches []ProducerBatch `json:"batches,omitempty"`
	// WroteAt is when the node got that last batch or marker, by the node's own clock, in Unix
	// milliseconds; 0: the snapshot is Kafka's, or the node had no agreed time.
	WroteAt int64 `json:"wroteAt,omitempty"`
}

// ProducerBatch describes one of the last batches of a producer.
type ProducerBatch struct {
	FirstSequence wire.Sequence  `json:"firstSequence"`
	LastSequence  wire.Sequence  `json:"lastSequence"`
	LastOffset    wire.Offset    `json:"lastOffset"`
	OffsetDelta   int32          `json:"offsetDelta"`
	Timestamp     wire.Timestamp `json:"timestamp"`
}

// parseSnapshot parses a .snapshot file, and verifies its checksum.
func parseSnapshot(b []byte) (list []Producer, err error) {
	err = format.VisitSnapshot(b, 0, func(s format.Producer) {
		p := Producer{ID: s.ID, Epoch: s.Epoch, CoordinatorEpoch: s.CoordinatorEpoch, TransactionStart: s.TransactionStart, LastTimestamp: s.LastTimestamp, WroteAt: s.WroteAt}
		if p.WroteAt == format.Undated {
			p.WroteAt = 0
		}
		for _, k := range slices.Backward(s.Batches) {
			p.Batches = append(p.Batches, ProducerBatch{k.FirstSequence(), k.LastSequence, k.LastOffset, k.Delta, k.Timestamp})
		}
		list = append(list, p)
	})
	return list, err
}
