package lifecycle

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// ProducerIDs hands out producer ids, each only once in the life of the cluster, from blocks that
// the controller allocates. After a restart, the rest of the last block is not used.
type ProducerIDs struct {
	fetchBlock func(context.Context) (first wire.ProducerID, err error)

	// lock holds a token while a goroutine uses next and end, or fetches a block. All callers wait
	// for the same block, each until its own context ends.
	lock      chan struct{}
	next, end wire.ProducerID
	least     atomic.Int64 // see DiscardBelow
}

// NewProducerIDs returns the source of producer ids for one broker. The function fetch gets a new
// block from the controller, and returns its first id.
func NewProducerIDs(fetch func(context.Context) (wire.ProducerID, error)) *ProducerIDs {
	return &ProducerIDs{fetchBlock: fetch, lock: make(chan struct{}, 1)}
}

// AllocateProducerIDs allocates a block of producer ids to a broker, and returns its first. It
// works on the controller only.
func (c *Controller) AllocateProducerIDs(ctx context.Context, broker wire.BrokerID) (first wire.ProducerID, err error) {
	err = c.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		var epoch wire.BrokerEpoch = -1
		if b := m.Broker(broker); b != nil {
			epoch = b.Epoch
		}
		records, first = control.AllocateProducerIDs(m, broker, epoch)
		return records
	})
	return first, err
}

// Next returns a new producer id. If the last block is used up, Next waits for a new one.
func (p *ProducerIDs) Next(ctx context.Context) (wire.ProducerID, error) {
	select {
	case p.lock <- struct{}{}:
	case <-ctx.Done():
		return wire.NoProducerID, fmt.Errorf("wait for a block of producer ids: %w", ctx.Err())
	}
	defer func() { <-p.lock }()
	if p.next == p.end || int64(p.next) < p.least.Load() {
		first, err := p.fetchBlock(ctx)
		if err != nil {
			return wire.NoProducerID, err
		}
		p.next, p.end = first, first+control.ProducerIDBlockSize
	}
	id := p.next
	p.next++
	return id, nil
}

// DiscardBelow makes Next fetch a new block if the present one is below an id. The controller must
// allocate no ids below it any more.
func (p *ProducerIDs) DiscardBelow(id wire.ProducerID) { p.least.Store(int64(id)) }
