package groups

import (
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// ConsumerHeartbeat handles a ConsumerGroupHeartbeat request.
func (c *Coordinator) ConsumerHeartbeat(caller Caller, m *message.ConsumerGroupHeartbeatRequest, reply func(*message.ConsumerGroupHeartbeatResponse)) {
	client := consumer.Client{ID: caller.ClientID, Host: caller.ClientHost, Connection: caller.Connection, Memory: caller.Memory}
	// Java 4.4 can hang for good if an assignment arrives again while the application's thread completes it.
	// It needs no repetition either, since it sends all fields after each failure.
	client.IsToldOnce = caller.Software == javaSoftware
	refuseWith := func(r *consumer.Refusal) {
		release(&client.Memory)
		a := &message.ConsumerGroupHeartbeatResponse{ErrorCode: r.Code}
		if r.Message != "" {
			a.ErrorMessage = &r.Message
		}
		reply(a)
	}
	refuse := func(code wire.ErrorCode) { refuseWith(&consumer.Refusal{Code: code}) }
	if refusal := consumer.Validate(m, caller.Version, c.config().Consumers.Assignors); refusal != nil {
		refuseWith(refusal)
		return
	}
	if m.MemberID == "" && m.MemberEpoch == 0 { // only version 0 leaves the choice to the broker
		var id wire.UUID
		rand.Read(id[:]) // never fails
		m.MemberID = id.String()
	}
	var serve func(s *groupShard)
	serve = func(s *groupShard) {
		if s.downgrading[m.GroupID] { // if that fails, a new consumer group would be merged with the old one
			s.AfterWrites(m.GroupID, func() { s.whenReady(m.GroupID, serve, refuse) }, refuse)
			return
		}
		// A static member may come back with this protocol, which upgrades its group.
		old, isClassic := s.groups[m.GroupID].(classicGroup)
		isReturn := isClassic && old.CoversInstance(m.InstanceID, consumer.SubscriptionBytes(m))
		if !isReturn && !admitsHeartbeat(s, &caller, m.GroupID, m.MemberEpoch, m) {
			refuse(errNoMemory)
			return
		}
		step := s.step(m.GroupID)
		g, refusal := s.groupForHeartbeat(step, m)
		var a *message.ConsumerGroupHeartbeatResponse
		var isWaiting bool
		if refusal == nil {
			a, isWaiting, refusal = g.Heartbeat(step, &client, m)
		}
		release(&client.Memory)
		if refusal != nil {
			s.confirmMember(refusal.Code, func() { refuseWith(refusal) }, refuse)
			return
		}
		if old := s.groups[m.GroupID]; old != group(g) {
			s.replace(old, g)
		}
		s.resolveRegexes(g, caller.MayDescribe)
		s.afterChanges(g, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				refuse(code)
				return
			}
			if m.MemberEpoch >= 0 {
				a.HeartbeatIntervalMs = int32(s.heartbeatInterval(g, step, &caller, isWaiting).Milliseconds())
			}
			s.confirmMember(wire.ErrNone, func() { reply(a) }, refuse)
		})
	}
	c.runOnShard(m.GroupID, serve, refuse)
}

// release releases memory, unless it is nil.
func release(m *classic.Memory) {
	if *m != nil {
		(*m).Release()
		*m = nil
	}
}

// groupForHeartbeat returns the consumer group that a heartbeat is for. For a join that may be a new
// one, which the caller adds to the shard if the join succeeds.
func (s *groupShard) groupForHeartbeat(step *consumer.Step, m *message.ConsumerGroupHeartbeatRequest) (*consumerGroup, *consumer.Refusal) {
	notFound := func(format string) (*consumerGroup, *consumer.Refusal) {
		return nil, &consumer.Refusal{Code: wire.ErrGroupIDNotFound, Message: fmt.Sprintf(format, m.GroupID)}
	}
	switch old := s.groups[m.GroupID].(type) {
	case *consumerGroup:
		return old, nil
	case *shareGroup, *streamsGroup:
		return notFound("Group %s is not a consumer group.")
	case classicGroup:
		switch {
		case m.MemberEpoch != 0:
			return notFound("Group %s is not a consumer group.")
		case old.isEmpty():
		case !s.c.config().Consumers.MayUpgrade:
			return notFound("Cannot upgrade classic group %s to consumer group because online upgrade is disabled.")
		default:
			g, refusal := consumer.Upgrade(step, old.Group)
			return &consumerGroup{Group: g}, refusal
		}
	}
	switch {
	case m.MemberEpoch < 0:
		return notFound("Group %s not found.")
	case m.MemberEpoch > 0:
		return notFound("Consumer group %s not found.")
	}
	return &consumerGroup{Group: consumer.New(m.GroupID)}, nil
}

// replace adds a new consumer group. The parameter old is the classic group with its id, or nil.
func (s *groupShard) replace(old group, g *consumerGroup) {
	s.add(g)
	if old != nil {
		if !old.isEmpty() {
			g.SwapMemory(old.(classicGroup).Group)
			s.c.opts.Log.Info("a classic group uses the consumer protocol now", "group", g.ID(), "members", g.Size())
		}
		g.replaced = old.tombstones()
		old.stop(s, wire.ErrRebalanceInProgress)
	}
}

// joinConsumerGroup handles a JoinGroup request for a consumer group with members.
func (s *groupShard) joinConsumerGroup(g *consumerGroup, j *classic.Join, reply func(*message.JoinGroupResponse)) {
	a, code := message.JoinGroupResponse{MemberID: j.Member}, wire.ErrNone
	switch config := s.c.config(); {
	case j.Session < config.MinSessionTimeout || j.Session > config.MaxSessionTimeout:
		code = wire.ErrInvalidSessionTimeout
	case !config.Consumers.MayUpgrade && !config.Consumers.MayDowngrade:
		code = wire.ErrInconsistentGroupProtocol
	default:
		a, code = g.Join(s.step(g.ID()), j)
	}
	release(&j.Memory)
	answer := func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			a = message.JoinGroupResponse{ErrorCode: code, GenerationID: -1, MemberID: a.MemberID}
		}
		reply(&a)
	}
	if code != wire.ErrNone {
		answer(code)
		return
	}
	s.afterChanges(g, answer)
}

// makeClassic replaces an empty consumer or streams group, none of whose records is being written, by
// a classic one. The offsets stay.
func (s *groupShard) makeClassic(g batchedGroup) classicGroup {
	s.WriteWhole(g.ID(), g.tombstones(), func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			s.lose(g.ID(), g.barrier())
		}
	})
	g.stop(s, wire.ErrCoordinatorNotAvailable)
	return s.addClassic(g.ID())
}

// DescribeConsumers handles a ConsumerGroupDescribe request. Like Describe, it has each group once.
func (c *Coordinator) DescribeConsumers(_ Caller, m *message.ConsumerGroupDescribeRequest, reply func(*message.ConsumerGroupDescribeResponse)) {
	names := once(m.GroupIDs)
	a := &message.ConsumerGroupDescribeResponse{Groups: make([]message.ConsumerGroupDescribeResponseGroup, len(names))}
	done := shard.CallAfter(len(names), func() { reply(a) })
	for i, id := range names {
		out := &a.Groups[i]
		*out = message.ConsumerGroupDescribeResponseGroup{GroupID: id, AuthorizedOperations: OperationsNotRequested}
		refuse := func(code wire.ErrorCode) {
			out.ErrorCode = code
			done()
		}
		if id == "" {
			refuse(wire.ErrInvalidGroupID)
			continue
		}
		c.runOnShard(id, func(s *groupShard) {
			switch g := s.groups[id].(type) {
			case *consumerGroup:
				*out = g.Describe(s.step(id))
				if out.AuthorizedOperations = OperationsNotRequested; m.IncludeAuthorizedOperations {
					out.AuthorizedOperations = GroupOperations
				}
			case nil:
				out.ErrorCode, out.ErrorMessage = wire.ErrGroupIDNotFound, new("Group "+id+" not found.")
			default:
				out.ErrorCode, out.ErrorMessage = wire.ErrGroupIDNotFound, new("Group "+id+" is not a consumer group.")
			}
			done()
		}, refuse)
	}
}

// once returns each name once, in the order of the list.
func once(names []string) []string {
	seen := make(map[string]bool, len(names))
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}
