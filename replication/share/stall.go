package share

import "github.com/kraftgo/kraftgo/wire"

// stallTime is for how many milliseconds a key must have held up others to be a problem.
const stallTime = 5000

// Stall is a key that holds up the others, since its records fill the look-ahead.
type Stall struct {
	Offset wire.Offset // of its first unfinished record
	// IsStuck says that the queue does not move. Otherwise the key is hot, and sets the pace for all.
	IsStuck bool
}

// Stall returns the key that has held up the others for some time, if there is one. It notices a hot key only if it is
// called often while the queue moves.
func (q *Queue) Stall(c *Config) (_ Stall, isStalled bool) {
	o := q.order
	if o == nil {
		return Stall{}, false
	}
	isFull := q.isLookAheadFull(c) && q.CountReady(c, endless, 1) == 0
	if q.now > o.fullAt+stallTime {
		o.fullSince = q.now
	}
	if isFull {
		o.fullAt = q.now
	}
	stall := Stall{IsStuck: isFull && q.now >= o.frontSince+stallTime}
	if !stall.IsStuck && o.fullAt < o.fullSince+stallTime {
		return Stall{}, false
	}
	most := 0
	for _, h := range q.heads() {
		if h.chain != nil && len(h.chain.blocked) > most {
			stall.Offset, most = h.first, len(h.chain.blocked)
		}
	}
	// A deep backlog of many keys fills the look-ahead too, and no key is to blame for that.
	return stall, most > 0 && (stall.IsStuck || int64(most) > o.blocked/2)
}

// Failing returns the first record that another queue would have given up by now, if there is one.
func (q *Queue) Failing(c *Config) (_ wire.Offset, ok bool) {
	for i := 0; c.RetriesForever && i < len(q.spans); i++ {
		s := &q.spans[i]
		if s.State == Available && s.Deliveries >= c.MaxDeliveries || s.State == Acquired && s.Deliveries > c.MaxDeliveries {
			return s.First, true
		}
	}
	return 0, false
}
