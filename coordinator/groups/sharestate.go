package groups

import (
	"math/rand/v2"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// ShareState is the state of a share group in a partition. The schema of the record describes it.
type ShareState struct {
	Partition wire.TopicIDPartition
	record.SharePartitionValue
}

// ShareStart is where a share group begins in a partition.
type ShareStart struct {
	Offset   wire.Offset      // -1: the leader looks it up later
	LogEpoch wire.LeaderEpoch // of the record before it
	At       int64            // StartAt of the record
}

func (a ShareStart) state(topicPartitions int) record.SharePartitionValue {
	return record.SharePartitionValue{End: a.Offset, LogEpoch: a.LogEpoch, StartAt: a.At, TopicPartitions: int32(topicPartitions)}
}

// onShareGroup calls change on the shard of an existing share group, writes the partitions that it returns,
// and calls reply when these and all earlier changes are committed.
func (c *Coordinator) onShareGroup(id string, mayBeNew bool, change func(*groupShard, *shareGroup) ([]wire.TopicIDPartition, *consumer.Refusal), reply func(consumer.Refusal)) {
	answer := func(code wire.ErrorCode) { reply(consumer.Refusal{Code: code}) }
	c.runOnShard(id, func(s *groupShard) {
		g, refusal := s.findShareGroup(id, mayBeNew)
		var changed []wire.TopicIDPartition
		if refusal == nil {
			changed, refusal = change(s, g)
		}
		if refusal != nil {
			s.confirm(refusal.Code, func() { reply(*refusal) }, answer)
			return
		}
		s.put(g)
		s.writeShares(g, changed, func(code wire.ErrorCode) {
			if len(changed) > 0 {
				answer(code)
			} else {
				s.confirm(code, func() { answer(code) }, answer)
			}
		})
	}, answer)
}

// StoreShares serves the leader of partitions. It calls reply with a code for each state, when that is
// committed.
//
// A state without a token opens the partition: it gets a new token, which fences all earlier ones, and is
// replaced by the stored state. Any other state is stored, unless its sequence is already.
//
// The codes are GROUP_ID_NOT_FOUND if the group has no state in the partition, and FENCED_LEADER_EPOCH or
// FENCED_STATE_EPOCH if another leader or a reset has come since. After any other error the states may be
// stored or not, and the call can be repeated.
func (c *Coordinator) StoreShares(id string, states []ShareState, reply func([]wire.ErrorCode)) {
	codes := make([]wire.ErrorCode, len(states))
	c.onShareGroup(id, false, func(s *groupShard, g *shareGroup) (changed []wire.TopicIDPartition, _ *consumer.Refusal) {
		for i := range states {
			q := &states[i]
			switch p := g.partitions[q.Partition]; {
			case s.HasSkippedDamage() && s.IsDamaged(g.keyOf(q.Partition)):
				codes[i] = wire.ErrCoordinatorNotAvailable
			case p == nil:
				codes[i] = wire.ErrGroupIDNotFound
			case q.LeaderEpoch < p.LeaderEpoch:
				codes[i] = wire.ErrFencedLeaderEpoch
			case q.Token == 0:
				if p.Opener != q.Opener { // else a late copy of the call would fence its own sender
					p.Token, p.Opener, p.LeaderEpoch, p.Sequence = rand.Int64()|1, q.Opener, q.LeaderEpoch, 0
					changed = append(changed, q.Partition)
				}
				q.SharePartitionValue = p.SharePartitionValue
			case q.Token != p.Token:
				codes[i] = wire.ErrFencedStateEpoch
			case q.Sequence > p.Sequence:
				q.Opener, q.TopicPartitions = p.Opener, p.TopicPartitions
				g.set(s, q.Partition, q.SharePartitionValue)
				changed = append(changed, q.Partition)
			}
		}
		return changed, nil
	}, func(r consumer.Refusal) {
		for i := 0; i < len(codes) && r.Code != wire.ErrNone; i++ {
			codes[i] = r.Code
		}
		reply(codes)
	})
}

func (g *shareGroup) states() []ShareState {
	states := make([]ShareState, 0, len(g.partitions))
	for id, p := range g.partitions {
		states = append(states, ShareState{id, p.SharePartitionValue})
	}
	slices.SortFunc(states, func(a, b ShareState) int { return assignor.Compare(a.Partition, b.Partition) })
	return states
}

// ShareStates calls reply with the committed states of a share group, sorted.
func (c *Coordinator) ShareStates(id string, reply func([]ShareState, wire.ErrorCode)) {
	var states []ShareState
	c.onShareGroup(id, false, func(_ *groupShard, g *shareGroup) ([]wire.TopicIDPartition, *consumer.Refusal) {
		states = g.states()
		return nil, nil
	}, func(r consumer.Refusal) { reply(states, r.Code) })
}

// SharedBy has the states of one share group.
type SharedBy struct {
	Group  string
	States []ShareState
}

// AllShareStates returns the states of all share groups that this broker coordinates.
func (c *Coordinator) AllShareStates() []SharedBy {
	return collect(c, func(g group, found []SharedBy) []SharedBy {
		if g, ok := g.(*shareGroup); ok {
			found = append(found, SharedBy{g.ID(), g.states()})
		}
		return found
	})
}

var notEmpty = consumer.Refusal{Code: wire.ErrNonEmptyGroup, Message: "The group is not empty."}

// ResetShares replaces states of a share group without members, and creates the group if there is none.
// Only the counts of dead and lost records stay. Partitions of topics that this broker lacks are left out.
func (c *Coordinator) ResetShares(caller Caller, id string, starts map[wire.TopicIDPartition]ShareStart, reply func(consumer.Refusal)) {
	c.onShareGroup(id, true, func(s *groupShard, g *shareGroup) (changed []wire.TopicIDPartition, _ *consumer.Refusal) {
		if !g.isEmpty() {
			return nil, &notEmpty
		}
		if !s.admits(&caller, id) {
			return nil, &consumer.Refusal{Code: errNoMemory}
		}
		for key, start := range starts {
			if g.reset(s, key, start) {
				changed = append(changed, key)
			}
		}
		return changed, nil
	}, reply)
}

// reset replaces the state of a partition in memory. It returns false if this broker does not know the partition.
func (g *shareGroup) reset(s *groupShard, key wire.TopicIDPartition, start ShareStart) bool {
	topics := s.c.opts.Topics()
	t, _ := topics.Topic(topics.Name(key.Topic))
	if int(key.Partition) >= t.Partitions {
		return false
	}
	g.begin(s, key, start.state(t.Partitions))
	return true
}

// begin replaces the state of a partition in memory by that for a start.
func (g *shareGroup) begin(s *groupShard, key wire.TopicIDPartition, v record.SharePartitionValue) {
	if p := g.partitions[key]; p != nil {
		v.Dead, v.Lost, v.LeaderEpoch, v.TopicPartitions = p.Dead, p.Lost, p.LeaderEpoch, p.TopicPartitions
	}
	g.set(s, key, v)
}

// hasStart reports whether a partition has a state whose start is not left to the group's settings.
func (g *shareGroup) hasStart(key wire.TopicIDPartition) bool {
	p := g.partitions[key]
	return p != nil && (p.End >= 0 || p.StartAt != -1)
}

// DeleteShares deletes the states of a share group without members in some topics. It passes to reply
// those of the topics in which there were any.
func (c *Coordinator) DeleteShares(id string, topics map[wire.TopicID]bool, reply func(found map[wire.TopicID]bool, _ consumer.Refusal)) {
	found := map[wire.TopicID]bool{}
	c.onShareGroup(id, false, func(_ *groupShard, g *shareGroup) (changed []wire.TopicIDPartition, _ *consumer.Refusal) {
		if !g.isEmpty() {
			return nil, &notEmpty
		}
		for key := range g.partitions {
			if topics[key.Topic] {
				found[key.Topic], changed = true, append(changed, key)
				delete(g.partitions, key)
			}
		}
		return changed, nil
	}, func(r consumer.Refusal) { reply(found, r) })
}
