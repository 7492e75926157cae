package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/metadata"
)

// AddValidationMetrics adds the metrics of the validation of records, and returns the function that counts.
func (m *Metrics) AddValidationMetrics(image func() *metadata.Image) (count func(topic, outcome string, records int)) {
	c := &validationCollector{image: image, counts: map[[2]string]float64{}}
	m.Registry.MustRegister(c)
	return func(topic, outcome string, records int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.counts[[2]string{topic, outcome}] += float64(records)
	}
}

type validationCollector struct {
	image func() *metadata.Image

	mu     sync.Mutex
	counts map[[2]string]float64 // by topic and outcome
}

var invalidRecords = prometheus.NewDesc("kraftgo_schema_invalid_records_total",
	"Records that have not passed the validation of their topic: refused, only counted, or unchecked since the registry did not answer or a pattern or format could not be checked.", []string{"topic", "outcome"}, nil)

// Describe implements [prometheus.Collector].
func (*validationCollector) Describe(ch chan<- *prometheus.Desc) { ch <- invalidRecords }

// Collect implements [prometheus.Collector]. It forgets the topics that were deleted.
func (c *validationCollector) Collect(ch chan<- prometheus.Metric) {
	var found []prometheus.Metric
	c.mu.Lock()
	for key, n := range c.counts {
		if c.image().Topic(key[0]) == nil {
			delete(c.counts, key)
		} else {
			found = append(found, prometheus.MustNewConstMetric(invalidRecords, prometheus.CounterValue, n, key[:]...))
		}
	}
	c.mu.Unlock()
	for _, metric := range found {
		ch <- metric
	}
}
