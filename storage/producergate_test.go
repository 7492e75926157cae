package storage

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

type fixedGate bool

func (g fixedGate) AdmitProducer(bool) bool { return bool(g) }

func TestTheGateRefusesOnlyNewProducersAndKeepsTheirOrder(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	const again = wire.ErrNotEnoughReplicas
	for i, step := range []struct {
		gate     fixedGate
		epoch    wire.ProducerEpoch
		sequence wire.Sequence
		want     wire.ErrorCode
		count    int
	}{
		{false, 0, 0, again, 0}, {true, 0, 1, again, 1},
		{false, 0, 0, again, 0}, {true, 0, 1, again, 1}, // it must not overtake the first in any round
		{true, 0, 0, wire.ErrNone, 1}, {false, 0, 1, wire.ErrNone, 1}, {false, 1, 0, wire.ErrNone, 1},
	} {
		_, code, err := l.AppendAsLeader(Append{Batches: seqBatch(7, step.epoch, step.sequence, 1).encode(), AwaitsEarlierBatches: true, Gate: step.gate})
		if err != nil || code != step.want || l.ProducerCount() != step.count {
			t.Fatalf("step %d: got %v, %v and %d producers; want %v and %d", i, code, err, l.ProducerCount(), step.want, step.count)
		}
	}
}

func TestNoBatchOvertakesWhenManyProducersResume(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	const producers = 1000
	for id := range wire.ProducerID(producers) {
		_, code, err := l.AppendAsLeader(Append{Batches: seqBatch(id, 0, 1, 1).encode(), AwaitsEarlierBatches: true})
		if err != nil || code != wire.ErrNotEnoughReplicas {
			t.Fatalf("the second batch of producer %d: got %v, %v; want that it waits for the first", id, code, err)
		}
	}
	for i, want := range []int{producers, 0} {
		l.mu.producers.expire(int64(i)*refusedKeptMs, 1)
		if got := l.ProducerCount(); got != want {
			t.Errorf("%d producers count after check %d, want %d", got, i, want)
		}
	}
}
