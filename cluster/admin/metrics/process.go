package metrics

import (
	"os"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// BrokerState is a phase in the life of the broker's process, with Kafka's number for it.
type BrokerState int

// The states. As in Kafka, a running broker that is fenced stays in BrokerRunning.
const (
	BrokerStarting        BrokerState = 1
	BrokerRunning         BrokerState = 3
	BrokerPendingShutdown BrokerState = 6
	BrokerShuttingDown    BrokerState = 7
)

func newBrokerState() prometheus.Gauge {
	g := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "kafka_server_kafkaserver_brokerstate",
		Help: "1 while the broker starts, 3 while it runs, 6 while it transfers its leaderships before a stop, and 7 while it shuts down.",
	})
	g.Set(float64(BrokerStarting))
	return g
}

// SetBrokerState records that the broker has entered a state.
func (m *Metrics) SetBrokerState(s BrokerState) { m.brokerState.Set(float64(s)) }

// diskTraffic collects the disk I/O of the process from /proc/self/io, as Kafka does.
type diskTraffic struct{}

// diskTrafficFields has the metrics by their fields in that file.
var diskTrafficFields = map[string]*prometheus.Desc{
	"read_bytes":  prometheus.NewDesc("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes that the process has read from disks, and not from the page cache. Only on Linux.", nil, nil),
	"write_bytes": prometheus.NewDesc("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes that the process has written to disks. Only on Linux.", nil, nil),
}

// Describe implements [prometheus.Collector].
func (diskTraffic) Describe(ch chan<- *prometheus.Desc) {
	for _, desc := range diskTrafficFields {
		ch <- desc
	}
}

// Collect implements [prometheus.Collector].
func (diskTraffic) Collect(ch chan<- prometheus.Metric) {
	text, _ := os.ReadFile("/proc/self/io") // a system without the file has no series
	for line := range strings.Lines(string(text)) {
		field, value, _ := strings.Cut(line, ":")
		bytes, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if desc := diskTrafficFields[field]; desc != nil && err == nil {
			ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, bytes)
		}
	}
}
