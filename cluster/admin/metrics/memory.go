package metrics

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

var (
	memoryKept     = memoryDesc("kept_bytes", "Estimated memory for a kind of thing that clients make this node keep.")
	memoryBound    = memoryDesc("bound_bytes", "How much memory the kind may take; of a shared bound, what the other kinds leave.")
	memoryNear     = memoryDesc("near_bound", "1 if four fifths of a bound are used, and this kind takes the most of it.")
	memoryRefusals = memoryDesc("refusals_total", "New entries that were refused for lack of memory.")
)

func memoryDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("kraftgo_memory_"+name, help, []string{"kind"}, nil)
}

// AddMemoryMetrics adds the metrics of the bounds, and bounds the series of topics.
func (m *Metrics) AddMemoryMetrics(l *bounds.Ledger) {
	m.bounds.Store(l)
	m.Registry.MustRegister(memoryCollector{l})
}

type memoryCollector struct{ ledger *bounds.Ledger }

func (memoryCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{memoryKept, memoryBound, memoryNear, memoryRefusals} {
		out <- desc
	}
}

func (c memoryCollector) Collect(out chan<- prometheus.Metric) {
	for _, s := range c.ledger.Statuses() {
		near := 0.0
		if s.IsNear {
			near = 1
		}
		out <- prometheus.MustNewConstMetric(memoryKept, prometheus.GaugeValue, float64(s.Bytes), s.Kind)
		out <- prometheus.MustNewConstMetric(memoryBound, prometheus.GaugeValue, float64(s.BoundBytes), s.Kind)
		out <- prometheus.MustNewConstMetric(memoryNear, prometheus.GaugeValue, near, s.Kind)
		out <- prometheus.MustNewConstMetric(memoryRefusals, prometheus.CounterValue, float64(s.Refusals), s.Kind)
	}
}

// keepBusiest removes the topics whose series of traffic do not fit into the memory. l may be nil.
func keepBusiest(l *bounds.Ledger, topics map[wire.TopicID]*replica.Traffic) {
	if l == nil {
		return
	}
	perTopic := int64(len(trafficRows)) * bounds.SeriesBytes
	l.NoteScrape(bounds.OfTopics, int64(len(topics))*perTopic)
	most := l.ScrapeBytes(bounds.OfTopics) / perTopic
	if int64(len(topics)) <= most {
		return
	}
	load := func(t *replica.Traffic) int64 { return t.BytesIn.Load() + t.BytesOut.Load() }
	// The ids decide among idle topics, so that each scrape has the same ones.
	ids := slices.SortedFunc(maps.Keys(topics), func(a, b wire.TopicID) int {
		return cmp.Or(cmp.Compare(load(topics[b]), load(topics[a])), slices.Compare(a[:], b[:]))
	})
	for _, id := range ids[most:] {
		delete(topics, id)
	}
}

// spareBytes returns the memory for the series of partitions. Those of quotas get as much.
func (m *Metrics) spareBytes() int64 {
	l := m.bounds.Load()
	if l == nil { // the node is starting
		return 0
	}
	return l.SpareScrapeBytes() / 2
}
