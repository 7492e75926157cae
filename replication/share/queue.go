package share

import (
	"math"
	"slices"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Config has the settings of a group. Times are in milliseconds.
type Config struct {
	LockDuration   int64
	MaxDeliveries  int16
	MaxLocks       int64 // no further batch is delivered while so many records are acquired
	MaxRanges      int
	MayRenew       bool
	HasDeadLetters bool
	ReadsCommitted bool
	IsOrdered      bool // a record is delivered only when all earlier ones with its key are finished
	LookAhead      LookAhead
	// RetriesForever keeps a record after MaxDeliveries failures. It is still delivered alone from then on.
	RetriesForever bool
	// SparesFirstReturn says that it is no failure if a record returns once because its member closes or the leader
	// changes. The application may never have seen it. Further returns count, since the record may be why members close.
	SparesFirstReturn bool
	// RetryDelay is how long a record waits after its first delivery. It doubles with each further
	// one, as long as it is below MaxRetryDelay.
	RetryDelay, MaxRetryDelay int64
}

// delay returns how long a record waits after a number of deliveries.
func (c *Config) delay(deliveries int16) wire.Timestamp {
	return wire.Timestamp(min(c.RetryDelay<<min(max(deliveries-1, 0), 30), max(c.RetryDelay, c.MaxRetryDelay)))
}

// Never is a time that is not reached.
const Never = wire.Timestamp(math.MaxInt64)

// endless is above every offset, and can still be incremented.
const endless = wire.Offset(math.MaxInt64 - 1)

// span is a range with what is not stored of it.
type span struct {
	Range
	member  *member // who has acquired the records; nil also if an earlier leader has delivered them
	grant   uint64  // of a delivery that is not sent yet; else 0
	setSize int64   // how many records were delivered with these at first; 0: not known
	isVoid  bool    // only for a candidate: it is known to have no records
}

// Queue has the unfinished records of one group in one partition.
type Queue struct {
	end          wire.Offset
	spans, spare []span
	dead, lost   int64
	lossAt       wire.Timestamp
	losses       Losses
	version      int64
	lastGrant    uint64
	ranges       []Range // the memory of the last Progress
	summary      summary
	now          wire.Timestamp // of the last call of Advance
	members      map[string]*member
	isShared     bool   // see fairShare
	order        *order // nil: the queue is unordered

	inheritedKeys []Record // of records that were acquired from an earlier leader, ascending
}

// summary has what each step needs to know of all spans.
type summary struct {
	isCurrent           bool
	inFlight            int64 // the records that members hold
	available           int   // spans
	nextDue             wire.Timestamp
	firstDue, firstDead int // indexes; past the end: there is none
	hasDelays           bool
}

// summarize makes one pass over the spans, unless they have not changed since the last one.
func (q *Queue) summarize() *summary {
	if q.summary.isCurrent {
		return &q.summary
	}
	sum := summary{isCurrent: true, nextDue: Never, firstDue: len(q.spans), firstDead: len(q.spans)}
	for _, m := range q.members {
		m.held = 0
	}
	for i := range q.spans {
		switch s := &q.spans[i]; {
		case s.State == Acquired:
			if sum.nextDue = min(sum.nextDue, s.Due); s.member != nil {
				sum.inFlight, s.member.held = sum.inFlight+s.Len(), s.member.held+s.Len()
			}
		case s.State.IsDead():
			sum.firstDead = min(sum.firstDead, i)
		case s.Due == 0:
			sum.firstDue, sum.available = min(sum.firstDue, i), sum.available+1
		default:
			sum.hasDelays, sum.nextDue = true, min(sum.nextDue, s.Due)
		}
	}
	q.summary = sum
	return &q.summary
}

// New returns the queue that continues a stored one.
func New(now wire.Timestamp, c *Config, p Progress) *Queue {
	q := &Queue{end: p.End, dead: p.Dead, lost: p.Lost, lossAt: p.LossAt, members: map[string]*member{}}
	for _, r := range p.Ranges {
		if r.State == Acquired {
			isSpared := c.SparesFirstReturn && !r.WasSpared
			if !c.RetriesForever && !isSpared { // the failure of a broker must not make a record dead
				r.Deliveries = min(r.Deliveries, c.MaxDeliveries-1)
			}
			if c.IsOrdered && !mutant.ForgetLocks.On() {
				r.Due = lockEnd(now, c) // the member that has the record may work on
			} else {
				r.State = Available
			}
		}
		q.spans = appendSpan(q.spans, span{Range: r})
	}
	return q
}

// Version returns a number that rises when the result of [Queue.Progress] may have changed.
func (q *Queue) Version() int64 { return q.version }

// Progress returns what must be stored. Its ranges are valid until the next call.
func (q *Queue) Progress() Progress {
	ranges := slices.Grow(q.ranges[:0], len(q.spans))
	for i := range q.spans {
		s := &q.spans[i]
		if s.State == Acquired && mutant.ForgetAcquired.On() {
			continue
		}
		n := len(ranges)
		if ranges = append(ranges, s.Range); s.State == Acquired {
			ranges[n].Due = 0
		}
		if n > 0 && continues(&ranges[n-1], &ranges[n]) {
			ranges[n-1].Last, ranges = s.Last, ranges[:n]
		}
	}
	q.ranges = ranges
	return Progress{End: q.end, Dead: q.dead, Lost: q.lost, LossAt: q.lossAt, Ranges: ranges}
}

func (q *Queue) start() wire.Offset {
	if len(q.spans) > 0 {
		return q.spans[0].First
	}
	return q.end
}

// IsFull reports whether the queue has so many ranges that it delivers only its first records.
func (q *Queue) IsFull(c *Config) bool { return len(q.spans) >= c.MaxRanges }

// IsIdle reports whether no record is acquired or dead. Such a queue can be made again from its
// progress without a loss.
func (q *Queue) IsIdle() bool {
	return !slices.ContainsFunc(q.spans, func(s span) bool { return s.State != Available })
}

// InFlight returns the number of records that members can acknowledge.
func (q *Queue) InFlight() int64 { return q.summarize().inFlight }

// continues reports whether b follows a, and is in the same state.
func continues(a, b *Range) bool {
	return a.Last+1 == b.First && a.State == b.State && a.Deliveries == b.Deliveries && a.Due == b.Due && a.IsGone == b.IsGone && a.WasSpared == b.WasSpared
}

func appendSpan(spans []span, s span) []span {
	if n := len(spans); n > 0 {
		if last := &spans[n-1]; continues(&last.Range, &s.Range) && last.member == s.member && last.grant == s.grant {
			last.Last, last.setSize = s.Last, max(last.setSize, s.setSize)
			return spans
		}
	}
	return append(spans, s)
}

// edit names offsets, and what happens to them.
type edit struct {
	first, last wire.Offset
	action      Action
}

var everything = []edit{{0, endless, Gap}}

// rewrite calls apply for each part of a span that an edit covers. If that returns false, the part is
// finished. The edits are ascending and do not overlap. However many there are, it takes one pass.
func (q *Queue) rewrite(edits []edit, apply func(s *span, e *edit) bool) {
	if len(edits) == 0 {
		return
	}
	// The spans on both sides of the edits may merge with a changed one.
	from := max(q.search(edits[0].first)-1, 0)
	to := min(q.search(edits[len(edits)-1].last)+2, len(q.spans))
	out := q.spare[:0]
	var part span // apply makes it escape, so there is one for all
	for _, s := range q.spans[from:to] {
		for s.First <= s.Last {
			for len(edits) > 0 && edits[0].last < s.First {
				edits = edits[1:]
			}
			part = s
			isKept := true
			switch {
			case len(edits) == 0:
			case edits[0].first > s.First:
				part.Last = min(s.Last, edits[0].first-1)
			default:
				part.Last = min(s.Last, edits[0].last)
				isKept = apply(&part, &edits[0])
			}
			if s.First = part.Last + 1; isKept {
				out = appendSpan(out, part)
			}
		}
	}
	q.spans, q.spare, q.summary.isCurrent = slices.Replace(q.spans, from, to, out...), out, false
}

// search returns the index of the first span that ends at or after an offset.
func (q *Queue) search(o wire.Offset) int {
	return sort.Search(len(q.spans), func(i int) bool { return q.spans[i].Last >= o })
}

// fail ends a delivery without success. It reports whether the records are still not finished.
func (q *Queue) fail(now wire.Timestamp, c *Config, s *span) bool {
	if s.Deliveries >= c.MaxDeliveries && !c.RetriesForever {
		return q.kill(c, s, Exhausted)
	}
	q.version++
	s.State, s.member, s.Due = Available, nil, 0
	if delay := c.delay(s.Deliveries); delay > 0 {
		s.Due = now + delay
	}
	return true
}

// takeBack ends a delivery whose member has closed, or whose leader has changed. Its result is that of fail.
func (q *Queue) takeBack(now wire.Timestamp, c *Config, s *span) bool {
	if !c.SparesFirstReturn || s.WasSpared {
		return q.fail(now, c, s)
	}
	q.version++
	s.State, s.member, s.Due, s.Deliveries, s.WasSpared = Available, nil, 0, s.Deliveries-1, true
	return true
}

// kill makes records dead. It reports whether they wait for a letter.
func (q *Queue) kill(c *Config, s *span, cause State) bool {
	q.version++
	q.dead += s.Len()
	s.State, s.member, s.Due = cause, nil, 0
	if !c.HasDeadLetters {
		q.noteLoss(&q.losses.WithoutLetter, s.First, s.Len())
	}
	return c.HasDeadLetters
}

// Release takes back all deliveries to a member whose session has ended.
func (q *Queue) Release(now wire.Timestamp, c *Config, name string) {
	if m := q.members[name]; m != nil {
		q.rewrite(everything, func(s *span, _ *edit) bool { return s.member != m || s.grant != 0 || q.takeBack(now, c, s) })
	}
}

// Advance ends the locks and delays whose time is over, and gives up the records below the start of the
// log. It must be called before each other change.
func (q *Queue) Advance(now wire.Timestamp, c *Config, logStart wire.Offset) {
	q.now = now
	q.followMode(c)
	for i, hasDelays := 0, q.summarize().hasDelays; hasDelays && i < len(q.spans); i++ {
		// The setting may be lower now, or the last leader's clock was ahead.
		if s := &q.spans[i]; s.State == Available && s.Due > now+c.delay(s.Deliveries) {
			s.Due, q.summary.isCurrent = now+c.delay(s.Deliveries), false
		}
	}
	if q.summarize().nextDue <= now {
		q.rewrite(everything, func(s *span, _ *edit) bool {
			if s.Due == 0 || s.Due > now {
				return true
			}
			switch s.Due = 0; {
			case s.State != Acquired:
				return true
			case s.member == nil:
				return q.takeBack(now, c, s)
			}
			s.member.pace = pace{} // it has got too much
			return q.fail(now, c, s)
		})
	}
	if logStart <= q.start() {
		return
	}
	q.rewrite([]edit{{first: 0, last: logStart - 1}}, func(s *span, _ *edit) bool {
		if s.State == Acquired || s.IsGone { // a member may still accept the former
			return true
		}
		q.version++
		q.lost += s.Len()
		q.noteLoss(&q.losses.Deleted, s.First, s.Len())
		s.IsGone = true
		return s.State.IsDead()
	})
	if q.end < logStart {
		q.version++
		q.noteLoss(&q.losses.Deleted, q.end, int64(logStart-q.end))
		q.lost, q.end = q.lost+int64(logStart-q.end), logStart
	}
}

// NextDue returns when the next lock or delay ends, or the wait for the first record, or [Never].
func (q *Queue) NextDue(c *Config) wire.Timestamp {
	if q.waitsForFront(c) {
		return min(q.summarize().nextDue, q.order.frontSince+stuckTime)
	}
	return q.summarize().nextDue
}

// DeadRecords returns the first ranges of dead records, with at most a number of offsets in all.
func (q *Queue) DeadRecords(most int64) []Range { return q.DeadRecordsFrom(0, most) }

// DeadRecordsFrom is DeadRecords without the offsets below from.
func (q *Queue) DeadRecordsFrom(from wire.Offset, most int64) (dead []Range) {
	for i := q.summarize().firstDead; i < len(q.spans) && most > 0; i++ {
		if r := q.spans[i].Range; r.State.IsDead() && r.Last >= from {
			r.First = max(r.First, from)
			r.Last = min(r.Last, r.First+wire.Offset(most-1))
			dead, most = append(dead, r), most-r.Len()
		}
	}
	return dead
}

// Bury finishes dead records whose letters are written: those of the ranges that are below an offset.
func (q *Queue) Bury(dead []Range, below wire.Offset) {
	var edits []edit
	for _, r := range dead {
		if r.First < below {
			edits = append(edits, edit{first: r.First, last: min(r.Last, below-1)})
		}
	}
	q.version++
	q.rewrite(edits, func(s *span, _ *edit) bool { return !s.State.IsDead() })
}
