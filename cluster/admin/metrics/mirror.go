package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// MirrorStats is the state of a mirror on one broker.
type MirrorStats struct {
	Mirror      string
	IsPaused    bool
	CopiedBytes int64
	// Stopped and Failing are numbers of partitions. Failing also counts the faults that the controller has found.
	Stopped, Failing int
	Topics           map[string]MirrorLag
}

// MirrorLag says how far the partitions of a topic on one broker are behind their source.
type MirrorLag struct {
	Records int64
	Behind  time.Duration
	// IsOutdated says that the source's end of a partition is not known at present. Records is left out then.
	IsOutdated bool
}

// AddMirrorMetrics adds the metrics of mirrors. Each broker reports the partitions that it leads.
func (m *Metrics) AddMirrorMetrics(stats func() []MirrorStats) {
	m.Registry.MustRegister(mirrorCollector(stats))
}

type mirrorCollector func() []MirrorStats

var (
	mirrorPaused     = prometheus.NewDesc("kraftgo_mirror_paused", "1 if a mirror is paused.", []string{"mirror"}, nil)
	mirrorBytes      = prometheus.NewDesc("kraftgo_mirror_copied_bytes_total", "Bytes that this broker has copied from the source of a mirror.", []string{"mirror"}, nil)
	mirrorStopped    = prometheus.NewDesc("kraftgo_mirror_stopped_partitions", "Mirrored partitions that are stopped because their logs no longer match those of the source.", []string{"mirror"}, nil)
	mirrorFailures   = prometheus.NewDesc("kraftgo_mirror_failures", "Partitions and tasks of a mirror that are currently failing, and are being retried.", []string{"mirror"}, nil)
	mirrorLagRecords = prometheus.NewDesc("kraftgo_mirror_lag_records", "Offsets that the source had at the last fetch, and that are not copied yet, by topic.", []string{"mirror", "topic"}, nil)
	mirrorLagSeconds = prometheus.NewDesc("kraftgo_mirror_lag_seconds", "Time since a mirrored topic was last caught up with its source; 0 if it is caught up.", []string{"mirror", "topic"}, nil)
)

// Describe implements [prometheus.Collector].
func (mirrorCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{mirrorPaused, mirrorBytes, mirrorStopped, mirrorFailures, mirrorLagRecords, mirrorLagSeconds} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (c mirrorCollector) Collect(ch chan<- prometheus.Metric) {
	for _, s := range c() {
		gauge := func(d *prometheus.Desc, value float64, topic ...string) {
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{s.Mirror}, topic...)...)
		}
		paused := 0.0
		if s.IsPaused {
			paused = 1
		}
		ch <- prometheus.MustNewConstMetric(mirrorBytes, prometheus.CounterValue, float64(s.CopiedBytes), s.Mirror)
		gauge(mirrorPaused, paused)
		gauge(mirrorStopped, float64(s.Stopped))
		gauge(mirrorFailures, float64(s.Failing))
		for topic, lag := range s.Topics {
			if !lag.IsOutdated {
				gauge(mirrorLagRecords, float64(lag.Records), topic)
			}
			gauge(mirrorLagSeconds, lag.Behind.Seconds(), topic)
		}
	}
}
