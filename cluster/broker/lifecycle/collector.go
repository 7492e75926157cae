package lifecycle

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

const (
	// A round waits only briefly, and a later answer counts for the next rounds. Otherwise a controller
	// that loses packets would seldom have the vitals of all brokers, which it needs to find that out.
	roundTimeout  = 250 * time.Millisecond
	vitalsTimeout = 5 * time.Second
	// maxVitalsAge is shorter than a lasting delay, so trouble that all brokers share shows in all vitals.
	maxVitalsAge = 2500 * time.Millisecond
)

// collector gets the vitals of brokers. One goroutine uses it, and waits for its calls in the end.
type collector struct {
	ask    func(ctx context.Context, b *metadata.BrokerInfo, lane int, wantsSyncs bool) (control.Latencies, error)
	rounds int
	calls  sync.WaitGroup

	mu      sync.Mutex // a leaf lock
	answers map[incarnation]latenciesAnswer
}

type latenciesAnswer struct {
	control.Latencies
	askedAt time.Time
}

// collect asks the brokers, and returns their recent answers.
func (c *collector) collect(ctx context.Context, brokers []*metadata.BrokerInfo, wantsSyncs bool) control.AllLatencies {
	lane := c.rounds % control.Lanes
	c.rounds++
	ended := make(chan struct{}, len(brokers))
	for _, b := range brokers {
		c.calls.Go(func() {
			c.call(ctx, b, lane, wantsSyncs)
			ended <- struct{}{}
		})
	}
	round, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	for range brokers {
		select {
		case <-ended:
		case <-round.Done():
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.answers, func(_ incarnation, a latenciesAnswer) bool { return time.Since(a.askedAt) > maxVitalsAge })
	all := control.AllLatencies{}
	for _, b := range brokers {
		if a, ok := c.answers[incarnation{b.Broker, b.Epoch}]; ok {
			all[b.Broker] = a.Latencies
		}
	}
	return all
}

func (c *collector) call(ctx context.Context, b *metadata.BrokerInfo, lane int, wantsSyncs bool) {
	ctx, cancel := context.WithTimeout(ctx, vitalsTimeout)
	defer cancel()
	key, askedAt := incarnation{b.Broker, b.Epoch}, time.Now()
	vitals, err := c.ask(ctx, b, lane, wantsSyncs)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && askedAt.After(c.answers[key].askedAt) {
		c.answers[key] = latenciesAnswer{vitals, askedAt}
	}
}
