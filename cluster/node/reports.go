package node

import (
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

// publish makes a report available to the health check, and adds its metrics. It must be called
// before the listeners for clients open.
func publish[T any](n *Node, report problems.ReportOf[T], read func() T) {
	readAny := func() any { return read() }
	n.reports[report.Report] = readAny
	n.metrics.CollectReport(report.Report, readAny)
}

// publishListeners publishes the reports about listeners, whose keys must have been read.
func (n *Node) publishListeners() {
	publish(n, problems.Connections, n.clients.connectionStatus)
	publish(n, problems.Certificates, func() []measure.Certificate {
		list := []measure.Certificate{}
		for _, read := range n.security.Certificates {
			list = append(list, read())
		}
		return list
	})
}
