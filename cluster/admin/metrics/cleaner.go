package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logdirs"
)

// AddCleanerMetrics adds metrics of the compaction, and for each topic the size and the dirty ratio
// of its logs on this broker.
func (m *Metrics) AddCleanerMetrics(d *logdirs.Set, partitions *replica.Manager) {
	counter := func(name, help string, f func(storage.Cleaned) int64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f(d.Cleaned())) }))
	}
	counter("kraftgo_log_cleaner_read_bytes_total", "Bytes of the segments that compaction has processed, before it removed records from them.", func(c storage.Cleaned) int64 { return c.BytesRead })
	counter("kraftgo_log_cleaner_removed_bytes_total", "Bytes that compaction has removed.", func(c storage.Cleaned) int64 { return c.BytesRead - c.BytesKept })
	counter("kraftgo_log_cleaner_removed_records_total", "Records that compaction has removed.", func(c storage.Cleaned) int64 { return c.RecordsRead - c.RecordsKept })
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kafka_log_logcleanermanager_uncleanable_partitions_count", Help: "Partitions that cannot be compacted on this broker, and so take more and more space. The log output of the node says why.",
	}, func() float64 { return float64(len(d.Uncleanable())) }))
	m.Registry.MustRegister(topicSizes{partitions})
}

// topicSizes collects the sizes and dirty ratios of topics at each scrape.
type topicSizes struct{ partitions *replica.Manager }

var (
	topicBytes = prometheus.NewDesc("kraftgo_topic_size_bytes", "Bytes in the logs of the topic's replicas on this broker.", []string{"topic"}, nil)
	dirtyRatio = prometheus.NewDesc("kraftgo_topic_dirty_ratio", "The fraction of a compacted topic that can be cleaned now, from 0 (nothing) to 1 (everything). Only the logs on this broker count, without their active segments.", []string{"topic"}, nil)
)

// Describe implements [prometheus.Collector].
func (topicSizes) Describe(ch chan<- *prometheus.Desc) {
	ch <- topicBytes
	ch <- dirtyRatio
}

// Collect implements [prometheus.Collector].
func (c topicSizes) Collect(ch chan<- prometheus.Metric) {
	type size struct {
		bytes       int64
		dirt        storage.Dirt
		isCompacted bool
	}
	topics := map[string]*size{}
	for _, p := range c.partitions.All() {
		s := topics[p.Name.Topic]
		if s == nil {
			s = &size{}
			topics[p.Name.Topic] = s
		}
		s.bytes += p.Log().Size()
		if p.Log().Options().Compaction == nil {
			continue
		}
		s.isCompacted = true
		if dirt, err := p.Log().Dirt(p.HighWatermark()); err == nil {
			s.dirt.CleanBytes += dirt.CleanBytes
			s.dirt.DirtyBytes += dirt.DirtyBytes
		}
	}
	for name, s := range topics {
		ch <- prometheus.MustNewConstMetric(topicBytes, prometheus.GaugeValue, float64(s.bytes), name)
		if s.isCompacted {
			ch <- prometheus.MustNewConstMetric(dirtyRatio, prometheus.GaugeValue, s.dirt.Ratio(), name)
		}
	}
}
