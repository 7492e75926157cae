// Package backlog computes the age of the oldest record that a consumer has not read. A leader passes
// it batches from its log, and a client of other brokers passes it fetch responses. It is pure.
//
// Many consumers commit the offset after their last record. Transaction markers, aborted records and
// batches that compaction has emptied may follow that offset for ever, so they have no age.
package backlog

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// CaughtUp is the timestamp of an empty backlog. It is in the year 2200, so that older brokers and
// clients also compute the age 0 from it. A much later one would overflow their durations.
const CaughtUp wire.Timestamp = 7_258_118_400_000

// Age returns the age of a backlog whose oldest record has a timestamp.
func Age(since wire.Timestamp, now time.Time) (age time.Duration, isKnown bool) {
	if !isSet(since) {
		return 0, false
	}
	return time.Duration(max(now.UnixMilli()-int64(since), 0)) * time.Millisecond, true
}

// Oldest combines the ages of several partitions.
type Oldest struct {
	Age        time.Duration // the largest one that is known
	HasUnknown bool
}

// Add takes the results of [Age] for a partition with a lag.
func (o *Oldest) Add(age time.Duration, isKnown bool) {
	o.Age = max(o.Age, age)
	o.HasUnknown = o.HasUnknown || !isKnown
}

// IsKnown reports whether Age may be shown. A lower bound is still of use to an alert, but 0 would
// say that the consumer has caught up.
func (o Oldest) IsKnown() bool { return o.Age > 0 || !o.HasUnknown }

// isSet is also false for 0, which producers send if they leave the field uninitialized.
func isSet(t wire.Timestamp) bool { return t > 0 }

// Interpolate estimates the timestamp of a record that is some steps after the first of a range.
func Interpolate(first, last wire.Timestamp, step, steps int64) wire.Timestamp {
	if steps <= 0 || last <= first || !isSet(first) {
		return first
	}
	step = min(max(step, 0), steps)
	return first + wire.Timestamp(float64(last-first)*float64(step)/float64(steps))
}

// TimestampIn estimates the timestamp of the record at an offset, from the header of its batch or of
// the next one.
func TimestampIn(h batch.Header, o wire.Offset) wire.Timestamp {
	// With these attributes, BaseTimestamp is not the timestamp of a record.
	if h.TimestampType() == batch.LogAppendTime || h.HasDeleteHorizon() || !isSet(h.BaseTimestamp()) {
		return h.MaxTimestamp()
	}
	return Interpolate(h.BaseTimestamp(), h.MaxTimestamp(), int64(o-h.BaseOffset()), int64(h.LastOffsetDelta()))
}

// These limit the work of a search. The batch after them counts as unread, whatever it has, since a
// false alert does less harm than a stuck consumer without one.
const (
	maxSkippedBatches = 1000
	maxSkippedBytes   = 16 << 20
)

// Aborted is an aborted transaction, as a fetch response lists it.
type Aborted struct {
	ProducerID  wire.ProducerID
	FirstOffset wire.Offset
}

// Search looks for the oldest unread record of a partition. The caller sets Next to the committed
// offset, and passes the batches at Next to Read until IsFound is set or the partition ends.
type Search struct {
	Next    wire.Offset
	IsFound bool

	since                        wire.Timestamp
	skippedBatches, skippedBytes int
}

// Read continues the search with some batches, of which the last may be cut off after its header.
// aborted has the aborted transactions that overlap them. Read overwrites it.
func (s *Search) Read(batches []byte, aborted []Aborted) {
	for !s.IsFound {
		h, err := batch.ParseHead(batches)
		if err != nil {
			return
		}
		batches = batches[min(h.Size(), len(batches)):]
		ownsBatch := func(a Aborted) bool { return a.ProducerID == h.ProducerID() && a.FirstOffset <= h.BaseOffset() }
		if h.Control() {
			// The producer's next transaction may be committed.
			aborted = slices.DeleteFunc(aborted, ownsBatch)
		}
		if h.LastOffset() >= s.Next {
			s.visit(h, h.Transactional() && slices.ContainsFunc(aborted, ownsBatch))
		}
	}
}

func (s *Search) visit(h batch.Header, isAborted bool) {
	isDelivered := !h.Control() && !isAborted && h.Count() > 0
	isAtLimit := s.skippedBatches >= maxSkippedBatches || s.skippedBytes >= maxSkippedBytes
	if isDelivered || isAtLimit {
		s.IsFound = true
		s.since = TimestampIn(h, s.Next)
		return
	}
	s.Next = h.NextOffset()
	s.skippedBatches++
	s.skippedBytes += h.Size()
}

// Since returns the timestamp for [Age], in a partition with a high watermark. It returns
// wire.NoTimestamp if the search has not ended.
func (s *Search) Since(highWatermark wire.Offset) wire.Timestamp {
	switch {
	case s.IsFound:
		return s.since
	case s.Next >= highWatermark:
		return CaughtUp
	}
	return wire.NoTimestamp
}
