package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

// AddTieringMetrics adds the metrics of this broker's tiered storage.
func (m *Metrics) AddTieringMetrics(stats func() backupstatus.Tiers) {
	m.Registry.MustRegister(tieringCollector(stats))
}

type tieringCollector func() backupstatus.Tiers

var (
	tierRemote     = prometheus.NewDesc("kraftgo_tier_remote_bytes", "Approximate bytes that are only in the bucket, for the partitions that this broker leads.", []string{"topic"}, nil)
	tierLate       = prometheus.NewDesc("kraftgo_tier_late_bytes", "Size of the local segments that are due for deletion, but still wait for the bucket to have their records.", nil, nil)
	tierLateness   = prometheus.NewDesc("kraftgo_tier_late_seconds", "The longest time that a replica has been waiting for the bucket before it can delete a local segment.", nil, nil)
	tierRefusing   = prometheus.NewDesc("kraftgo_tier_refusing_partitions", "Tiered replicas that refuse records, since their disk is nearly full.", nil, nil)
	tierCached     = prometheus.NewDesc("kraftgo_tier_cache_bytes", "Size of the cache of tiered records.", nil, nil)
	tierDownloaded = prometheus.NewDesc("kraftgo_tier_downloaded_bytes_total", "Bytes that were read from the bucket for consumers.", nil, nil)
	tierFailures   = prometheus.NewDesc("kraftgo_tier_read_failures_total", "Objects with tiered records that could not be read.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (tieringCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{tierRemote, tierLate, tierLateness, tierRefusing, tierCached, tierDownloaded, tierFailures} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (c tieringCollector) Collect(ch chan<- prometheus.Metric) {
	s := c()
	for topic, bytes := range s.RemoteBytes {
		ch <- prometheus.MustNewConstMetric(tierRemote, prometheus.GaugeValue, float64(bytes), topic)
	}
	ch <- prometheus.MustNewConstMetric(tierLate, prometheus.GaugeValue, float64(s.LateBytes))
	ch <- prometheus.MustNewConstMetric(tierLateness, prometheus.GaugeValue, s.Lateness.Seconds())
	ch <- prometheus.MustNewConstMetric(tierRefusing, prometheus.GaugeValue, float64(s.RefusingPartitions))
	ch <- prometheus.MustNewConstMetric(tierCached, prometheus.GaugeValue, float64(s.CachedBytes))
	ch <- prometheus.MustNewConstMetric(tierDownloaded, prometheus.CounterValue, float64(s.DownloadedBytes))
	ch <- prometheus.MustNewConstMetric(tierFailures, prometheus.CounterValue, float64(s.ReadFailures))
}
