package storage

import (
	"math"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// The search for a duplicate batch reads the log backwards, duplicateSearchStepBytes at a time. It
// reads no more than maxDuplicateSearchBytes in all.
const (
	duplicateSearchStepBytes = 1 << 20
	maxDuplicateSearchBytes  = 64 << 20
)

// findDuplicateLocked searches the log for an earlier batch with the producer, epoch and sequences
// of h. It is called if the sequence of h is out of order: h may have been appended so long ago
// that the producer's state no longer has it.
//
// A correct client can send such a batch. For example, the client has five requests in flight. The
// leader has appended their batches, but has not responded yet: it still waits for the replicas of
// another partition, or it is disconnected. Then another broker, which has replicated these five
// batches, becomes leader. The client sends later batches to the new leader, and then retries the
// five.
//
// Kafka's broker keeps the last five batches only (ProducerStateManager), and refuses older ones
// as out of order. Java's producer retries such a batch until its delivery times out, after two
// minutes by default, and all later batches for the partition wait for that.
//
// The search reads batch headers only. It ends when it finds a batch of that producer that is
// older than h.
func (l *Log) findDuplicateLocked(h batch.Header) (earlier format.KeptBatch, found bool) {
	p := l.mu.producers.states[h.ProducerID()]
	if p == nil || p.isMirrored || p.keptCount == 0 || p.epoch != h.ProducerEpoch() || h.Control() {
		return earlier, false
	}
	oldest := p.batches[0]
	distance := sequencesFrom(h.BaseSequence(), oldest.FirstSequence())
	if distance == 0 || distance > math.MaxInt32/2 {
		return earlier, false // h does not begin before the oldest kept batch
	}
	// Between the start of h and the start of the oldest kept batch, the producer has sent as many
	// records as distance says. Each of them has an offset of its own. So an earlier copy of h
	// begins at least that many offsets before the oldest kept batch, which is below end.
	end := oldest.LastOffset - wire.Offset(oldest.Delta) - wire.Offset(distance) + 1
	segments := l.currentSegments()
	bytesLeft := int64(maxDuplicateSearchBytes)
	for i := findSegment(segments, end-1); i >= 0 && bytesLeft > 0; i-- {
		s := segments[i]
		done := false
		if earlier, found, done = l.findDuplicateInSegmentLocked(s, min(end, s.End()), h, &bytesLeft); done {
			return earlier, found
		}
	}
	return earlier, false
}

// sequencesFrom returns how far the sequence b is past the sequence a. Sequences wrap around after
// the largest int32.
func sequencesFrom(a, b wire.Sequence) int64 {
	n := int64(b) - int64(a)
	if n < 0 {
		n += math.MaxInt32 + 1
	}
	return n
}

// findDuplicateInSegmentLocked is findDuplicateLocked for one segment. It searches the batches that
// begin below end. The result done means that older segments need not be searched. The parameter
// bytesLeft is how many more bytes may be searched. The number of bytes that this call has searched
// is subtracted from it.
func (l *Log) findDuplicateInSegmentLocked(s *logSegment, end wire.Offset, h batch.Header, bytesLeft *int64) (earlier format.KeptBatch, found, done bool) {
	f, err := s.OpenLog()
	if err != nil {
		return earlier, false, true
	}
	defer f.Release()
	to, err := s.StartBeforeOffset(end)
	if err != nil {
		return earlier, false, true
	}
	for atEnd := true; atEnd || to > 0 && *bytesLeft > 0; atEnd = false {
		from := max(to-duplicateSearchStepBytes, 0)
		if batchStart, err := s.StartBeforePosition(from); err == nil {
			from = batchStart
		}
		limit := to
		// The first step searches up to the end of the segment, because batches that begin below
		// end may follow the index entry for end.
		if atEnd {
			limit = s.Size()
		}
		_, err := s.Walk(f, from, s.Size(), func(x batch.Header, position int64) bool {
			if position >= limit || x.BaseOffset() >= end || found {
				return false
			}
			if x.ProducerID() != h.ProducerID() || x.Control() {
				return true
			}
			if x.LeaderEpoch().IsMirrored() { // another cluster's producer
				done = true
				return true
			}
			if x.ProducerEpoch() == h.ProducerEpoch() && x.BaseSequence() == h.BaseSequence() && x.LastSequence() == h.LastSequence() {
				earlier = format.KeptBatch{LastOffset: x.LastOffset(), Timestamp: x.MaxTimestamp(), LastSequence: x.LastSequence(), Delta: x.LastOffsetDelta()}
				found = true
			}
			// If x is not newer than h, all batches before x are older than h.
			done = done || x.ProducerEpoch() != h.ProducerEpoch() || sequencesFrom(x.BaseSequence(), h.BaseSequence()) < math.MaxInt32/2
			return true
		})
		*bytesLeft -= to - from
		if found || done || err != nil || from >= to {
			return earlier, found, found || done || err != nil
		}
		to = from
	}
	return earlier, false, false
}
