package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A running leader may have acknowledged records with acks=1 that no follower has. So it is replaced
// in two changes, whatever the reason is:
//
//  1. The first only names the next leader ([metadata.LeaderTransfer]).
//  2. The leader confirms with [AlterPartition] that this broker has all acknowledged records. That
//     change elects it.
//
// The leader acknowledges alone again only after a change that ends the transfer. Such a change raises
// the partition epoch, so a delayed confirmation is refused. Safety thus depends on no timer, and on
// nothing in the controller's memory. [TransferWatch] bounds the wait.

// planChange is planImmediateChange, except that it begins or continues a transfer where that would
// replace a running leader.
func (e *electionRules) planChange(t *metadata.Topic, i wire.Partition, want target) *metadata.PartitionChange {
	p := &t.Partitions[i]
	// All other reasons for a transfer can be derived from the metadata again.
	if p.Transfer.IsPending && p.Transfer.To == want.replicas[0] {
		want.electPreferred = true
	}
	c := e.planImmediateChange(t, i, want)
	if c == nil || c.Leader == p.Leader || !slices.Contains(want.isr, p.Leader) || !e.needsTransfer(p) {
		return c
	}
	transfer := metadata.TransferTo(c.Leader)
	if transfer == want.confirmed {
		return c
	}
	want.transfer = transfer
	return e.planImmediateChange(t, i, want)
}

// needsTransfer reports whether the leader of p runs, and can take part in a transfer.
func (e *electionRules) needsTransfer(p *metadata.PartitionInfo) bool {
	return e.unfenced(p.Leader) && !p.AwaitsTier
}

// endsWithTransfer reports whether p has a reassignment that removes its running leader.
func (e *electionRules) endsWithTransfer(p *metadata.PartitionInfo) bool {
	return slices.Contains(p.Removing, p.Leader) && e.needsTransfer(p)
}

// expireTransfer ends a transfer without the leader's confirmation. A leader that shuts down or is
// demoted is replaced anyway. An election or the end of a reassignment is postponed.
func (e *electionRules) expireTransfer(t *metadata.Topic, i wire.Partition) *metadata.PartitionChange {
	p := &t.Partitions[i]
	withoutMove := unchanged(p)
	withoutMove.adding, withoutMove.removing = nil, nil
	if e.planImmediateChange(t, i, withoutMove).Leader != p.Leader {
		return e.planImmediateChange(t, i, unchanged(p))
	}
	c := restate(t, i)
	c.Transfer = metadata.LeaderTransfer{}
	return c
}

// restate returns a change that only raises the partition epoch.
func restate(t *metadata.Topic, i wire.Partition) *metadata.PartitionChange {
	p := &t.Partitions[i]
	return &metadata.PartitionChange{
		Topic: t.ID, Partition: i, ISR: p.ISR, Leader: p.Leader, Adding: p.Adding, Removing: p.Removing,
		ELR: p.ELR, LastKnownELR: p.LastKnownELR, Unsynced: p.Unsynced, Transfer: p.Transfer,
	}
}

// TransfersFrom returns the partitions whose leadership a broker is transferring.
func TransfersFrom(m *metadata.Image, leader wire.BrokerID) (list []wire.TopicIDPartition) {
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Transfer.IsPending && p.Leader == leader {
				list = append(list, wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)})
			}
		}
		return true
	})
	return list
}

// SkipTransfers extends the plan of a shutdown or demotion, so that it does not wait for the leader.
// It is for a broker that has failed or hangs, and may never confirm a transfer.
func SkipTransfers(m *metadata.Image, leader wire.BrokerID, plan []metadata.Record) []metadata.Record {
	e := newElectionRules(m.With(plan...))
	for _, id := range TransfersFrom(e.m, leader) {
		plan = append(plan, e.expireTransfer(e.m.TopicByID(id.Topic), id.Partition))
	}
	return plan
}

// stallMs is the delay from which a disk counts as hung rather than slow.
const stallMs = 3000

// IsStall reports whether the broker's disk is so slow that a demotion must not wait for it.
func (s Slowness) IsStall() bool { return s.Cause == SlowDisk && s.DelayMs >= stallMs }

// SettleElections updates the results of [ElectPreferred] from m, which includes that plan. It refuses
// the elections whose transfers have ended with another leader, and reports whether all have ended.
func SettleElections(m *metadata.Image, results []ElectionResult) (haveEnded bool) {
	haveEnded = true
	for i := range results {
		r := &results[i]
		t := m.Topic(r.Topic)
		if r.Refusal != nil || t == nil || int(r.Partition) >= len(t.Partitions) {
			continue
		}
		switch p := &t.Partitions[r.Partition]; {
		case p.Leader == p.Replicas[0]:
		case p.Transfer == metadata.TransferTo(p.Replicas[0]):
			haveEnded = false
		default:
			r.Refusal = refuse(wire.ErrPreferredLeaderNotAvailable, "The preferred leader was not available. It has not caught up with the present leader: try again later.")
		}
	}
	return haveEnded
}
