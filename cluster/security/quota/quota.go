// Package quota bounds what clients use: bytes written and read, the time that their requests take,
// partitions created and deleted, and new connections. [Resolve] finds the limit of a client in the
// metadata, by Kafka's order of precedence, and a [Resolver] remembers it. [Meters] measure what
// the clients that share a limit have used, and return how long a client has to wait.
//
// Clients over a limit have to wait. The response says for how long the client is throttled, and
// the broker reads no further requests from the client's connection until this time is over. A
// consumer that has to wait gets no records. Only two things are ever refused: the creation and
// deletion of partitions, if the client can read the error code for that (KIP-599), and connections
// of an address that opens them much faster than its limit allows.
//
// # What if
//
//   - a quota is changed or removed: the next request is measured by the new limit. What the client
//     has used before still counts;
//   - one request uses more than the limit allows in a second: it is served, and its client waits
//     afterwards, for at most [MaxThrottle] at a time. Consumers get no more records until their
//     mean rate is within the limit again. Other requests are served after the wait in any case.
//     What they have used beyond the limit is remembered only up to a maximum: what the limit
//     allows in [MaxThrottle]. For example, with a limit of 1 MB a second, a producer that has
//     exceeded the limit by 50 MB waits for 20 s, and the other 30 MB are forgotten. So producers
//     can exceed a limit that is very low for the size of their requests, or for the number of
//     producers that share it;
//   - a limit is lowered while its clients have to wait: their wait does not become longer;
//   - there are very many clients: a meter that was idle for [idleAfter] is dropped if it is full,
//     that is, if its clients may use a whole burst again. A new meter in its place is the same.
package quota

import (
	"math"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// MaxThrottle is the longest that a client waits after one request. Clients give up a request
	// after 30 s, and would treat the broker as unavailable if they had to wait longer.
	MaxThrottle = 20 * time.Second
	// idleAfter is the time after which an unused meter is dropped if it is full.
	idleAfter = MaxThrottle + time.Second
)

// allowance says how much clients may use beyond a limit, and how long they then have to wait.
type allowance struct {
	burst   time.Duration // an idle client may use at once what its limit allows in this time
	maxWait time.Duration // the longest that a client waits at a time
	// maxDebt bounds what is remembered of the use beyond the limit: at most what the limit allows
	// in this time. The rest is forgotten.
	maxDebt time.Duration
}

// allowances has the allowance of each quota, by the key of the quota.
var allowances = map[string]allowance{
	ProduceBytes: {burst: time.Second, maxWait: MaxThrottle, maxDebt: MaxThrottle},
	// Consumers get no records while they have to wait. So only one response at a time can exceed
	// the limit, and no part of it has to be forgotten.
	FetchBytes: {burst: time.Second, maxWait: MaxThrottle, maxDebt: math.MaxInt64},
	// Kafka throttles for at most a second at a time. A longer wait could cost a consumer its place
	// in the group, since heartbeats are requests too.
	RequestPercentage: {burst: time.Second, maxWait: time.Second, maxDebt: MaxThrottle},
	// The burst is that of Kafka's defaults: controller.quota.window.num is 11, and
	// controller.quota.window.size.seconds is 1.
	ControllerMutation: {burst: 11 * time.Second, maxWait: MaxThrottle, maxDebt: math.MaxInt64},
	// As in Kafka, an address may open at once as many connections as its limit allows in ten
	// seconds.
	ConnectionRate: {burst: 10 * time.Second, maxWait: MaxThrottle, maxDebt: MaxThrottle},
}

// Meters measure what clients use of one quota. They may be used by any number of goroutines.
type Meters struct {
	allowance

	mu     sync.Mutex // no other lock is taken while it is held
	meters map[metadata.QuotaEntity]*meter
	swept  time.Time // when idle meters were last dropped
}

// NewMeters returns the meters of the quota that has this key.
func NewMeters(key string) *Meters {
	a, ok := allowances[key]
	if !ok {
		panic("quota: there is no quota " + key)
	}
	return &Meters{allowance: a, meters: map[metadata.QuotaEntity]*meter{}}
}

// meter is a token bucket. It fills at the rate of its limit, up to what the limit allows in the
// time of the burst.
type meter struct {
	level float64 // what may be used now; below 0 if more was used than there was
	rate  float64 // the rate of the limit when the meter was last filled
	at    time.Time
	usage usageHistory
}

// Spend records that a client has used an amount, and returns how long the client has to wait; 0:
// not at all. A negative amount takes back what was recorded before.
func (m *Meters) Spend(now time.Time, limit Limit, amount float64) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.spendLocked(now, m.fillLocked(now, limit), amount)
}

func (m *Meters) spendLocked(now time.Time, b *meter, amount float64) time.Duration {
	b.level = m.bounded(b.level-amount, b.rate)
	wait := m.remainingWait(b)
	b.usage.record(now, amount, wait)
	return wait
}

// SpendUnlessWaiting is Spend for a client that gets nothing while it has to wait. If the client
// has to wait already, no use is recorded, and ok is false.
func (m *Meters) SpendUnlessWaiting(now time.Time, limit Limit, amount float64) (wait time.Duration, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.fillLocked(now, limit)
	if wait := m.remainingWait(b); wait > 0 {
		b.usage.record(now, 0, wait)
		return wait, false
	}
	return m.spendLocked(now, b, amount), true
}

// WaitTime returns how long a client has to wait at the moment. It records no use.
func (m *Meters) WaitTime(now time.Time, limit Limit) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.remainingWait(m.fillLocked(now, limit))
}

func (m *Meters) remainingWait(b *meter) time.Duration {
	switch {
	case b.rate <= 0:
		return m.maxWait
	case b.level >= 0:
		return 0
	}
	return time.Duration(min(-b.level/b.rate, m.maxWait.Seconds()) * float64(time.Second))
}

// bounded returns a level that is at least as high as maxDebt allows, and at most that of a full
// meter.
func (m *Meters) bounded(level, rate float64) float64 {
	return min(max(level, -rate*m.maxDebt.Seconds()), rate*m.burst.Seconds())
}

// fillLocked fills the meter of the clients that share a limit, for the time that has passed, and
// returns it.
func (m *Meters) fillLocked(now time.Time, limit Limit) *meter {
	m.sweepLocked(now)
	b := m.meters[limit.Entity]
	if b == nil {
		b = &meter{level: limit.Rate * m.burst.Seconds(), rate: limit.Rate, at: now}
		m.meters[limit.Entity] = b
		return b
	}
	if passed := now.Sub(b.at); passed > 0 {
		b.level += passed.Seconds() * limit.Rate
		b.at = now
	}
	if b.level < 0 && limit.Rate < b.rate {
		// The limit was lowered. Without this, what was used under the old limit could keep a
		// client waiting for hours.
		b.level *= limit.Rate / b.rate
	}
	b.level, b.rate = m.bounded(b.level, limit.Rate), limit.Rate
	return b
}

// sweepLocked drops idle meters that are full, at most once in idleAfter.
func (m *Meters) sweepLocked(now time.Time) {
	if now.Sub(m.swept) < idleAfter {
		return
	}
	m.swept = now
	for e, b := range m.meters {
		if idle := now.Sub(b.at); idle >= idleAfter && b.level+idle.Seconds()*b.rate >= b.rate*m.burst.Seconds() {
			delete(m.meters, e)
		}
	}
}

// Len returns how many meters there are.
func (m *Meters) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.meters)
}
