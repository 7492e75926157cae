package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/admin/lag"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// AddLagMetrics adds metrics of how far groups are behind. The function lags returns the lags of
// the groups that this broker coordinates. So each group is in the metrics of one broker.
func (m *Metrics) AddLagMetrics(lags func() ([]lag.Lag, time.Duration)) {
	m.lags = lags
	m.Registry.MustRegister(m.lags)
}

// lagCollector collects the lags at each scrape. A series ends when its group has no offsets and no
// assigned partitions in the topic any more.
type lagCollector func() (_ []lag.Lag, age time.Duration)

var (
	lagAge             = prometheus.NewDesc("kraftgo_group_measurement_age_seconds", "Time since this broker last measured the group lags that it reports.", nil, nil)
	lagRecords         = prometheus.NewDesc("kafka_consumergroup_lag_sum", "Records that a group has not read yet, by topic.", []string{"consumergroup", "topic"}, nil)
	lagSeconds         = prometheus.NewDesc("kraftgo_group_lag_seconds", "Age of the oldest record that a group has not read yet, by topic; 0 if it has read all. It is left out if the age is not known.", []string{"consumergroup", "topic"}, nil)
	uncommittedRecords = prometheus.NewDesc("kraftgo_group_uncommitted_records", "Records in partitions that are assigned to a group's members, and for which the group has never committed an offset, by topic.", []string{"consumergroup", "topic"}, nil)
)

// Describe implements [prometheus.Collector].
func (lagCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- lagAge
	ch <- lagRecords
	ch <- lagSeconds
	ch <- uncommittedRecords
}

// Collect implements [prometheus.Collector].
func (c lagCollector) Collect(ch chan<- prometheus.Metric) {
	lags, age := c()
	if len(lags) > 0 {
		ch <- prometheus.MustNewConstMetric(lagAge, prometheus.GaugeValue, age.Seconds())
	}
	for _, l := range lags {
		group, topic := escape.Name(l.Group), escape.Name(l.Topic)
		ch <- prometheus.MustNewConstMetric(uncommittedRecords, prometheus.GaugeValue, float64(l.Uncommitted), group, topic)
		if l.HasNoOffsets {
			continue
		}
		ch <- prometheus.MustNewConstMetric(lagRecords, prometheus.GaugeValue, float64(l.Records), group, topic)
		if l.Behind.IsKnown() {
			ch <- prometheus.MustNewConstMetric(lagSeconds, prometheus.GaugeValue, l.Behind.Age.Seconds(), group, topic)
		}
	}
}
