package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

var (
	connectionUseDesc = prometheus.NewDesc("kraftgo_connections_limit_used_ratio",
		"The part of a limit on the connections of clients that is used, by the listener or address that is nearest to it.", []string{"limit"}, nil)
	connectionsRefusedDesc = prometheus.NewDesc("kraftgo_connections_refused_total", "Connections that were refused at a limit.", nil, nil)
	connectionsEvictedDesc = prometheus.NewDesc("kraftgo_connections_evicted_total", "Connections that were closed to make room for another address, or for the node's files.", nil, nil)
	lacksFilesDesc         = prometheus.NewDesc("kraftgo_file_descriptors_exhausted", "1 while an operation on a file waits, since too many files are open.", nil, nil)
	fileWaitsDesc          = prometheus.NewDesc("kraftgo_file_descriptor_waits_total", "Operations on files that had to wait, since too many files were open.", nil, nil)
)

// AddConnectionLimitMetrics adds metrics of the limits on connections and open files.
func (m *Metrics) AddConnectionLimitMetrics(read func() measure.Connections) {
	m.Registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		s := read()
		for _, use := range s.Uses {
			out <- prometheus.MustNewConstMetric(connectionUseDesc, prometheus.GaugeValue, use.Ratio(), use.Limit)
		}
		out <- prometheus.MustNewConstMetric(connectionsRefusedDesc, prometheus.CounterValue, float64(s.Refused))
		out <- prometheus.MustNewConstMetric(connectionsEvictedDesc, prometheus.CounterValue, float64(s.Evicted))
		out <- prometheus.MustNewConstMetric(fileWaitsDesc, prometheus.CounterValue, float64(s.FileWaits))
		out <- prometheus.MustNewConstMetric(lacksFilesDesc, prometheus.GaugeValue, oneIf(s.LacksFiles))
	}))
}
