package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// AddGroupMetrics adds metrics of the groups with members that this broker coordinates.
func (m *Metrics) AddGroupMetrics(summaries func() []groups.Summary) {
	m.Registry.MustRegister(groupCollector(summaries))
}

type groupCollector func() []groups.Summary

var (
	groupMembers = prometheus.NewDesc("kraftgo_group_members", "Members of a group, with its type and state.", []string{"consumergroup", "type", "state"}, nil)
	holdingUp    = prometheus.NewDesc("kraftgo_group_members_holding_up", "Members of a group of the type consumer or streams that have not yet reconciled with the group's latest target assignment.", []string{"consumergroup"}, nil)
)

// Describe implements [prometheus.Collector].
func (groupCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- groupMembers
	ch <- holdingUp
}

// Collect implements [prometheus.Collector].
func (c groupCollector) Collect(ch chan<- prometheus.Metric) {
	for _, g := range c() {
		ch <- prometheus.MustNewConstMetric(groupMembers, prometheus.GaugeValue, float64(g.Members), escape.Name(g.Group), g.Type, g.State)
		if g.Type == "consumer" || g.Type == "streams" {
			ch <- prometheus.MustNewConstMetric(holdingUp, prometheus.GaugeValue, float64(g.HoldingUp), escape.Name(g.Group))
		}
	}
}
