package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// AgeQuantiles moves the windows of the request times on, as scrapes do, until ctx ends. Without it,
// the first scrapes after a long time would report the requests of all that time as recent ones.
func (m *Metrics) AgeQuantiles(ctx context.Context) {
	for {
		select {
		case <-time.After(windowPart / 5):
		case <-ctx.Done():
			return
		}
		discarded := make(chan prometheus.Metric)
		go func() {
			m.observer.Collect(discarded)
			close(discarded)
		}()
		for range discarded {
		}
	}
}
