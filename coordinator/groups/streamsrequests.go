package groups

import (
	"fmt"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// StreamsHeartbeat handles a StreamsGroupHeartbeat request. The caller creates the internal topics that the
// response names as missing.
func (c *Coordinator) StreamsHeartbeat(caller Caller, m *message.StreamsGroupHeartbeatRequest, reply func(*streams.Response)) {
	client := streams.Client{
		Client:  consumer.Client{ID: caller.ClientID, Host: caller.ClientHost, Connection: caller.Connection, Memory: caller.Memory},
		Version: caller.Version, TopologyMemory: caller.TopologyMemory, Reserve: caller.Reserve,
	}
	releaseUnused := func() {
		release(&client.Memory)
		release(&client.TopologyMemory)
	}
	refuseWith := func(r *consumer.Refusal) {
		releaseUnused()
		reply(streams.Refused(r.Code, r.Message))
	}
	refuse := func(code wire.ErrorCode) { refuseWith(&consumer.Refusal{Code: code}) }
	if refusal := streams.Validate(m); refusal != nil {
		refuseWith(refusal)
		return
	}
	var serve func(s *groupShard)
	serve = func(s *groupShard) {
		// If the deletion of a group with this id fails, a new group would be merged with its records.
		if _, exists := s.groups[m.GroupID].(batchedGroup); !exists && m.MemberEpoch == 0 && s.IsWriting(m.GroupID) {
			s.whenWritten(m.GroupID, serve, refuse)
			return
		}
		if !admitsHeartbeat(s, &caller, m.GroupID, m.MemberEpoch, m) {
			refuse(errNoMemory)
			return
		}
		step := s.streamsStep(m.GroupID)
		g, refusal := s.groupForStreamsHeartbeat(m)
		var a *streams.Response
		if refusal == nil {
			if caller.MayOnlyRejoin {
				g.DropGrownOffsets(m)
			}
			a, refusal = g.Heartbeat(step, &client, m)
		}
		releaseUnused()
		if refusal != nil {
			if refusal.Code == wire.ErrCoordinatorLoadInProgress && m.MemberEpoch == 0 && step.Now >= g.nextWaitLog {
				g.nextWaitLog = step.Now + step.SessionTimeout // the Java client does not log the reason
				c.opts.Log.Info("a member must wait before it joins", "group", m.GroupID, "member", m.MemberID, "reason", refusal.Message)
			}
			s.confirmMember(refusal.Code, func() { refuseWith(refusal) }, refuse)
			return
		}
		if old := s.groups[m.GroupID]; old != group(g) {
			if s.add(g); old != nil {
				g.replaced = old.tombstones()
				old.stop(s, wire.ErrRebalanceInProgress)
			}
		}
		if a.LacksEnds {
			s.lookUpChangelogEnds(g)
		}
		s.afterChanges(g, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				refuse(code)
				return
			}
			if m.MemberEpoch >= 0 {
				s.setStreamsIntervals(a, g, step, &caller)
			}
			s.confirmMember(wire.ErrNone, func() { reply(a) }, refuse)
		})
	}
	c.runOnShard(m.GroupID, serve, refuse)
}

// groupForStreamsHeartbeat returns the streams group that a heartbeat is for. For a join that may be a new
// one, which the caller adds to the shard if the join succeeds. It may replace an empty classic group.
func (s *groupShard) groupForStreamsHeartbeat(m *message.StreamsGroupHeartbeatRequest) (*streamsGroup, *consumer.Refusal) {
	old := s.groups[m.GroupID]
	_, isClassic := old.(classicGroup)
	text := "Group %s is not a streams group."
	switch g, isStreams := old.(*streamsGroup); {
	case isStreams:
		return g, nil
	case m.MemberEpoch == 0 && (old == nil || isClassic && old.isEmpty()):
		return s.newStreamsGroup(streams.New(m.GroupID)), nil
	case m.MemberEpoch == 0 && isClassic:
		text += " It becomes one when its classic members have left. Stop them, and wait for their sessions to end, or remove them with 'kraftgo group kick'."
	case old != nil:
	case m.MemberEpoch < 0:
		text = "Group %s not found."
	default:
		text = "Streams group %s not found."
	}
	return nil, &consumer.Refusal{Code: wire.ErrGroupIDNotFound, Message: fmt.Sprintf(text, m.GroupID)}
}

// descriptionNotStored is the status of the description of a topology (KIP-1331) that the broker does not have.
const descriptionNotStored = 1

// DescribeStreams handles a StreamsGroupDescribe request. Like Describe, it has each group once.
func (c *Coordinator) DescribeStreams(_ Caller, m *message.StreamsGroupDescribeRequest, reply func(*message.StreamsGroupDescribeResponse)) {
	names := once(m.GroupIDs)
	a := &message.StreamsGroupDescribeResponse{Groups: make([]message.StreamsGroupDescribeResponseGroup, len(names))}
	done := shard.CallAfter(len(names), func() { reply(a) })
	for i, id := range names {
		out := &a.Groups[i]
		*out = message.StreamsGroupDescribeResponseGroup{GroupID: id, AuthorizedOperations: OperationsNotRequested}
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
			case *streamsGroup:
				*out = g.Describe(c.opts.Topics())
				if out.AuthorizedOperations = OperationsNotRequested; m.IncludeAuthorizedOperations {
					out.AuthorizedOperations = GroupOperations
				}
				if m.IncludeTopologyDescription {
					out.TopologyDescriptionStatus = descriptionNotStored
				}
			case nil:
				out.ErrorCode, out.ErrorMessage = wire.ErrGroupIDNotFound, new("Group "+id+" not found.")
			default:
				out.ErrorCode, out.ErrorMessage = wire.ErrGroupIDNotFound, new("Group "+id+" is not a streams group.")
			}
			done()
		}, refuse)
	}
}
