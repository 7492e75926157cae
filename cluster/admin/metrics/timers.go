package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// TimerStats has the timers in the partitions of a schedule topic that this broker leads.
type TimerStats struct {
	Topic            string
	Pending, Overdue int64
	NextDue          time.Time // zero: no timer is pending
}

// AddTimerMetrics adds the metrics of schedule topics.
func (m *Metrics) AddTimerMetrics(stats func() []TimerStats) {
	m.Registry.MustRegister(timerCollector(stats))
}

type timerCollector func() []TimerStats

func timerDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("kraftgo_timers_"+name, help, []string{"topic"}, nil)
}

var (
	timersPending = timerDesc("pending", "Records of a schedule topic that are not delivered yet, in the partitions that this broker leads. It is left out while one of them loads.")
	timersOverdue = timerDesc("overdue", "Pending records that were due more than a second ago. A paused schedule topic and a mirror's copy have them too.")
	timersNextDue = timerDesc("next_due_timestamp_seconds", "Due time of the first pending record, in seconds since 1970. It is left out if there is none.")
)

// Describe implements [prometheus.Collector].
func (timerCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- timersPending
	ch <- timersOverdue
	ch <- timersNextDue
}

// Collect implements [prometheus.Collector].
func (c timerCollector) Collect(ch chan<- prometheus.Metric) {
	for _, s := range c() {
		ch <- prometheus.MustNewConstMetric(timersPending, prometheus.GaugeValue, float64(s.Pending), s.Topic)
		ch <- prometheus.MustNewConstMetric(timersOverdue, prometheus.GaugeValue, float64(s.Overdue), s.Topic)
		if !s.NextDue.IsZero() {
			ch <- prometheus.MustNewConstMetric(timersNextDue, prometheus.GaugeValue, float64(s.NextDue.UnixMilli())/1000, s.Topic)
		}
	}
}
