package sharegroup

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func refuse(code wire.ErrorCode, format string, args ...any) *consumer.Refusal {
	return &consumer.Refusal{Code: code, Message: fmt.Sprintf(format, args...)}
}

// IsValidMemberID reports whether a text can be the id of a member.
func IsValidMemberID(id string) bool { return id != "" && len(id) <= 36 }

// SubscriptionBytes returns about how many bytes of a heartbeat a member keeps.
func SubscriptionBytes(q *message.ShareGroupHeartbeatRequest) int {
	return consumer.SubscriptionBytes(&message.ConsumerGroupHeartbeatRequest{MemberID: q.MemberID, RackID: q.RackID, SubscribedTopicNames: q.SubscribedTopicNames})
}

// Validate makes the checks of a heartbeat that do not depend on the group.
func Validate(q *message.ShareGroupHeartbeatRequest) *consumer.Refusal {
	isLong := func(s string) bool { return len(s) > math.MaxInt16 } // a record cannot hold a longer one
	switch n := SubscriptionBytes(q); {
	case !IsValidMemberID(q.MemberID):
		return &consumer.Refusal{Code: wire.ErrInvalidRequest}
	case strings.TrimSpace(q.GroupID) == "":
		return refuse(wire.ErrInvalidRequest, "GroupId can't be empty.")
	case q.RackID != nil && strings.TrimSpace(*q.RackID) == "":
		return refuse(wire.ErrInvalidRequest, "RackId can't be empty.")
	case q.MemberEpoch == 0 && len(q.SubscribedTopicNames) == 0:
		return refuse(wire.ErrInvalidRequest, "SubscribedTopicNames must be set in first request.")
	case q.MemberEpoch < consumer.LeaveEpoch:
		return refuse(wire.ErrInvalidRequest, "MemberEpoch is invalid.")
	case q.RackID != nil && isLong(*q.RackID) || slices.ContainsFunc(q.SubscribedTopicNames, isLong):
		return refuse(wire.ErrInvalidRequest, "A rack or a topic's name may have %d bytes.", math.MaxInt16)
	case n > consumer.MaxSubscriptionBytes:
		return refuse(wire.ErrInvalidRequest, "The subscription has %d bytes, and may have %d. Subscribe to fewer topics.", n, consumer.MaxSubscriptionBytes)
	}
	return nil
}

func (g *Group) unknownMember(id string) *consumer.Refusal {
	return refuse(wire.ErrUnknownMemberID, "Member %s is not a member of group %s.", id, g.id)
}

// Heartbeat applies a heartbeat that has passed [Validate]. [Group.Respond] follows when all partitions
// of the group's topics have a start offset.
func (g *Group) Heartbeat(s *Step, c *consumer.Client, q *message.ShareGroupHeartbeatRequest) *consumer.Refusal {
	const fenced = "The share group member has a %s member epoch (%d) than the one known by the group coordinator (%d)%s. The member must abandon all its partitions and rejoin."
	m := g.members[q.MemberID]
	switch {
	case m == nil && q.MemberEpoch >= 0 && len(g.members) >= s.MaxSize:
		return refuse(wire.ErrGroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", s.MaxSize)
	case m == nil && q.MemberEpoch != 0:
		return g.unknownMember(q.MemberID)
	case m == nil:
		m = &member{}
		g.members[q.MemberID] = m
	case q.MemberEpoch == consumer.LeaveEpoch:
		g.remove(q.MemberID)
		return nil
	case q.MemberEpoch > m.Epoch:
		return refuse(wire.ErrFencedMemberEpoch, fenced, "greater", q.MemberEpoch, m.Epoch, "")
	case q.MemberEpoch != 0 && q.MemberEpoch != m.Epoch && q.MemberEpoch != m.PreviousEpoch:
		return refuse(wire.ErrFencedMemberEpoch, fenced, "smaller", q.MemberEpoch, m.Epoch, fmt.Sprintf(", and it does not match the previous member epoch (%d)", m.PreviousEpoch))
	}
	if q.RackID != nil && (m.RackID == nil || *m.RackID != *q.RackID) {
		m.RackID, g.changedMembers[q.MemberID] = q.RackID, true
	}
	if m.ClientID != c.ID || m.ClientHost != c.Host {
		m.ClientID, m.ClientHost, g.changedMembers[q.MemberID] = c.ID, c.Host, true
	}
	if q.SubscribedTopicNames != nil {
		m.setMemory(c.Memory)
		c.Memory = nil
		if names := slices.Compact(slices.Sorted(slices.Values(q.SubscribedTopicNames))); !slices.Equal(names, m.SubscribedTopicNames) {
			g.subscribe(m, names)
			g.changedMembers[q.MemberID] = true
			g.RaiseEpoch()
		}
	}
	g.renewSession(s, m)
	return nil
}

// Respond returns the response to a heartbeat of a member that stays, without the interval.
func (g *Group) Respond(s *Step, q *message.ShareGroupHeartbeatRequest) (*message.ShareGroupHeartbeatResponse, *consumer.Refusal) {
	m := g.members[q.MemberID]
	if m == nil {
		return nil, g.unknownMember(q.MemberID)
	}
	g.updateTargets(s)
	// A member with an older epoch has missed a response, and perhaps its assignment.
	sendsAssignment := q.SubscribedTopicNames != nil || q.MemberEpoch != m.Epoch
	// It gets no newer epoch yet: if this response were lost too, it would be fenced.
	if m.Epoch != g.AssignmentEpoch && (q.MemberEpoch == 0 || q.MemberEpoch == m.Epoch) {
		sendsAssignment = sendsAssignment || !isSame(m.Assigned, m.target)
		m.Epoch, m.PreviousEpoch, m.Assigned, g.changedMembers[q.MemberID] = g.AssignmentEpoch, m.Epoch, m.target, true
	}
	a := &message.ShareGroupHeartbeatResponse{MemberID: &q.MemberID, MemberEpoch: m.Epoch}
	if sendsAssignment {
		a.Assignment = &message.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range m.Assigned {
			a.Assignment.TopicPartitions = append(a.Assignment.TopicPartitions, message.ShareGroupHeartbeatResponseTopicPartitions(t))
		}
	}
	return a, nil
}
