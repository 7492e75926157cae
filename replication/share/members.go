package share

import (
	"math"

	"github.com/kraftgo/kraftgo/wire"
)

// These are times in milliseconds.
const (
	// quickWork is too little work to split. Another request would cost about as much.
	quickWork = 5
	// minAbsence is the least time without a request after which a member that holds records counts as absent.
	minAbsence = 1000
	// minPatience keeps a member that holds records from fetching in a busy loop.
	minPatience = 2
)

// member is one that has acquired records lately.
type member struct {
	held      int64          // as of the last summary
	busySince wire.Timestamp // its last acknowledgement, or the first delivery since it held nothing; 0: neither
	usedAt    wire.Timestamp
	pace
}

// pace says how fast a member works, from the times of its acknowledgements.
type pace struct {
	records, time float64 // sums, in which each acknowledgement counts twice as much as the one before
}

func (p *pace) note(records, time int64) {
	time++ // the clock rounds down
	p.records, p.time = p.records/2+float64(records), p.time/2+float64(time)
}

// recordsIn returns how many records the member finishes in a time; 0 if that is not known.
func (p *pace) recordsIn(time int64) int64 { return int64(p.records * float64(time) / max(p.time, 1)) }

// unlimited is the fair share of a member that need not share.
const unlimited = math.MaxInt64

// fairShare returns how many more records a member may get now.
//
// An unordered queue is shared from the moment when another member waits without work, until a member is
// alone again. If it were shared only while some wait, the last of them would get all the rest.
func (q *Queue) fairShare(c *Config, r *Request) int64 {
	inFlight, self := q.summarize().inFlight, q.members[r.Member]
	if self == nil {
		self = &member{}
	}
	others := q.countOthers(c, r, self)
	if q.isShared = others.idle > 0 || q.isShared && inFlight > self.held; !q.isShared && q.order == nil {
		return unlimited
	}
	work := min(inFlight+q.CountReady(c, r.End, c.MaxLocks), c.MaxLocks) - others.heldByAbsent
	members := 1 + others.busy + others.idle
	more := max((work+members-1)/members, self.recordsIn(quickWork)) - self.held
	if q.order != nil {
		if r.IsBusy && others.idle > 0 { // keys would wait for the member's other work
			return 0
		}
		more = min(more, r.MaxRecords)
	}
	if self.held == 0 || others.idle == 0 { // otherwise the record would wait, although no one else asks for it
		return max(more, 1)
	}
	return max(more, 0)
}

// rivals are the members with which one shares.
type rivals struct {
	busy, idle int64
	// heldByAbsent counts the records of members that have been at work for much longer than this one takes. Nothing
	// is kept for them, since this one would have to fetch their shares in ever smaller parts.
	heldByAbsent int64
}

// countOthers also forgets the members that have had no records for long.
func (q *Queue) countOthers(c *Config, r *Request, self *member) (others rivals) {
	for name, m := range q.members {
		switch silence := int64(q.now - m.usedAt); {
		case m.held == 0 && silence > c.LockDuration:
			delete(q.members, name)
		case m.held == 0 || m == self:
		case self.time > 0 && silence > max(minAbsence, int64(2*self.time)):
			others.heldByAbsent += m.held
		default:
			others.busy++
		}
	}
	for _, name := range r.Waiting {
		if m := q.members[name]; name != r.Member && (m == nil || m.held == 0) {
			others.idle++
		}
	}
	return others
}

// Held returns the number of records that a member has acquired.
func (q *Queue) Held(name string) int64 {
	if m := q.members[name]; m != nil {
		q.summarize()
		return m.held
	}
	return 0
}

// HoldsBack reports whether records below end may be waiting for the acknowledgements of others.
func (q *Queue) HoldsBack(end wire.Offset) bool {
	return (q.isShared || q.order != nil) && (q.end < end || q.summarize().firstDue < len(q.spans))
}

// Patience returns after how many milliseconds a member's fetch should end without records; 0: at its own time.
//
// A client that fetches ahead sends its acknowledgements only after that fetch has ended. But the records below
// end that it does not get may wait for just these acknowledgements.
func (q *Queue) Patience(name string, end wire.Offset) int64 {
	if q.Held(name) == 0 || !q.HoldsBack(end) {
		return 0
	}
	return max(int64(q.now-q.members[name].busySince)/4, minPatience)
}
