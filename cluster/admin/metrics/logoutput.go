package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// AddLogOutputMetrics adds metrics of the lines that this node logs.
func (m *Metrics) AddLogOutputMetrics(read func() measure.LogOutput) {
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_logging_delay_seconds", Help: "How long the oldest line has waited for the node's log or the audit log; 0 if all are written.",
		}, func() float64 {
			s := read()
			return float64(max(s.Node.DelayMs, s.Audit.DelayMs)) / 1000
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "kraftgo_logging_dropped_lines_total", Help: "Lines that were dropped, since the node's log was blocked or could not be written.",
		}, func() float64 { return float64(read().Dropped) }))
}
