package storage

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

type fixedGate bool

func (g fixedGate) AdmitProducer(bool) bool { return bool(g) }

func TestTheGateRefusesOnlyNewProducersAndKeepsTheirOrder(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testKeeper{}, Options{})
	const again = wire.ErrNotEnoughReplicas
	for i, step := range []struct {
		gate     fixedGate
		epoch    wire.ProducerEpoch
		sequence wire.Sequence
		want     wire.ErrorCode
		count    int
	}{
		{false, 0, 0, again, 0}, {true, 0, 1, again, 0},
		{false, 0, 0, again, 0}, {true, 0, 1, again, 0}, // it must not overtake the first in any round
		{true, 0, 0, wire.ErrNone, 1}, {false, 0, 1, wire.ErrNone, 1}, {false, 1, 0, wire.ErrNone, 1},
	} {
		_, code, err := l.AppendAsLeader(Append{Batches: seqBatch(7, step.epoch, step.sequence, 1).encode(), AwaitsEarlierBatches: true, Gate: step.gate})
		if err != nil || code != step.want || l.ProducerCount() != step.count {
			t.Fatalf("step %d: got %v, %v and %d producers; want %v and %d", i, code, err, l.ProducerCount(), step.want, step.count)
		}
	}
}
