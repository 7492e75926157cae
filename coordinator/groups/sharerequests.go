package groups

import (
	"cmp"
	"fmt"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/sharegroup"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// findShareGroup returns a share group. If mayBeNew is set and there is no group with the id, it returns
// a new one, which the caller adds to the shard if its request succeeds.
func (s *groupShard) findShareGroup(id string, mayBeNew bool) (*shareGroup, *consumer.Refusal) {
	switch g := s.groups[id].(type) {
	case *shareGroup:
		return g, nil
	case nil:
		if most := int64(s.c.opts.MaxShareStates); mayBeNew && most > 0 && s.c.shareStates.Load() >= most {
			return nil, &consumer.Refusal{Code: wire.ErrGroupMaxSizeReached, Message: fmt.Sprintf("The coordinator has memory for %d partitions of share groups. Delete share groups that are not used.", most)}
		}
		if mayBeNew {
			return newShareGroup(id), nil
		}
		return nil, &consumer.Refusal{Code: wire.ErrGroupIDNotFound, Message: "Group " + id + " not found."}
	}
	return nil, &consumer.Refusal{Code: wire.ErrGroupIDNotFound, Message: "Group " + id + " is not a share group."}
}

// ShareHeartbeat handles a ShareGroupHeartbeat request. The response to a join has the member's
// partitions, and waits until the group's start offsets in them are stored.
func (c *Coordinator) ShareHeartbeat(caller Caller, m *message.ShareGroupHeartbeatRequest, reply func(*message.ShareGroupHeartbeatResponse)) {
	client := consumer.Client{ID: caller.ClientID, Host: caller.ClientHost, Memory: caller.Memory}
	refuseWith := func(r *consumer.Refusal) {
		release(&client.Memory)
		a := &message.ShareGroupHeartbeatResponse{ErrorCode: r.Code}
		if r.Message != "" {
			a.ErrorMessage = &r.Message
		}
		reply(a)
	}
	refuse := func(code wire.ErrorCode) { refuseWith(&consumer.Refusal{Code: code}) }
	if refusal := sharegroup.Validate(m); refusal != nil {
		refuseWith(refusal)
		return
	}
	c.runOnShard(m.GroupID, func(s *groupShard) {
		if !admitsHeartbeat(s, &caller, m.GroupID, m.MemberEpoch, m) {
			refuse(errNoMemory)
			return
		}
		g, refusal := s.findShareGroup(m.GroupID, m.MemberEpoch == 0)
		if s.groups[m.GroupID] == nil && m.MemberEpoch > 0 {
			refusal.Message = "Share group " + m.GroupID + " not found."
		}
		if refusal == nil {
			refusal = g.Heartbeat(s.shareStep(g), &client, m)
		}
		release(&client.Memory)
		if refusal != nil {
			s.confirmMember(refusal.Code, func() { refuseWith(refusal) }, refuse)
			return
		}
		s.add(g)
		answer := func(a *message.ShareGroupHeartbeatResponse) {
			s.writeShares(g, nil, func(code wire.ErrorCode) {
				if code != wire.ErrNone {
					refuse(code)
					return
				}
				s.confirmMember(wire.ErrNone, func() { reply(a) }, refuse)
			})
		}
		if m.MemberEpoch == consumer.LeaveEpoch {
			answer(&message.ShareGroupHeartbeatResponse{MemberID: &m.MemberID, MemberEpoch: m.MemberEpoch})
			return
		}
		s.whenStarted(g, func(step *sharegroup.Step) {
			a, refusal := g.Respond(step, m)
			if refusal != nil {
				refuseWith(refusal)
				return
			}
			a.HeartbeatIntervalMs = int32(s.shareHeartbeatInterval(g, &step.Step, &caller).Milliseconds())
			answer(a)
		}, refuse)
	}, refuse)
}

// whenStarted calls f when a group has a state in each partition of the step's topics that it subscribes
// to. The states may not be committed yet.
func (s *groupShard) whenStarted(g *shareGroup, f func(*sharegroup.Step), refuse func(wire.ErrorCode)) {
	if g.afterStarts == nil {
		step := s.shareStep(g)
		if !g.NoteTopics(step) || !s.startPartitions(g, step) {
			f(step)
			return
		}
	}
	g.afterStarts = append(g.afterStarts, func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			refuse(code)
			return
		}
		s.whenStarted(g, f, refuse)
	})
}

// startPartitions gives a group a start in the partitions that lack one. It reports whether it waits for
// leaders, and calls afterStarts later.
//
// A partition begins at its first offset if it is newer than the group's subscription, since none of its
// records was there before the group. Otherwise the group's settings decide.
func (s *groupShard) startPartitions(g *shareGroup, step *sharegroup.Step) (waits bool) {
	hadPartitions := map[wire.TopicID]int32{}
	for id, p := range g.partitions {
		hadPartitions[id.Topic] = min(p.TopicPartitions, cmp.Or(hadPartitions[id.Topic], p.TopicPartitions))
	}
	var added, unknown []wire.TopicIDPartition
	awaited, counts := map[string]wire.TopicID{}, map[wire.TopicID]int{}
	for _, name := range g.Topics() {
		t, _ := step.Topics.Topic(name)
		before, wasAwaited := g.awaited[name]
		awaited[name], counts[t.ID] = t.ID, t.Partitions
		for p := range wire.Partition(t.Partitions) {
			id := wire.TopicIDPartition{Topic: t.ID, Partition: p}
			switch had, hasState := hadPartitions[t.ID]; {
			case g.hasStart(id), s.IsDamaged(g.keyOf(id)): // a new start could leave records out
			case g.partitions[id] == nil && (wasAwaited && before != t.ID || hasState && int32(p) >= had):
				g.set(s, id, ShareStart{LogEpoch: wire.NoLeaderEpoch}.state(t.Partitions))
				added = append(added, id)
			default:
				unknown = append(unknown, id)
			}
		}
	}
	g.awaited = awaited
	if len(added) > 0 && len(unknown) == 0 {
		g.RaiseEpoch()
	}
	s.writeShares(g, added, func(wire.ErrorCode) {})
	if len(unknown) == 0 {
		return false
	}
	s.c.running.Go(func() {
		starts := s.c.opts.ShareLeaders.Starts(s.c.closing, g.ID(), unknown)
		s.Post(func() {
			if s.groups[g.ID()] != group(g) {
				return
			}
			var started []wire.TopicIDPartition
			for i, id := range unknown {
				if !g.hasStart(id) { // the members may have left, and a reset may have come
					g.begin(s, id, starts[i].state(counts[id.Topic]))
					started = append(started, id)
				}
			}
			g.RaiseEpoch()
			s.writeShares(g, started, func(wire.ErrorCode) {})
			waiting := g.afterStarts
			g.afterStarts = nil
			for _, f := range waiting {
				f(wire.ErrNone)
			}
		})
	})
	return true
}

// DescribeShares handles a ShareGroupDescribe request. Like Describe, it has each group once.
func (c *Coordinator) DescribeShares(_ Caller, m *message.ShareGroupDescribeRequest, reply func(*message.ShareGroupDescribeResponse)) {
	names := once(m.GroupIDs)
	a := &message.ShareGroupDescribeResponse{Groups: make([]message.ShareGroupDescribeResponseGroup, len(names))}
	done := shard.CallAfter(len(names), func() { reply(a) })
	for i, id := range names {
		out := &a.Groups[i]
		*out = message.ShareGroupDescribeResponseGroup{GroupID: id, AuthorizedOperations: OperationsNotRequested}
		refuse := func(code wire.ErrorCode) {
			out.ErrorCode = code
			done()
		}
		if id == "" {
			refuse(wire.ErrInvalidGroupID)
			continue
		}
		c.runOnShard(id, func(s *groupShard) {
			g, refusal := s.findShareGroup(id, false)
			if refusal != nil {
				out.ErrorMessage = &refusal.Message
				refuse(refusal.Code)
				return
			}
			*out = g.Describe(c.opts.Topics())
			if out.AuthorizedOperations = OperationsNotRequested; m.IncludeAuthorizedOperations {
				out.AuthorizedOperations = GroupOperations
			}
			done()
		}, refuse)
	}
}
