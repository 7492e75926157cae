package api

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// A leader that was replaced, and has not noticed it, lacks the records that its successor has
// accepted. A client that has talked to the successor then seems to be wrong: its batch is out of
// order, or its offset or leader epoch is unknown. A client that is told so resends records or goes
// back in the log. So these answers are sent only after the controller has confirmed the leader.
// Otherwise the answer is NOT_LEADER_OR_FOLLOWER.

// confirmLeaderTimeout bounds how long a request waits for the controller.
const confirmLeaderTimeout = 2 * time.Second

// leaderCheck confirms leaderships for one request. It asks the controller at most once.
type leaderCheck struct {
	broker              *Broker
	request             *listen.Request
	hasAsked, isCurrent bool
}

// confirms reports whether this broker still leads a partition in an epoch. It may wait.
func (c *leaderCheck) confirms(p *replica.Partition, epoch wire.LeaderEpoch) bool {
	// Another replica cannot become leader before this one has learned of it.
	if s, leads := p.LeaderStatus(); leads && s.Replicas == 1 {
		return true
	}
	if !c.hasAsked && c.broker.Alive() {
		c.request.BeginWait()
		ctx, cancel := context.WithTimeout(c.request.Context(), confirmLeaderTimeout)
		defer cancel()
		c.isCurrent = c.broker.CatchUp(ctx) == nil
	}
	c.hasAsked = true
	leader, current, _ := findLeader(c.broker.Controller.Image(), p.Name.Topic, p.ID.Topic, p.Name.Partition)
	return c.isCurrent && leader == c.broker.ID && current == epoch
}

// confirmSequenceErrors checks each OUT_OF_ORDER_SEQUENCE_NUMBER of the request.
func (p *produce) confirmSequenceErrors(wait *replica.ProduceWait) {
	check := leaderCheck{broker: p.broker, request: p.request}
	for i, partition := range p.partitions {
		if epoch, isOutOfOrder := wait.OutOfOrder(i); isOutOfOrder && !check.confirms(partition, epoch) {
			wait.Correct(i, wire.ErrNotLeaderOrFollower)
		}
	}
}

// confirmOffsetErrors checks each OFFSET_OUT_OF_RANGE for a consumer that is ahead of a leader.
func (f *fetch) confirmOffsetErrors() {
	check := leaderCheck{broker: f.broker, request: f.request}
	for i := range f.results {
		o := &f.results[i]
		if o.code != wire.ErrOffsetOutOfRange || f.targets[i].Offset < o.partition.Log().Start() {
			continue
		}
		if epoch, leads := o.partition.LedEpoch(); leads && !check.confirms(o.partition, epoch) {
			o.code = wire.ErrNotLeaderOrFollower
		}
	}
}
