package api

import (
	"math"

	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/wire"
)

// stamp is the cluster's time, for records.
type stamp struct {
	at         wire.Timestamp
	isAgreed   bool
	ownAheadMs int64 // how far this broker's clock is ahead of at
}

func (b *Broker) stamp() stamp {
	if b.AgreedTime == nil {
		return stamp{at: wire.Timestamp(b.Now().UnixMilli()), isAgreed: true}
	}
	now, isAgreed := b.AgreedTime()
	return stamp{wire.Timestamp(now.UnixMilli()), isAgreed, b.Now().UnixMilli() - now.UnixMilli()}
}

// forTimers returns the time from which a delay counts. Delayed heartbeats can set the cluster's time back by
// seconds, and a timer with that time would be early. So a clock that is a little ahead of it wins.
func (s stamp) forTimers() stamp {
	if 0 < s.ownAheadMs && s.ownAheadMs <= schedule.ClockErrorMs {
		return stamp{at: s.at + wire.Timestamp(s.ownAheadMs), isAgreed: s.isAgreed}
	}
	return s
}

// widenLimits returns how far a timestamp may be before and after s.at, given the limits of its topic.
// No client retries INVALID_TIMESTAMP, so what is right by this broker's clock is accepted too. After
// a suspension, that clock is right before the cluster's time is.
func (s stamp) widenLimits(beforeMs, afterMs int64) (int64, int64) {
	if !s.isAgreed { // the producer's clock may be the right one
		return math.MaxInt64, math.MaxInt64
	}
	widen := func(limitMs, byMs int64) int64 { return limitMs + min(max(byMs, 0), math.MaxInt64-limitMs) }
	return widen(beforeMs, -s.ownAheadMs), widen(afterMs, s.ownAheadMs)
}

// tokenTime returns the time from which the life of a delegation token counts. It is the earlier one
// of the cluster's time and this broker's, so that no wrong clock makes that life longer.
func (b *Broker) tokenTime() int64 { return min(int64(b.stamp().at), b.Now().UnixMilli()) }
