package share

import (
	"iter"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// Batch is a batch of the log.
type Batch struct {
	First, Last wire.Offset
	IsSkipped   bool // it has nothing to deliver: it is a marker, aborted or empty
	IsSparse    bool // compaction has removed some of its records
}

// Log is what one fetch may read of a partition.
type Log interface {
	// Batch returns the first batch that ends at or after an offset; false: there is none now. The
	// offset is never lower than in the last call.
	Batch(from wire.Offset) (Batch, bool)
	// Offsets returns the ascending offsets of the records in the batch that was returned last, which is sparse;
	// false: they cannot be read.
	Offsets() ([]wire.Offset, bool)
	// Send adds the batch that was returned last to the response, unless it is there. It returns false if
	// there is no room for it. With isPart, other fetches are to get the rest of the batch.
	Send(isPart bool) bool
}

// Request is what a member asks for.
type Request struct {
	Member     string
	MaxRecords int64
	// IsExact makes MaxRecords a strict limit (KIP-1206). Otherwise the last batch is delivered whole.
	IsExact bool
	// BatchSize is the number of records at which a range of the response ends with its batch.
	BatchSize int64

	End     wire.Offset // of what the fetch may read
	Waiting []string    // the members whose fetches wait for records of this partition

	// These are for an ordered queue, in which MaxRecords must be within the member's [Budget].
	IsBusy    bool // the member holds records of some partition
	HasOthers bool // the response has records of other partitions
}

// Delivery is a range of the response.
type Delivery struct {
	First, Last wire.Offset
	Count       int16
}

// Grant has the records that a member gets. They must be stored as acquired before they are sent.
// Their locks begin with [Queue.Confirm].
type Grant struct {
	id         uint64
	member     *member
	Deliveries []Delivery
	Records    int64
	// IsLast says that the response must get no records of further partitions, since suspects go alone.
	IsLast bool
	// EndsWithinBatch says that the last batch has later offsets than those of the grant.
	EndsWithinBatch bool
}

// deliveryLimit returns the last offset that may be delivered now.
func (q *Queue) deliveryLimit(c *Config) wire.Offset {
	switch {
	case q.IsFull(c):
		return q.start() + wire.Offset(c.MaxLocks) - 1
	case q.waitsForFront(c):
		return q.end - 1
	}
	return endless
}

// candidates yields the records that may be delivered now. In an unordered queue, the last range has no end.
func (q *Queue) candidates(c *Config) iter.Seq[span] {
	if q.order != nil {
		return q.unblocked(q.due(c))
	}
	return q.due(c)
}

// CountReady returns the number of candidates below end. It stops counting when it has enough.
func (q *Queue) CountReady(c *Config, end wire.Offset, enough int64) (n int64) {
	for s := range q.candidates(c) {
		if n >= enough || s.First >= end {
			break
		}
		n += int64(min(s.Last+1, end) - s.First)
	}
	return n
}

// due yields the candidates, and the records that wait only for their keys.
func (q *Queue) due(c *Config) iter.Seq[span] {
	limit := q.deliveryLimit(c)
	return func(yield func(span) bool) {
		for _, s := range q.spans[q.summarize().firstDue:] {
			if s.Last = min(s.Last, limit); s.Len() <= 0 || s.State == Available && s.Due == 0 && !yield(s) {
				return
			}
		}
		if q.end <= limit {
			yield(span{Range: Range{First: q.end, Last: limit}})
		}
	}
}

// Next returns the offset at which the next delivery or scan would begin; false: none may begin now.
func (q *Queue) Next(c *Config) (wire.Offset, bool) {
	if q.InFlight() >= c.MaxLocks {
		return 0, false
	}
	for s := range q.candidates(c) {
		return s.First, true
	}
	scan, ok := q.NextScan(c)
	return scan.First, ok
}

// suspects returns how many records that have failed several times may be delivered together, and
// without others. So one bad record does not take others with it. 0: they are not suspect.
func (s *span) suspects(c *Config) int64 {
	half, size := max(2, (c.MaxDeliveries+1)/2), s.setSize
	if size == 0 {
		size = s.Len()
	}
	switch {
	case s.Deliveries < half:
		return 0
	case s.Deliveries >= c.MaxDeliveries-1:
		return 1
	}
	return max(1, size>>(s.Deliveries-half+1))
}

// acquisition is the state of one call of Acquire.
type acquisition struct {
	Request
	log Log
	// No further batch is begun at wanted records, and none is continued at most.
	wanted, most int64
	sentTo       wire.Offset // the end of the last batch in the response
	isShare      bool        // most is the member's fair share
	grant        Grant
	edits        []edit
}

// Acquire gives a member the first records that are due.
func (q *Queue) Acquire(c *Config, r Request, log Log) Grant {
	room := c.MaxLocks - q.summarize().inFlight
	a := acquisition{Request: r, log: log, wanted: min(r.MaxRecords, room), most: room + c.MaxLocks, sentTo: -1}
	if r.IsExact {
		a.most = min(a.most, r.MaxRecords)
	}
	share := q.fairShare(c, &r)
	a.most, a.isShare = min(a.most, share), share != unlimited
	voidsLeft := c.MaxLocks/4 + 1 // each may split a range of blocked records
	for s := range q.candidates(c) {
		before := a.grant.Records
		if !a.takeCandidate(c, &s) {
			break
		}
		if q.order != nil && a.grant.Records == before {
			if voidsLeft--; voidsLeft == 0 {
				break
			}
		}
	}
	if len(a.edits) == 0 {
		return a.grant
	}
	q.extendTo(a.edits[len(a.edits)-1].last)
	q.version++
	q.lastGrant++
	a.grant.id, a.grant.member = q.lastGrant, q.holder(r.Member)
	q.rewrite(a.edits, func(s *span, e *edit) bool {
		s.State, s.member, s.grant, s.Due = Acquired, a.grant.member, q.lastGrant, Never
		if s.Deliveries = nextCount(s.Deliveries); s.setSize == 0 {
			s.setSize = int64(e.last-e.first) + 1
		}
		return e.action != Gap
	})
	return a.grant
}

// extendTo gives the offsets up to last a span, unless they are below the end. The caller then rewrites it.
func (q *Queue) extendTo(last wire.Offset) {
	if last >= q.end {
		q.spans, q.end = append(q.spans, span{Range: Range{First: q.end, Last: last}}), last+1
	}
}

// nextCount returns the count of the next delivery, which stops at the highest number that the protocol has.
func nextCount(deliveries int16) int16 { return min(deliveries, math.MaxInt16-1) + 1 }

// holder returns a member that is about to get records.
func (q *Queue) holder(name string) *member {
	m := q.members[name]
	if m == nil {
		m = &member{}
		q.members[name] = m
	}
	if m.usedAt = q.now; m.held == 0 {
		m.busySince = 0
	}
	return m
}

// takeCandidate adds the records of a candidate to the grant. It reports whether further ones may follow.
func (a *acquisition) takeCandidate(c *Config, s *span) bool {
	suspects, most := s.suspects(c), a.most
	switch {
	case s.isVoid:
		a.edits = append(a.edits, edit{s.First, s.Last, Gap})
		return true
	case suspects == 0:
		return a.take(s.Range)
	case a.grant.Records > 0:
		return false
	case a.HasOthers: // the next response begins with this partition
		a.grant.IsLast = true
		return false
	}
	a.most = min(most, suspects)
	isWhole := a.take(s.Range)
	a.most, a.grant.IsLast = most, c.IsOrdered && a.grant.Records > 0
	return isWhole && a.grant.Records == 0
}

// take adds the records of a range to the grant. It reports whether it has reached the range's end.
func (a *acquisition) take(r Range) bool {
	for from := r.First; from <= r.Last; {
		if a.grant.Records >= a.most || a.grant.Records >= a.wanted && from > a.sentTo {
			return false
		}
		b, ok := a.log.Batch(from)
		if !ok {
			return false
		}
		if b.First > from { // compaction has removed the batches before it
			b = Batch{First: from, Last: b.First - 1, IsSkipped: true}
		}
		last, hasRecords := min(b.Last, r.Last), !b.IsSkipped
		if hasRecords && b.IsSparse { // librdkafka does not acknowledge a response without records
			offsets, ok := a.log.Offsets()
			if !ok {
				return false
			}
			last, hasRecords = endOfRun(offsets, from, last)
		}
		if !hasRecords {
			a.edits = append(a.edits, edit{from, last, Gap})
		} else {
			last = min(last, from+wire.Offset(a.most-a.grant.Records)-1)
			if !a.log.Send((a.isShare || a.IsExact) && (from > b.First || last < b.Last)) {
				return false
			}
			a.sentTo, a.grant.EndsWithinBatch = b.Last, last < b.Last
			a.add(Delivery{from, last, nextCount(r.Deliveries)})
		}
		from = last + 1
	}
	return true
}

// endOfRun returns how far, from one offset up to another at most, either all offsets are in a sorted list or none is.
func endOfRun(sorted []wire.Offset, from, upTo wire.Offset) (last wire.Offset, isInList bool) {
	i, isInList := slices.BinarySearch(sorted, from)
	if !isInList {
		if i < len(sorted) {
			upTo = min(upTo, sorted[i]-1)
		}
		return upTo, false
	}
	for last = from; last < upTo && i+1 < len(sorted) && sorted[i+1] == last+1; i++ {
		last++
	}
	return last, true
}

func (a *acquisition) add(d Delivery) {
	a.grant.Records += int64(d.Last-d.First) + 1
	if n := len(a.grant.Deliveries); n > 0 {
		if previous := &a.grant.Deliveries[n-1]; previous.Last+1 == d.First && previous.Count == d.Count && (a.IsExact || int64(d.First-previous.First) < a.BatchSize) {
			previous.Last, a.edits[len(a.edits)-1].last = d.Last, d.Last
			return
		}
	}
	a.grant.Deliveries, a.edits = append(a.grant.Deliveries, d), append(a.edits, edit{d.First, d.Last, Accept})
}

// Confirm begins the locks of a grant, whose records are sent now.
func (q *Queue) Confirm(now wire.Timestamp, c *Config, g Grant) {
	if g.Records > 0 && g.member.busySince == 0 {
		g.member.busySince = now
	}
	for _, d := range g.Deliveries {
		for i := q.search(d.First); i < len(q.spans) && q.spans[i].First <= d.Last; i++ {
			if s := &q.spans[i]; s.grant == g.id {
				s.grant, s.Due, q.summary.isCurrent = 0, lockEnd(now, c), false
			}
		}
	}
}

// lockEnd adds a millisecond, since now is rounded down.
func lockEnd(now wire.Timestamp, c *Config) wire.Timestamp {
	return now + wire.Timestamp(c.LockDuration) + 1
}

// Undo takes back a grant whose records are not sent. That is no delivery.
func (q *Queue) Undo(g Grant) {
	q.version++
	q.rewrite(everything, func(s *span, _ *edit) bool {
		if s.grant == g.id && g.id != 0 {
			s.State, s.member, s.grant, s.Due, s.Deliveries = Available, nil, 0, 0, s.Deliveries-1
		}
		return true
	})
}
