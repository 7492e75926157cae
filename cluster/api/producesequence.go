package api

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// confirmLeadershipTimeout bounds how long a refused batch waits for the controller.
const confirmLeadershipTimeout = 2 * time.Second

// confirmSequenceErrors replaces OUT_OF_ORDER_SEQUENCE_NUMBER by NOT_LEADER_OR_FOLLOWER, unless the
// controller confirms that this broker led the partition when it refused the batch.
//
// A leader that was replaced, and has not noticed it, lacks the batches that its successor has
// accepted. So it takes the producer's next batch for one that is out of order. The producer would
// begin a new epoch and resend its unanswered batches, which the successor would store again.
func (p *produce) confirmSequenceErrors(wait *replica.ProduceWait) {
	var hasAsked, isCurrent bool
	for i, partition := range p.partitions {
		epoch, isOutOfOrder := wait.OutOfOrder(i)
		if !isOutOfOrder {
			continue
		}
		// Another replica cannot become leader before this one has learned of it.
		if s, leads := partition.LeaderStatus(); leads && s.Replicas == 1 {
			continue
		}
		if !hasAsked {
			hasAsked, isCurrent = true, p.catchUp()
		}
		leader, current, _ := findLeader(p.broker.Controller.Image(), partition.Name.Topic, partition.ID.Topic, partition.Name.Partition)
		if !isCurrent || leader != p.broker.ID || current != epoch {
			wait.Correct(i, wire.ErrNotLeaderOrFollower)
		}
	}
}

// catchUp reports whether this broker got all metadata that was committed before the call.
func (p *produce) catchUp() bool {
	if !p.broker.Alive() {
		return false
	}
	p.request.BeginWait()
	ctx, cancel := context.WithTimeout(p.request.Context(), confirmLeadershipTimeout)
	defer cancel()
	return p.broker.CatchUp(ctx) == nil
}
