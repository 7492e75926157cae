package storage

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// This file implements [Append.AwaitsEarlierBatches]. The [ProducerGate] bounds how many producers are
// awaited. A fixed limit would let batches overtake when many producers resume at once.

const (
	maxRefusedBatches = 16 // of a producer; clients have at most five in flight
	// refusedKeptMs is far above the pause before a retry. A later retry is only refused once more.
	refusedKeptMs = 10 * 60 * 1000
)

// refusedBatches are the batches of an unknown producer that have to be sent again.
type refusedBatches struct {
	sequences []wire.Sequence
	round     int   // see [Append.Round]
	expiresAt int64 // Unix milliseconds; 0 until expireRefused has seen the entry
}

// refuseOnce reports whether a batch of an unknown producer has to be sent again.
func (t *producerTable) refuseOnce(id wire.ProducerID, first wire.Sequence, round int) bool {
	var refused []wire.Sequence
	if r := t.refused[id]; r.round == round {
		refused = r.sequences
	}
	if first == 0 || slices.Contains(refused, first) || len(refused) == maxRefusedBatches {
		t.forgetRefused(id)
		return false
	}
	if t.refused == nil {
		t.refused = map[wire.ProducerID]refusedBatches{}
	}
	t.refused[id] = refusedBatches{sequences: append(refused, first), round: round}
	t.recount()
	return true
}

func (t *producerTable) forgetRefused(id wire.ProducerID) {
	delete(t.refused, id)
	t.recount()
}

// expireRefused forgets the producers that have not sent their batches again.
func (t *producerTable) expireRefused(nowMs int64) {
	for id, r := range t.refused {
		switch {
		case r.expiresAt == 0:
			r.expiresAt = nowMs + refusedKeptMs
			t.refused[id] = r
		case nowMs >= r.expiresAt:
			t.forgetRefused(id)
		}
	}
}
