package storage

import (
	"fmt"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// encodeSnapshot returns the content of a .snapshot file. It has all kept batches of each producer.
// Otherwise a batch that a producer retries after a restart would have to be found in the log
// (findDuplicateLocked).
func (t *producerTable) encodeSnapshot() []byte {
	return format.EncodeSnapshot(len(t.states), func(yield func(format.Producer) bool) {
		for _, p := range t.states {
			if !yield(format.Producer{
				ID: p.id, Epoch: p.epoch, CoordinatorEpoch: p.coordinatorEpoch, LastTimestamp: p.lastTimestamp,
				TransactionStart: p.transactionStart, Batches: p.batches[:p.keptCount], WroteAt: p.wroteAt, IsMirrored: p.isMirrored,
			}) {
				return
			}
		}
	})
}

// loadSnapshot replaces the table by the content of a .snapshot file, without the expired
// producers. If the file lacks the times at which the producers last wrote, loadSnapshot uses
// nowMs. (Files that Kafka wrote lack these times, and the older batches too.)
func (t *producerTable) loadSnapshot(b []byte, nowMs, expireMs int64) error {
	t.reset()
	err := format.VisitSnapshot(b, nowMs, func(stored format.Producer) {
		p := &producerState{
			id: stored.ID, epoch: stored.Epoch, coordinatorEpoch: stored.CoordinatorEpoch, lastTimestamp: stored.LastTimestamp,
			transactionStart: stored.TransactionStart, wroteAt: stored.WroteAt, isMirrored: stored.IsMirrored,
		}
		p.keptCount = uint8(copy(p.batches[:], stored.Batches))
		if p.expired(nowMs, expireMs) {
			return
		}
		if t.states == nil {
			t.states = map[wire.ProducerID]*producerState{}
		}
		t.states[p.id] = p
	})
	t.recount()
	if err != nil {
		return fmt.Errorf("%w: producer snapshot: %w", ErrCorrupt, err)
	}
	return nil
}
