package metrics

import "github.com/prometheus/client_golang/prometheus"

// QuorumState is the metadata quorum as the controller sees it.
type QuorumState struct {
	Voters, Missing, Down int
	IsStuck               bool
}

var quorumRows = []metricRow[*QuorumState]{
	gauge("kraftgo_quorum_voters", "Voters of the metadata quorum. Only the controller reports it.",
		func(s *QuorumState) float64 { return float64(s.Voters) }),
	gauge("kraftgo_quorum_voters_missing", "Voters that the quorum lacks to reach cluster.voters, as far as the number of brokers allows. Only the controller reports it.",
		func(s *QuorumState) float64 { return float64(s.Missing) }),
	gauge("kraftgo_quorum_voters_down", "Voters that are fenced, or have not answered for 10 s. Only the controller reports it.",
		func(s *QuorumState) float64 { return float64(s.Down) }),
	gauge("kraftgo_quorum_stuck", "1 while metadata changes are stuck and do not complete. Only the controller reports it.",
		func(s *QuorumState) float64 { return oneIf(s.IsStuck) }),
}

// AddQuorumMetrics adds the metrics of the quorum. read returns nil unless this node is the controller.
func (m *Metrics) AddQuorumMetrics(read func() *QuorumState) {
	m.Registry.MustRegister(quorumCollector(read))
}

type quorumCollector func() *QuorumState

// Describe implements [prometheus.Collector].
func (quorumCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, row := range quorumRows {
		ch <- row.desc
	}
}

// Collect implements [prometheus.Collector].
func (c quorumCollector) Collect(ch chan<- prometheus.Metric) {
	if s := c(); s != nil {
		for _, row := range quorumRows {
			ch <- prometheus.MustNewConstMetric(row.desc, row.kind, row.value(s))
		}
	}
}
