package metrics

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// LimitSeries bounds the series of topics, partitions and quotas by the memory that l has for them.
func (m *Metrics) LimitSeries(l *bounds.Ledger) { m.bounds.Store(l) }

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
