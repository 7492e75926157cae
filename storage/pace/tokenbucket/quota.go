// Package tokenbucket has the token bucket that limits the rate of throttled replicas, of cleanings, and
// of moves between log directories. It is pure: the caller passes the time.
package tokenbucket

import (
	"math"
	"math/bits"
	"time"
)

// Unlimited is the rate that limits nothing. It is the default of leader.replication.throttled.rate
// and follower.replication.throttled.rate.
const Unlimited = math.MaxInt64

// Quota limits how many bytes of throttled replicas are copied (KIP-73). It is a token bucket, with
// one token for each byte. Each second, the bucket gets as many tokens as the rate. It has room for
// the tokens of one second. A batch is copied whole, so more bytes may be copied at once than there
// are tokens. Then the level is negative, and nothing may be copied until it has risen again. So if
// one goroutine copies, this is true for any period of time:
//
//	bytes copied <= rate * time + one second's bytes + one batch.
//
// Kafka measures the rate over eleven seconds instead, and sends a response whenever the mean is
// below the limit. With responses that are large compared to the rate, Kafka copies faster than its
// limit.
//
// With a rate of 0, nothing may be copied. The parameter now of the methods is the time on a
// monotonic clock, which must be the same clock in all calls.
type Quota struct {
	rate      int64         // bytes a second, not negative
	level     int64         // bytes that may be copied; negative: too many were copied
	fraction  uint64        // part of a byte to add to level, in billionths
	updatedAt time.Duration // when level and fraction were updated
}

// NewQuota returns a quota that limits nothing.
func NewQuota() Quota { return Quota{rate: Unlimited} }

// capacity returns the highest level of the bucket, in bytes.
func (q *Quota) capacity() int64 { return max(q.rate, 1) }

// minAllowance returns the level from which on bytes may be copied. Without this minimum, small
// batches would be copied one by one as the bucket fills, each in a response of its own.
func (q *Quota) minAllowance() int64 { return max(q.rate/10, 1) }

// fill adds the bytes that may be copied for the time since the last call.
func (q *Quota) fill(now time.Duration) {
	if now <= q.updatedAt {
		return
	}
	high, low := bits.Mul64(uint64(now-q.updatedAt), uint64(q.rate))
	low, carry := bits.Add64(low, q.fraction, 0)
	high += carry
	q.updatedAt = now
	gained := int64(math.MaxInt64)
	if high < uint64(time.Second)/2 { // else the quotient does not fit into 64 bits
		var quotient uint64
		quotient, q.fraction = bits.Div64(high, low, uint64(time.Second))
		gained = int64(min(quotient, math.MaxInt64))
	}
	if missing := uint64(q.capacity()) - uint64(q.level); uint64(gained) >= missing {
		q.level, q.fraction = q.capacity(), 0
		return
	}
	q.level += gained
}

// SetRate changes the rate from now on. A negative rate means Unlimited. If there was no limit
// before, the bucket is empty at first.
func (q *Quota) SetRate(now time.Duration, rate int64) {
	if rate < 0 {
		rate = Unlimited
	}
	if q.rate == Unlimited {
		q.level, q.fraction, q.updatedAt = 0, 0, now
	} else {
		q.fill(now)
	}
	q.rate = rate
	q.level = min(q.level, q.capacity())
}

// Rate returns the present rate.
func (q *Quota) Rate() int64 { return q.rate }

// Allowance returns how many bytes may be copied now. It returns 0 if the level is below
// minAllowance: then the quota is exceeded.
func (q *Quota) Allowance(now time.Duration) int64 {
	if q.rate == Unlimited {
		return Unlimited
	}
	if q.fill(now); q.level < q.minAllowance() {
		return 0
	}
	return q.level
}

// Spend subtracts bytes that were copied.
func (q *Quota) Spend(now time.Duration, bytes int64) {
	if q.rate == Unlimited {
		return
	}
	q.fill(now)
	q.level -= bytes
}

// Never is what [Quota.WaitTime] returns for a rate of 0.
const Never = time.Duration(math.MaxInt64)

// WaitTime returns how long the caller must wait until Allowance returns more than 0, if nothing is
// copied meanwhile. It does not wait itself. It returns 0 if something may be copied now.
func (q *Quota) WaitTime(now time.Duration) time.Duration {
	switch {
	case q.Allowance(now) > 0:
		return 0
	case q.rate == 0:
		return Never
	}
	high, low := bits.Mul64(uint64(q.minAllowance()-q.level), uint64(time.Second))
	low, borrow := bits.Sub64(low, q.fraction, 0)
	if high -= borrow; high >= uint64(q.rate) {
		return Never
	}
	quotient, remainder := bits.Div64(high, low, uint64(q.rate))
	if remainder > 0 {
		quotient++
	}
	return time.Duration(min(quotient, math.MaxInt64))
}
