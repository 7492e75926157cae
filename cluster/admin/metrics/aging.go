package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// AgeQuantiles moves the windows of the request times on, as scrapes do, until ctx ends. Without it,
// the first scrapes after a long time would report the requests of all that time as recent ones.
func (m *Metrics) AgeQuantiles(ctx context.Context) {
	for backoff.Sleep(ctx, windowPart/5) {
		discarded := make(chan prometheus.Metric)
		go func() {
			m.observer.Collect(discarded)
			close(discarded)
		}()
		for range discarded {
		}
	}
}
