// Package metrics has the metrics of a node, which the admin listener serves. Where Kafka has a
// metric, it has the name that the JMX exporter gives it.
package metrics

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Metrics has the metrics of one node, which /metrics returns. The Prometheus client library keeps
// their values. The counters are looked up once, in New.
type Metrics struct {
	Registry                      *prometheus.Registry
	requests                      map[wire.APIKey]prometheus.Counter
	observer                      *requestMetrics
	brokerState                   prometheus.Gauge
	connections, kafkaConnections *prometheus.GaugeVec
	ProducedBytes, FetchedBytes   prometheus.Counter
	syncs                         prometheus.Summary

	history history
	traffic trafficMetrics // set by AddPartitionMetrics
	lags    lagCollector   // set by AddLagMetrics
	shares  shareCollector // set by AddShareMetrics

	bounds atomic.Pointer[bounds.Ledger] // set by LimitSeries
}

// New returns the metrics of a node that serves the requests with these keys, all at zero.
func New(keys []wire.APIKey) *Metrics {
	m := &Metrics{Registry: prometheus.NewRegistry(), requests: map[wire.APIKey]prometheus.Counter{}, observer: newRequestMetrics(keys)}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kraftgo_requests_total", Help: "Requests received, by API key."}, []string{"request"})
	for _, key := range keys {
		m.requests[key] = requests.WithLabelValues(message.Name(key))
	}
	m.connections = prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "kraftgo_connections", Help: "Open client connections, by listener."}, []string{"listener"})
	m.kafkaConnections = prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "kafka_server_socket_server_metrics_connection_count", Help: "The same as kraftgo_connections."}, []string{"listener"})
	m.brokerState = newBrokerState()
	m.ProducedBytes = prometheus.NewCounter(prometheus.CounterOpts{Name: "kraftgo_produced_bytes_total", Help: "Bytes of record batches appended for producers."})
	m.FetchedBytes = prometheus.NewCounter(prometheus.CounterOpts{Name: "kraftgo_fetched_bytes_total", Help: "Bytes of records sent to consumers."})
	m.syncs = prometheus.NewSummary(prometheus.SummaryOpts{
		Name: "kafka_log_logflushstats_logflushrateandtimems", Help: "Milliseconds that syncs of files in the log directory took; the quantiles are of the last ten minutes. With durability=fsync, producers wait for these syncs.",
		Objectives: map[float64]float64{.5: .05, .95: .01, .99: .001, .999: .0001},
	})
	m.Registry.MustRegister(requests, m.observer, m.connections, m.ProducedBytes, m.FetchedBytes, m.syncs, m.kafkaConnections, m.brokerState, diskTraffic{},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// AddBuildMetric adds a metric with the version and commit of this kraftgo.
func (m *Metrics) AddBuildMetric(version, commit string) {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "kraftgo_build_info", Help: "Always 1. The labels give the version and the commit of the running binary."}, []string{"version", "commit"})
	g.WithLabelValues(version, commit).Set(1)
	m.Registry.MustRegister(g)
}

// RequestObserver returns the observer that measures the requests of a listener.
func (m *Metrics) RequestObserver() listen.Observer { return m.observer }

// CountRequest counts a request that the node has taken.
func (m *Metrics) CountRequest(key wire.APIKey) { m.requests[key].Inc() }

// ObserveSync adds the duration of a sync of a file in the log directory.
func (m *Metrics) ObserveSync(took time.Duration) { m.syncs.Observe(float64(took) / 1e6) }

// ConnectionObserver returns the function to which a listener reports how many connections are
// open.
func (m *Metrics) ConnectionObserver(listener string) func(open int) {
	g := m.connections.WithLabelValues(escape.Name(listener))
	alias := m.kafkaConnections.WithLabelValues(escape.Name(listener))
	return func(open int) {
		g.Set(float64(open))
		alias.Set(float64(open))
	}
}

// AddHashMetrics adds metrics that show whether all brokers have the same metadata. While this
// broker is the controller, it compares its metadata with the metadata of the other brokers. The
// function comparisons returns how often the two were the same, and how often they differed.
func (m *Metrics) AddHashMetrics(image func() *metadata.Image, comparisons func() (same, different int64)) {
	counter := func(name, help string, f func() int64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f()) }))
	}
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kraftgo_metadata_hash", Help: "The low 52 bits of the hash of the metadata: equal on brokers with equal kraftgo_metadata_index.",
	}, func() float64 { return float64(image().Hash().Low()) }))
	counter("kraftgo_metadata_compared_total", "Heartbeats that this broker received as the controller, from brokers whose metadata matched its own.", func() int64 { same, _ := comparisons(); return same })
	counter("kraftgo_metadata_differences_total", "Heartbeats that this broker received as the controller, from brokers whose metadata differed from its own at the same index.", func() int64 { _, different := comparisons(); return different })
}

// AddDiskMetrics adds the size and free space of the disks with the logs, the number of partitions
// with a faulty log, and how many log directories have failed.
func (m *Metrics) AddDiskMetrics(d *logdirs.Set, countFaults func() int) {
	gauge := func(name, help string, f func() float64) {
		m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f))
	}
	diskBytes := func(total bool) float64 {
		all, usable, err := space.Of(d.Dir())
		switch {
		case err != nil:
			return math.NaN()
		case total:
			return float64(all)
		}
		return float64(usable)
	}
	gauge("kraftgo_log_disk_size_bytes", "Size of the disk that the data directory's logs are on.", func() float64 { return diskBytes(true) })
	gauge("kraftgo_log_disk_free_bytes", "Free space available to this process on the disk of the data directory's logs.", func() float64 { return diskBytes(false) })
	gauge("kraftgo_partitions_faulty", "Partitions whose log here cannot be written or read: 'kraftgo cluster health' says why.", func() float64 { return float64(countFaults()) })
	gauge("kafka_log_logmanager_offlinelogdirectorycount", "Log directories that have failed or are missing.", func() (n float64) {
		for _, state := range d.Directories() {
			if state.Err != nil {
				n++
			}
		}
		return n
	})
	m.Registry.MustRegister(directorySpace{d})
}

// directorySpace collects the size of each log directory's disk at each scrape.
type directorySpace struct{ set *logdirs.Set }

var (
	directoryBytes = prometheus.NewDesc("kraftgo_log_directory_size_bytes", "Size of the disk that a log directory is on.", []string{"directory"}, nil)
	directoryFree  = prometheus.NewDesc("kraftgo_log_directory_free_bytes", "Free space available to this process on the disk of a log directory.", []string{"directory"}, nil)
)

// Describe implements [prometheus.Collector].
func (directorySpace) Describe(ch chan<- *prometheus.Desc) {
	ch <- directoryBytes
	ch <- directoryFree
}

// Collect implements [prometheus.Collector]. It leaves out directories that are offline.
func (c directorySpace) Collect(ch chan<- prometheus.Metric) {
	for _, d := range c.set.Directories() {
		if d.Err != nil {
			continue
		}
		if total, usable, err := space.Of(d.Path); err == nil {
			ch <- prometheus.MustNewConstMetric(directoryBytes, prometheus.GaugeValue, float64(total), escape.Name(d.Path))
			ch <- prometheus.MustNewConstMetric(directoryFree, prometheus.GaugeValue, float64(usable), escape.Name(d.Path))
		}
	}
}

// AddControllerMetric adds a metric that is 1 if this node is the controller, under the name of
// Kafka's metric. The sum over the cluster is 1.
func (m *Metrics) AddControllerMetric(isActive func() bool) {
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kafka_controller_kafkacontroller_activecontrollercount", Help: "1 on the controller, else 0.",
	}, func() float64 {
		if isActive() {
			return 1
		}
		return 0
	}))
}

// AddElectionMetrics adds the elections of partition leaders that this broker has seen, under the
// names of Kafka's metrics. In Kafka only the active controller counts them. Here every broker
// does, so that the count goes on when another node becomes the controller.
func (m *Metrics) AddElectionMetrics(elected func() (all, unclean int64)) {
	counter := func(name, help string, f func() int64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f()) }))
	}
	counter("kafka_controller_controllerstats_leaderelections_total", "Elections of partition leaders in the cluster that this broker has seen since its start.", func() int64 { all, _ := elected(); return all })
	counter("kafka_controller_controllerstats_uncleanleaderelections_total", "Elections of a leader that was, before the election, neither an in-sync replica nor an eligible leader replica (KIP-966).", func() int64 { _, unclean := elected(); return unclean })
}
