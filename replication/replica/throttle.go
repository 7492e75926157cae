package replica

import (
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/pace/tokenbucket"
	"github.com/kraftgo/kraftgo/wire"
)

// Throttle limits how many bytes a second this broker copies for all throttled replicas together.
// There is one Throttle for the records that this broker sends as leader, one for those that it
// fetches as follower (KIP-73), and one for those that it fetches for replicas that replace lost
// ones. Replicas for which the high watermark waits are not throttled, and their bytes do not
// count.
//
// Several connections may read the allowance before one of them has spent it. If too much is copied
// in this way, less may be copied afterwards.
type Throttle struct {
	now func() time.Duration

	mu struct { // a leaf lock
		sync.Mutex
		quota tokenbucket.Quota
		meter replication.Meter
	}
}

func newThrottle(now func() time.Duration) *Throttle {
	t := &Throttle{now: now}
	t.mu.quota = tokenbucket.NewQuota()
	return t
}

// Allowance returns how many bytes of throttled replicas may be copied now.
func (t *Throttle) Allowance() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.quota.Allowance(t.now())
}

// WaitTime returns how long the allowance will stay 0.
func (t *Throttle) WaitTime() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.quota.WaitTime(t.now())
}

// Spend counts bytes of throttled replicas that were copied.
func (t *Throttle) Spend(bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	t.mu.quota.Spend(now, int64(bytes))
	t.mu.meter.Add(now, int64(bytes))
}

// MeasuredByteRate returns how many bytes a second are copied at present. This is a measured value,
// and not the limit.
func (t *Throttle) MeasuredByteRate() float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.meter.Rate(t.now())
}

// setLimit changes the limit. It returns false if the limit was the same before.
func (t *Throttle) setLimit(bytesPerSecond int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.mu.quota.Rate()
	t.mu.quota.SetRate(t.now(), bytesPerSecond)
	return t.mu.quota.Rate() != before
}

// SendThrottle returns the throttle of the records that this broker sends as leader.
func (m *Manager) SendThrottle() *Throttle { return m.env.sendThrottle }

// FetchThrottle returns the throttle of the records that this broker fetches as follower.
func (m *Manager) FetchThrottle() *Throttle { return m.env.fetchThrottle }

// Rates are the limits for the copying of replicas.
type Rates struct {
	// Sending, Fetching and Rebuilding are the limits of the three throttles, in bytes a second.
	// Rebuilding is for replicas that replace lost ones.
	Sending, Fetching, Rebuilding int64
	// MoveShare is for replicas that a reassignment adds. It is a percentage of the time: with 50,
	// this broker copies such replicas from each leader for about half of the time. With 100 there
	// is no limit.
	MoveShare int
}

// SetRates changes the limits for the copying of replicas. A fetch that is already waiting at a
// leader is not affected until its wait ends (see [FetchOptions]).
func (m *Manager) SetRates(r Rates) {
	m.env.moveShare.Store(int32(r.MoveShare))
	m.env.sendThrottle.setLimit(r.Sending)
	fetching, rebuilding := m.env.fetchThrottle.setLimit(r.Fetching), m.env.rebuildThrottle.setLimit(r.Rebuilding)
	if fetching || rebuilding {
		m.fetchers.signal()
	}
}

// SetFetchers changes the number of connections over which this broker fetches from each leader.
func (m *Manager) SetFetchers(n int) { m.fetchers.setCount(n) }

// SendingThrottled reports whether records of this partition are throttled when this broker sends
// them to a follower. This is so if the topic's settings list the partition, and the high watermark
// does not wait for the follower.
func (p *Partition) SendingThrottled(follower wire.BrokerID) bool {
	if s := p.Settings(); s.ThrottledLeader == nil || !s.ThrottledLeader.Has(p.Name.Partition) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.leader != nil && !p.mu.leader.WatermarkWaitsFor(p.env.Now(), follower)
}

// fetchingThrottle returns the throttle for the records that this follower fetches, or nil if they
// are not throttled.
func (p *Partition) fetchingThrottle() *Throttle {
	s := p.Settings()
	listed := s.ThrottledFollower != nil && s.ThrottledFollower.Has(p.Name.Partition)
	switch {
	case !listed && !p.rebuilt.Load(), p.InSync():
		return nil
	case listed: // an operator's setting takes precedence over the limit for replacements
		return p.env.fetchThrottle
	}
	return p.env.rebuildThrottle
}

// budgetHoldTime is how long a partition is left out of the requests if its throttle still has an
// allowance, but the other partitions of the same request have taken all of it. If the throttle has
// no allowance, the partition is left out for Throttle.WaitTime instead.
const budgetHoldTime = 100 * time.Millisecond

// requestBudget has the number of bytes that one fetch request may still request for throttled
// partitions, by throttle.
type requestBudget struct{ remaining map[*Throttle]int64 }

// reserve returns the maximum bytes to request for a partition, and subtracts them from the budget.
// If it returns 0, the partition must be left out, and the second result says for how long.
func (r *requestBudget) reserve(s *fetchState, maxBytes int32) (int32, time.Duration) {
	s.throttle = nil
	if !s.caughtUp {
		s.throttle = s.partition.fetchingThrottle()
	}
	if s.throttle == nil {
		return maxBytes, 0
	}
	remaining, known := r.remaining[s.throttle]
	if !known {
		if r.remaining == nil {
			r.remaining = map[*Throttle]int64{}
		}
		remaining = s.throttle.Allowance()
		r.remaining[s.throttle] = remaining
	}
	if remaining <= 0 {
		if wait := s.throttle.WaitTime(); wait > 0 {
			return 0, wait
		}
		return 0, budgetHoldTime
	}
	n := int32(min(int64(maxBytes), remaining))
	r.remaining[s.throttle] = remaining - int64(n)
	return n, 0
}
