package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// AddPartitionMetrics adds metrics that are read from the partitions and the metadata at each
// scrape.
func (m *Metrics) AddPartitionMetrics(partitions *replica.Manager, image func() *metadata.Image) {
	m.traffic = trafficMetrics{partitions, image, m.bounds.Load}
	m.Registry.MustRegister(replicaMetrics{partitions}, m.traffic, imageMetrics{image}, partitionMetrics{partitions, image, m.spareBytes})
	rate := func(name, help string, throttle func() *replica.Throttle) {
		m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return throttle().MeasuredByteRate() }))
	}
	rate("kafka_server_leaderreplication_byte_rate", "Bytes per second, over the last ten seconds, that this broker sent to followers from its throttled partitions. Only followers that are not in sync count.", partitions.SendThrottle)
	rate("kafka_server_followerreplication_byte_rate", "Bytes per second, over the last ten seconds, that this broker fetched for its throttled replicas. Only replicas that are not in sync count.", partitions.FetchThrottle)
}

// metricRow is a row in the table of a collector. It describes one metric, and has the function
// that returns the metric's value at a scrape.
type metricRow[T any] struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(T) float64
}

func gauge[T any](name, help string, value func(T) float64) metricRow[T] {
	return metricRow[T]{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value}
}

func counter[T any](name, help string, value func(T) float64) metricRow[T] {
	return metricRow[T]{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, value}
}

// replicaMetrics collects the metrics of the replicas on this broker. Those that operators set
// alerts on have the names that Kafka's metrics have when the JMX exporter passes them to
// Prometheus.
type replicaMetrics struct{ partitions *replica.Manager }

var (
	replicaRows = []metricRow[*replica.Summary]{
		gauge("kafka_server_replicamanager_leadercount", "Partitions led by this broker.", func(s *replica.Summary) float64 { return float64(s.Leading) }),
		gauge("kafka_server_replicamanager_partitioncount", "Replicas on this broker.", func(s *replica.Summary) float64 { return float64(s.Leading + s.Following) }),
		gauge("kafka_server_replicamanager_underreplicatedpartitions", "Partitions led here with fewer in-sync replicas than replicas. Replicas that a reassignment adds do not count.", func(s *replica.Summary) float64 { return float64(s.UnderReplicated) }),
		gauge("kafka_server_replicamanager_underminisrpartitioncount", "Partitions led here with fewer in-sync replicas than min.insync.replicas.", func(s *replica.Summary) float64 { return float64(s.UnderMinInSync) }),
		gauge("kafka_server_replicamanager_atminisrpartitioncount", "Partitions led here with exactly min.insync.replicas in sync.", func(s *replica.Summary) float64 { return float64(s.AtMinInSync) }),
		gauge("kraftgo_replica_lag_max_records", "The maximum lag of a follower, in records, over all partitions led by this broker.", func(s *replica.Summary) float64 { return float64(s.LargestLag) }),
		counter("kafka_server_replicamanager_isrshrinks_total", "Times that a replica left the in-sync replicas of a partition led here.", func(s *replica.Summary) float64 { return float64(s.Shrinks) }),
		counter("kafka_server_replicamanager_isrexpands_total", "Times that a replica joined the in-sync replicas of a partition led here.", func(s *replica.Summary) float64 { return float64(s.Expands) }),
	}
	lagBytes        = prometheus.NewDesc("kraftgo_replica_lag_max_bytes", "The maximum lag of a follower, in bytes, over all partitions led by this broker. The value may be too large, by up to index.interval.bytes and one batch.", nil, nil)
	logBytes        = prometheus.NewDesc("kraftgo_log_size_bytes", "Bytes in the logs of this broker.", nil, nil)
	underReplicated = prometheus.NewDesc("kraftgo_topic_under_replicated_partitions", "Partitions of a topic that are led here and have fewer in-sync replicas than replicas.", []string{"topic"}, nil)
)

// Describe implements [prometheus.Collector].
func (replicaMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, s := range replicaRows {
		ch <- s.desc
	}
	ch <- lagBytes
	ch <- logBytes
	ch <- underReplicated
}

// Collect implements [prometheus.Collector].
func (c replicaMetrics) Collect(ch chan<- prometheus.Metric) {
	summary := c.partitions.Summary()
	for _, s := range replicaRows {
		ch <- prometheus.MustNewConstMetric(s.desc, s.kind, s.value(&summary))
	}
	ch <- prometheus.MustNewConstMetric(lagBytes, prometheus.GaugeValue, float64(c.partitions.LargestLagBytes()))
	total := int64(0)
	for _, p := range c.partitions.All() {
		total += p.Log().Size()
	}
	ch <- prometheus.MustNewConstMetric(logBytes, prometheus.GaugeValue, float64(total))
	for topic, n := range summary.UnderReplicatedIn {
		ch <- prometheus.MustNewConstMetric(underReplicated, prometheus.GaugeValue, float64(n), topic)
	}
}

// trafficMetrics collects what was written to and read from topics on this broker. As in Kafka, a
// series without a topic has the total, which includes deleted topics.
type trafficMetrics struct {
	partitions *replica.Manager
	image      func() *metadata.Image
	bounds     func() *bounds.Ledger
}

// trafficRow is a counter for each topic and for the total.
type trafficRow struct {
	desc      *prometheus.Desc
	totalOnly bool // it has no series by topic
	value     func(*replica.Traffic) int64
}

func trafficCounter(name, help string, value func(*replica.Traffic) int64) trafficRow {
	// The total is a series whose label "topic" has no value. In Prometheus this is the same as a
	// series without the label.
	return trafficRow{prometheus.NewDesc("kafka_server_brokertopicmetrics_"+name, help+" The series without a topic is the total.", []string{"topic"}, nil), false, value}
}

func totalCounter(name, help string, value func(*replica.Traffic) int64) trafficRow {
	return trafficRow{prometheus.NewDesc("kafka_server_brokertopicmetrics_"+name, help, nil, nil), true, value}
}

var trafficRows = []trafficRow{
	trafficCounter("bytesin_total", "Bytes of record batches that producers and coordinators have written.", func(t *replica.Traffic) int64 { return t.BytesIn.Load() }),
	trafficCounter("messagesin_total", "Records that producers and coordinators have written.", func(t *replica.Traffic) int64 { return t.RecordsIn.Load() }),
	trafficCounter("bytesout_total", "Bytes of record batches that were sent to consumers.", func(t *replica.Traffic) int64 { return t.BytesOut.Load() }),
	{prometheus.NewDesc("kraftgo_topic_records_out_total", "Records that were sent to consumers. Offsets whose records were removed by compaction count too. The series without a topic is the total.", []string{"topic"}, nil), false, func(t *replica.Traffic) int64 { return t.RecordsOut.Load() }},
	trafficCounter("totalproducerequests_total", "Writes to a partition that this broker leads.", func(t *replica.Traffic) int64 { return t.Produces.Load() }),
	trafficCounter("totalfetchrequests_total", "Fetches of a partition, by consumers and followers.", func(t *replica.Traffic) int64 { return t.Fetches.Load() }),
	trafficCounter("failedproducerequests_total", "Writes to a partition that failed because of its log.", func(t *replica.Traffic) int64 { return t.FailedProduces.Load() }),
	trafficCounter("failedfetchrequests_total", "Fetches of a partition that failed because of its log.", func(t *replica.Traffic) int64 { return t.FailedFetches.Load() }),
	totalCounter("replicationbytesin_total", "Bytes of record batches that this broker has fetched from leaders.", func(t *replica.Traffic) int64 { return t.ReplicationIn.Load() }),
	totalCounter("replicationbytesout_total", "Bytes of record batches that were sent to followers.", func(t *replica.Traffic) int64 { return t.ReplicationOut.Load() }),
}

// Describe implements [prometheus.Collector].
func (trafficMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, s := range trafficRows {
		ch <- s.desc
	}
}

// Collect implements [prometheus.Collector].
func (c trafficMetrics) Collect(ch chan<- prometheus.Metric) {
	image := c.image()
	topics, total := c.partitions.Traffic(func(id wire.TopicID) bool { return image.TopicByID(id) != nil })
	keepBusiest(c.bounds(), topics)
	for _, s := range trafficRows {
		if s.totalOnly {
			ch <- prometheus.MustNewConstMetric(s.desc, prometheus.CounterValue, float64(s.value(total)))
			continue
		}
		ch <- prometheus.MustNewConstMetric(s.desc, prometheus.CounterValue, float64(s.value(total)), "")
		for id, traffic := range topics {
			if t := image.TopicByID(id); t != nil {
				ch <- prometheus.MustNewConstMetric(s.desc, prometheus.CounterValue, float64(s.value(traffic)), t.Name)
			}
		}
	}
}
