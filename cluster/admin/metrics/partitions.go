package metrics

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// maxReplicasWithSeries keeps a scrape well within its timeout, however much memory a node has.
const maxReplicasWithSeries = 4000

// partitionMetrics collects Kafka's series for each replica. The replicas that do not fit into a scrape
// share a series without labels, so that alerts on sums never miss one.
type partitionMetrics struct {
	partitions *replica.Manager
	image      func() *metadata.Image
	spareBytes func() int64
}

// replicaSample is the state of a replica at a scrape.
type replicaSample struct {
	name       wire.TopicPartition
	bytes      int64
	start, end wire.Offset
	isLeader   bool
	status     replica.LeaderStatus // zero on a follower
}

func (s *replicaSample) isUnderReplicated() bool { return s.status.InSync < s.status.WantedInSync }
func (s *replicaSample) isUnderMinISR() bool     { return s.status.InSync < s.status.MinInSync }

// partitionRow is a gauge for each replica.
type partitionRow struct {
	desc         *prometheus.Desc
	isLeaderOnly bool
	hasSum       bool // a sum of several replicas has a meaning
	value        func(*replicaSample) float64
}

func partitionDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"topic", "partition"}, nil)
}

func leaderRow(name, help string, value func(*replicaSample) float64) partitionRow {
	return partitionRow{partitionDesc("kafka_cluster_partition_"+name, help+" Only the leader reports it."), true, true, value}
}

var partitionRows = []partitionRow{
	leaderRow("underreplicated", "1 if a partition has fewer in-sync replicas than replicas. Replicas that a reassignment adds do not count.",
		func(s *replicaSample) float64 { return oneIf(s.isUnderReplicated()) }),
	leaderRow("underminisr", "1 if a partition has fewer in-sync replicas than min.insync.replicas.",
		func(s *replicaSample) float64 { return oneIf(s.isUnderMinISR()) }),
	leaderRow("atminisr", "1 if a partition has exactly min.insync.replicas in sync.",
		func(s *replicaSample) float64 { return oneIf(s.status.InSync == s.status.MinInSync) }),
	leaderRow("insyncreplicascount", "In-sync replicas of a partition.",
		func(s *replicaSample) float64 { return float64(s.status.InSync) }),
	leaderRow("replicascount", "Replicas of a partition, without those that a reassignment adds.",
		func(s *replicaSample) float64 { return float64(s.status.WantedInSync) }),
	{desc: partitionDesc("kafka_log_log_size", "Bytes of a replica on this broker's disk."), hasSum: true,
		value: func(s *replicaSample) float64 { return float64(s.bytes) }},
	{desc: partitionDesc("kafka_log_log_logstartoffset", "The first offset of a replica, including its tiered records."),
		value: func(s *replicaSample) float64 { return float64(s.start) }},
	{desc: partitionDesc("kafka_log_log_logendoffset", "The offset after the last record of a replica."),
		value: func(s *replicaSample) float64 { return float64(s.end) }},
}

var omittedReplicas = prometheus.NewDesc("kraftgo_replicas_without_series", "Replicas on this broker that have no series of their own, because of the limit on series.", nil, nil)

// Describe implements [prometheus.Collector].
func (partitionMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, row := range partitionRows {
		ch <- row.desc
	}
	ch <- omittedReplicas
}

// Collect implements [prometheus.Collector].
func (c partitionMetrics) Collect(ch chan<- prometheus.Metric) {
	image := c.image()
	var samples []*replicaSample
	for _, p := range c.partitions.All() {
		// A deleted topic may share its name with a new one, and duplicate series fail a scrape.
		if image.TopicByID(p.ID.Topic) == nil {
			continue
		}
		s := &replicaSample{name: p.Name, bytes: p.Log().Size(), start: p.Log().Start(), end: p.Log().End()}
		s.status, s.isLeader = p.LeaderStatus()
		samples = append(samples, s)
	}
	collectReplicas(ch, samples, c.spareBytes())
}

func collectReplicas(ch chan<- prometheus.Metric, samples []*replicaSample, maxBytes int64) {
	limit := int(min(maxBytes/int64(len(partitionRows)*bounds.SeriesBytes), maxReplicasWithSeries))
	var omitted []*replicaSample
	if len(samples) > limit {
		slices.SortFunc(samples, compareUrgency)
		samples, omitted = samples[:limit], samples[limit:]
	}
	ch <- prometheus.MustNewConstMetric(omittedReplicas, prometheus.GaugeValue, float64(len(omitted)))
	for _, row := range partitionRows {
		for _, s := range samples {
			if s.isLeader || !row.isLeaderOnly {
				ch <- prometheus.MustNewConstMetric(row.desc, prometheus.GaugeValue, row.value(s), s.name.Topic, strconv.Itoa(int(s.name.Partition)))
			}
		}
		if len(omitted) == 0 || !row.hasSum {
			continue
		}
		sum := 0.0
		for _, s := range omitted {
			if s.isLeader || !row.isLeaderOnly {
				sum += row.value(s)
			}
		}
		ch <- prometheus.MustNewConstMetric(row.desc, prometheus.GaugeValue, sum, "", "")
	}
}

// compareUrgency puts the replicas first that an alert should name, and then the largest. The names
// decide among equals, so that each scrape has the same ones.
func compareUrgency(a, b *replicaSample) int {
	return cmp.Or(
		cmp.Compare(oneIf(b.isUnderMinISR()), oneIf(a.isUnderMinISR())),
		cmp.Compare(oneIf(b.isUnderReplicated()), oneIf(a.isUnderReplicated())),
		cmp.Compare(b.bytes, a.bytes),
		cmp.Compare(a.name.Topic, b.name.Topic),
		cmp.Compare(a.name.Partition, b.name.Partition))
}
