package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// imageMetrics collects the metrics of the whole cluster. They come from the metadata, which every
// broker has, so all brokers report the same values. In Kafka only the controllers report those
// whose names begin with kafka_controller.
type imageMetrics struct{ image func() *metadata.Image }

// imageSummary counts the partitions and brokers in the metadata.
type imageSummary struct {
	image              *metadata.Image
	offline            int            // partitions without a leader
	offlineIn          map[string]int // the same by topic; 0 for a topic whose partitions all have leaders
	notPreferred       int            // partitions whose leader is not their first replica
	fenced, registered int            // brokers
}

var (
	imageRows = []metricRow[*imageSummary]{
		gauge("kraftgo_topics", "Topics in the cluster.", func(s *imageSummary) float64 { return float64(s.image.TopicCount()) }),
		gauge("kraftgo_partitions", "Partitions in the cluster.", func(s *imageSummary) float64 { return float64(s.image.PartitionCount()) }),
		gauge("kraftgo_metadata_index", "Index of the last metadata command applied here.", func(s *imageSummary) float64 { return float64(s.image.Index()) }),
		gauge("kafka_controller_kafkacontroller_globaltopiccount", "Topics in the cluster.", func(s *imageSummary) float64 { return float64(s.image.TopicCount()) }),
		gauge("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions in the cluster.", func(s *imageSummary) float64 { return float64(s.image.PartitionCount()) }),
		gauge("kafka_controller_kafkacontroller_offlinepartitionscount", "Partitions of the cluster that have no leader.", func(s *imageSummary) float64 { return float64(s.offline) }),
		gauge("kafka_controller_kafkacontroller_preferredreplicaimbalancecount", "Partitions of the cluster whose leader is not their first replica.", func(s *imageSummary) float64 { return float64(s.notPreferred) }),
		gauge("kafka_controller_kafkacontroller_activebrokercount", "Brokers that serve clients.", func(s *imageSummary) float64 { return float64(s.registered - s.fenced) }),
		gauge("kafka_controller_kafkacontroller_fencedbrokercount", "Brokers that are registered, and do not serve clients because they are down or cut off.", func(s *imageSummary) float64 { return float64(s.fenced) }),
	}
	brokerFenced     = prometheus.NewDesc("kraftgo_broker_fenced", "1 for a broker that is registered and does not serve clients, else 0.", []string{"broker"}, nil)
	brokerCondition  = prometheus.NewDesc("kraftgo_broker_condition", "1 while a broker has a condition, such as unreachable, slow or disk-full, else 0.", []string{"broker", "condition"}, nil)
	offlineInCluster = prometheus.NewDesc("kraftgo_topic_offline_partitions", "Partitions of a topic that have no leader, in the whole cluster.", []string{"topic"}, nil)
)

// Describe implements [prometheus.Collector].
func (imageMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, s := range imageRows {
		ch <- s.desc
	}
	ch <- brokerFenced
	ch <- brokerCondition
	ch <- offlineInCluster
}

// Collect implements [prometheus.Collector].
func (c imageMetrics) Collect(ch chan<- prometheus.Metric) {
	summary := summarizeImage(c.image())
	for _, s := range imageRows {
		ch <- prometheus.MustNewConstMetric(s.desc, s.kind, s.value(summary))
	}
	for topic, n := range summary.offlineIn {
		ch <- prometheus.MustNewConstMetric(offlineInCluster, prometheus.GaugeValue, float64(n), topic)
	}
	summary.image.Brokers(func(b *metadata.BrokerInfo) bool {
		fenced := 0.0
		if b.Fenced {
			fenced = 1
		}
		ch <- prometheus.MustNewConstMetric(brokerFenced, prometheus.GaugeValue, fenced, strconv.Itoa(int(b.Broker)))
		conditions := control.ConditionsOf(summary.image, b)
		for _, row := range condition.Table {
			ch <- prometheus.MustNewConstMetric(brokerCondition, prometheus.GaugeValue, oneIf(conditions.Has(row.Condition)), strconv.Itoa(int(b.Broker)), row.Name)
		}
		return true
	})
}

func summarizeImage(m *metadata.Image) *imageSummary {
	s := &imageSummary{image: m, offlineIn: map[string]int{}}
	m.Topics(func(t *metadata.Topic) bool {
		offline := 0
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case p.Leader == wire.NoBroker:
				offline++
			case p.Leader != p.Replicas[0]:
				s.notPreferred++
			}
		}
		s.offline += offline
		s.offlineIn[t.Name] = offline
		return true
	})
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		s.registered++
		if b.Fenced {
			s.fenced++
		}
		return true
	})
	return s
}
