package vitals

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	calmPause = 250 * time.Millisecond // between two pings
	// After a late ping the next ones follow sooner, since it takes many to tell how many are late.
	alertPause  = 20 * time.Millisecond
	pingTimeout = 5 * time.Second
	// The shortest of the last few round trips stands for the distance. They are few, so that a
	// longer route counts as the distance before it could count as a lasting delay.
	distanceTrips = 5
	// A link is slow only if one call in tardyShare is late. With 5 % of the packets lost, one in ten is.
	tardyShare = 6
)

// RunLink measures the link from the broker self to the next one, until ctx ends.
func (m *Meter) RunLink(ctx context.Context, self wire.BrokerID, image func() *metadata.Image, ping func(context.Context, *metadata.BrokerInfo) error) {
	var trips []time.Duration
	var lateAt time.Time
	for {
		pause := calmPause
		if time.Since(lateAt) < alertFor {
			pause = alertPause
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		next := neighborOf(image(), self)
		if next == nil {
			continue
		}
		begin := time.Now()
		bounded, cancel := context.WithTimeout(ctx, pingTimeout)
		err := ping(bounded, next)
		cancel()
		if err != nil { // sessions deal with a broker that does not answer
			continue
		}
		now := time.Now()
		m.mu.Lock()
		if m.neighbor != next.Broker {
			m.neighbor, m.link, trips = next.Broker, series{}, nil
		}
		trips = append(trips[max(0, len(trips)+1-distanceTrips):], now.Sub(begin))
		// The factor leaves room for the jitter of a long route.
		delay := max(0, now.Sub(begin)-2*slices.Min(trips))
		m.link.add(now, delay)
		m.mu.Unlock()
		if delay >= felt {
			lateAt = now
		}
	}
}

// neighborOf returns the live broker with the next higher id, or else the lowest; nil: there is none
// to measure.
func neighborOf(m *metadata.Image, self wire.BrokerID) *metadata.BrokerInfo {
	live := m.Live()
	i := slices.IndexFunc(live, func(b *metadata.BrokerInfo) bool { return b.Broker == self })
	if i < 0 || len(live) < 2 || m.Level() < metadata.LevelOfVitals {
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
