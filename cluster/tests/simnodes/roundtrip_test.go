//go:build synctests

package simnodes

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each writer waits for its record, so most records come just after a response to the followers. If they
// waited for the next fetch, they would take two round trips. The times are those of the simulated clock.
func TestReplicationTakesOneRoundTrip(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		const roundTrip = 100 * time.Millisecond
		defer d.net.SetDistances(0, 0)
		d.net.SetDistances(roundTrip, 0)
		var mu sync.Mutex
		var latencies []time.Duration
		var writers sync.WaitGroup
		for range 6 {
			writers.Go(func() {
				client, err := kgo.NewClient(d.clientOptions(kgo.ProducerLinger(0))...)
				if err != nil {
					d.addFailure("could not make a client: %v", err)
					return
				}
				defer client.Close()
				for range 100 {
					began := time.Now()
					if err := client.ProduceSync(d.t.Context(), &kgo.Record{Topic: bystanderTopic}).FirstErr(); err != nil {
						d.addFailure("could not write: %v", err)
						return
					}
					mu.Lock()
					latencies = append(latencies, time.Since(began))
					mu.Unlock()
				}
			})
		}
		writers.Wait()
		slices.Sort(latencies)
		if n := len(latencies); n > 0 && (latencies[0] < roundTrip || latencies[n*3/4] > roundTrip*13/10) {
			d.addFailure("the fastest record took %s, and 3/4 took up to %s; want a little over %s", latencies[0], latencies[n*3/4], roundTrip)
		}
	})
}
