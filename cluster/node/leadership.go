package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/leadership"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// confirmer confirms that this broker leads the partitions of its coordinators.
type confirmer struct {
	*leadership.Confirmer
	node *Node
}

func newConfirmer(n *Node) *confirmer {
	c := &confirmer{node: n}
	c.Confirmer = leadership.New(leadership.Options{Rivals: c.rivals, CatchUpWith: c.catchUpWith, CatchUp: n.catchUpMetadata})
	return c
}

// confirm is [leadership.Confirmer.Confirm], with the mistake of a mutant.
func (c *confirmer) confirm(p wire.TopicIDPartition, epoch wire.LeaderEpoch, maxAge time.Duration, done func(bool)) {
	if mutant.TrustLease.On() && c.node.agent.Load().Alive() {
		done(true)
		return
	}
	c.Confirm(p, epoch, maxAge, done)
}

// rivals implements [leadership.Options].
func (c *confirmer) rivals(id wire.TopicIDPartition, epoch wire.LeaderEpoch) (rivals []wire.BrokerID, leads bool) {
	n := c.node
	// The proposal is read first. If it is settled meanwhile, the image has the result.
	var proposed []wire.BrokerID
	if p := n.partitions.manager.Partition(id); p != nil {
		proposed = p.ProposedISR()
	}
	t := n.metadata.Image().TopicByID(id.Topic)
	if t == nil || int(id.Partition) >= len(t.Partitions) {
		return nil, false
	}
	p := &t.Partitions[id.Partition]
	rivals = slices.DeleteFunc(slices.Concat(p.ISR, proposed, p.ELR, p.LastKnownELR), func(b wire.BrokerID) bool { return b == n.dir.Broker })
	return rivals, p.Leader == n.dir.Broker && p.LeaderEpoch == epoch
}

// catchUpWith implements [leadership.Options].
func (c *confirmer) catchUpWith(ctx context.Context, id wire.BrokerID) error {
	n := c.node
	b := n.metadata.Image().Broker(id)
	if b == nil {
		return fmt.Errorf("broker %d is not registered", id)
	}
	index, err := n.connections.client.MetadataIndex(ctx, b)
	if err != nil || index <= n.metadata.Image().Index() {
		return err
	}
	return n.metadata.WaitPublished(ctx, index)
}
