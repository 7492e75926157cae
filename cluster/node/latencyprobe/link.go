package latencyprobe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	calmPause = 600 * time.Millisecond // between two pings of a lane
	// After a late ping the next ones follow sooner, since it takes many to tell how many are late.
	alertPause  = 50 * time.Millisecond
	pingTimeout = 5 * time.Second
	// The shortest of the last few round trips stands for the distance. They are few, so that a
	// longer route counts as the distance before it could count as a lasting delay.
	distanceTrips = 5
	// A link is slow only if one call in tardyShare is late. With 5 % of the packets lost, one in ten is.
	tardyShare = 6
)

// link is the measurement of the way to the next broker. The lock of the [Meter] guards it.
type link struct {
	neighbor wire.BrokerID
	delays   series
	trips    []time.Duration // the last ones
	lateAt   time.Time
}

// Ping calls a broker on one of [control.Lanes] connections.
type Ping func(ctx context.Context, b *metadata.BrokerInfo, lane int) error

// RunLink measures the link from the broker self to the next one, until ctx ends.
func (m *Meter) RunLink(ctx context.Context, self wire.BrokerID, image func() *metadata.Image, ping Ping) {
	var running sync.WaitGroup
	for lane := range control.Lanes {
		running.Go(func() {
			for pause := calmPause; ; pause = m.measureTrip(ctx, neighborOf(image(), self), lane, ping) {
				if !backoff.Sleep(ctx, pause) {
					return
				}
			}
		})
	}
	running.Wait()
}

// measureTrip pings a broker, unless it is nil, and returns the pause until the lane's next ping.
func (m *Meter) measureTrip(ctx context.Context, next *metadata.BrokerInfo, lane int, ping Ping) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	begin := time.Now()
	if next == nil || ping(ctx, next, lane) != nil { // sessions deal with a broker that does not answer
		return calmPause
	}
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.link.neighbor != next.Broker {
		m.link = link{neighbor: next.Broker}
	}
	m.link.add(now, now.Sub(begin))
	if now.Sub(m.link.lateAt) < alertFor {
		return alertPause
	}
	return calmPause
}

func (l *link) add(now time.Time, trip time.Duration) {
	l.trips = append(l.trips[max(0, len(l.trips)+1-distanceTrips):], trip)
	// The factor leaves room for the jitter of a long route.
	delay := max(0, trip-2*slices.Min(l.trips))
	l.delays.add(now, delay)
	if delay >= felt {
		l.lateAt = now
	}
}

// neighborOf returns the live broker with the next higher id, or else the lowest; nil: there is none
// to measure.
func neighborOf(m *metadata.Image, self wire.BrokerID) *metadata.BrokerInfo {
	live := m.Live()
	i := slices.IndexFunc(live, func(b *metadata.BrokerInfo) bool { return b.Broker == self })
	if i < 0 || len(live) < 2 {
		return nil
	}
	return live[(i+1)%len(live)]
}

func linkSummary(s *series, now time.Time) control.Delay {
	all, tardy := 0, 0
	for _, x := range s.window(now) {
		all += x.all
		tardy += x.tardy
	}
	d := s.summary(now)
	if tardy*tardyShare < all {
		d.Lasting = 0
	}
	if 2*tardy*tardyShare < all { // otherwise a slight loss would keep a broker aside for ever
		d.Repeated = 0
	}
	return d
}
