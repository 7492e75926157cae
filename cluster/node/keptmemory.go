package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// openBounds begins to measure what clients make this node keep, and lets the handlers bound it.
func (n *Node) openBounds(handlers *api.Broker) {
	meter := &keptMeter{node: n, handlers: handlers}
	ledger := bounds.NewLedger(bounds.Options{
		MemoryBytes: memory.Limit(), Measure: meter.measure, OnMeasured: memory.MakeRoom, Now: time.Now,
		Settings: func() bounds.Settings { return n.settingsNow().Memory },
	})
	handlers.Bounds = ledger
	n.clients.bounds.Store(ledger)
	n.metrics.LimitSeries(ledger)
	publish(n, problems.Memory, ledger.Statuses)
	n.run.background.Go(func() { ledger.Run(n.run.ctx) })
}

// keptMeter measures what a node keeps. It reads only counters, so a disk that hangs does not stop it.
type keptMeter struct {
	node     *Node
	handlers *api.Broker
	index    wire.Index // of the image that ofImage is for
	ofImage  bounds.Bytes
}

func (k *keptMeter) measure() bounds.Bytes {
	self := k.handlers.ID
	image := k.node.metadata.Image()
	if image.Index() != k.index {
		k.index = image.Index()
		k.ofImage = bounds.OfImage(image, self)
	}
	used := k.ofImage
	for _, p := range k.handlers.Partitions.All() {
		used[bounds.Producers] += int64(p.Log().ProducerCount()) * bounds.ProducerBytes
	}
	ids, nameBytes := k.node.coordinators.transactions.Kept()
	used[bounds.TransactionalIDs] = bounds.AfterFailover(ids*bounds.TransactionalIDBytes+nameBytes, image.Topic(control.TransactionTopic), self)
	count, groupBytes := k.node.coordinators.groups.Kept()
	used[bounds.Groups] = bounds.AfterFailover(count*bounds.GroupBytes+groupBytes, image.Topic(control.OffsetsTopic), self)
	used[bounds.Members] = k.handlers.GroupMemory.Held()
	if s := k.node.shares.Load(); s != nil {
		used[bounds.Queues] = s.KeptBytes()
	}
	return used
}

// seriesPerLag is the number of series for a group in a topic.
const seriesPerLag = 3

// committedForLags returns the committed offsets whose lags fit into the memory for metrics. Offsets
// are on disk, so there can be any number of them.
func (n *Node) committedForLags(ctx context.Context) ([]groups.CommittedOffset, error) {
	ledger := n.clients.bounds.Load()
	if ledger == nil { // the node is starting
		return nil, nil
	}
	most := ledger.ScrapeBytes(bounds.OfGroups)
	var wanted atomic.Int64
	list, err := n.coordinators.groups.CommittedIf(ctx, func(offsets int) bool {
		return wanted.Add(seriesPerLag*bounds.SeriesBytes+int64(offsets)*bounds.OffsetBytes) <= most
	})
	ledger.NoteScrape(bounds.OfGroups, wanted.Load())
	return list, err
}
