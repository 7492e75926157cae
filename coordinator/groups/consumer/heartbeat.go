package consumer

import (
	"maps"
	"reflect"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Client is who has sent a request.
type Client struct {
	ID, Host string
	// Connection is higher for a connection that was opened later.
	Connection uint64
	// IsToldOnce says that the client gets an assignment only once on each connection, unless it sends all fields.
	IsToldOnce bool
	// Memory is reserved for the member. The group sets it to nil if it keeps it. It may be nil.
	Memory classic.Memory
}

// giveMemoryTo gives a member the memory for a heartbeat. That covers only the fields of this
// heartbeat, so memory for names or an expression that the member keeps stays reserved.
func (c *Client) giveMemoryTo(m *member, q *message.ConsumerGroupHeartbeatRequest) {
	hasNames, hasRegex := q.SubscribedTopicNames != nil, q.SubscribedTopicRegex != nil
	switch {
	case c.Memory == nil:
		return
	case !hasNames && m.memory != nil:
		if !hasRegex {
			return
		}
		replaceMemory(&m.regexMemory, c.Memory)
	case !hasRegex && m.regex() != "" && m.regexMemory == nil:
		m.memory, m.regexMemory = c.Memory, m.memory
	default:
		if replaceMemory(&m.memory, c.Memory); hasRegex {
			replaceMemory(&m.regexMemory, nil)
		}
	}
	c.Memory = nil
}

// Heartbeat handles a ConsumerGroupHeartbeat request that has passed [Validate], and has a member
// id. The response lacks the heartbeat interval. The result isWaiting says that the member will
// probably get other partitions soon.
func (g *Group) Heartbeat(s *Step, c *Client, q *message.ConsumerGroupHeartbeatRequest) (a *message.ConsumerGroupHeartbeatResponse, isWaiting bool, _ *Refusal) {
	if q.MemberEpoch < 0 {
		a, refusal := g.leave(c, q)
		return a, false, refusal
	}
	m, refusal := g.memberFor(s, c, q)
	if refusal != nil {
		return nil, false, refusal
	}
	c.giveMemoryTo(m, q)
	before := m.assigned
	hasNewTopics := g.describe(m, updated(m.description, c, q))
	g.updateTarget(s)
	owned := ownedIn(q)
	// A member that has missed the response with its epoch first gets that again. After a further step,
	// it would be two epochs behind if this response were lost too, and would have to join again.
	hasMissedEpoch := q.MemberEpoch != 0 && q.MemberEpoch < m.epoch
	if !hasMissedEpoch {
		g.reconcile(s, m, owned, hasNewTopics)
	}
	g.renewSession(s, m)
	if m.state == unrevoked {
		g.startDeadline(s, m)
	}
	a = &message.ConsumerGroupHeartbeatResponse{MemberID: new(m.id), MemberEpoch: m.epoch}
	// Any response may be lost, and not every client sends all fields afterwards. So the assignment is
	// in each response until the member has reported it.
	if !maps.EqualFunc(before, m.assigned, func(_, _ int32) bool { return true }) {
		m.hasReported, m.wasTold = false, false
	} else if owned != nil {
		m.hasReported = m.assigned.isExactly(owned)
	}
	isFull := q.RebalanceTimeoutMs != -1 && (q.SubscribedTopicNames != nil || q.SubscribedTopicRegex != nil) && q.TopicPartitions != nil
	if q.MemberEpoch == 0 || isFull || !m.hasReported && !m.wasTold {
		m.wasTold = c.IsToldOnce
		a.Assignment = &message.ConsumerGroupHeartbeatResponseAssignment{TopicPartitions: []message.ConsumerGroupHeartbeatResponseTopicPartitions{}}
		for topic, numbers := range byTopic(m.assigned.sorted()) {
			a.Assignment.TopicPartitions = append(a.Assignment.TopicPartitions, message.ConsumerGroupHeartbeatResponseTopicPartitions{TopicID: topic, Partitions: numbers})
		}
	}
	return a, hasMissedEpoch && !g.isReconciled(m) || m.state != stable || g.targetEpoch < g.epoch || m.regex() != "" && g.resolved[m.regex()] == nil, nil
}

// ownedIn returns the partitions that a member reports as its own; nil: it does not say.
func ownedIn(q *message.ConsumerGroupHeartbeatRequest) []partition {
	if q.TopicPartitions == nil {
		return nil
	}
	owned := []partition{}
	for _, t := range q.TopicPartitions {
		for _, p := range t.Partitions {
			owned = append(owned, partition{Topic: t.TopicID, Partition: p})
		}
	}
	return owned
}

// memberFor returns the member that has sent a heartbeat. For a join, it adds the member.
func (g *Group) memberFor(s *Step, c *Client, q *message.ConsumerGroupHeartbeatRequest) (m *member, refusal *Refusal) {
	if refusal := g.checkRoom(s, q.MemberID, q.InstanceID); refusal != nil {
		return nil, refusal
	}
	if q.MemberEpoch > 0 {
		if m, refusal = g.findMember(q.MemberID, q.InstanceID); refusal == nil {
			refusal = m.checkEpoch(q)
		}
	} else if m = g.members[q.MemberID]; q.InstanceID != nil && g.static[*q.InstanceID] != nil {
		switch holder := g.static[*q.InstanceID]; {
		case holder == m:
		case m != nil || holder.epoch != StaticLeaveEpoch && !holder.isClassic():
			refusal = refuse(wire.ErrUnreleasedInstanceID, "Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", q.MemberID, *q.InstanceID, holder.id)
		default:
			m = holder
			g.rename(m, q.MemberID)
		}
	}
	if refusal != nil {
		return nil, refusal
	}
	if m == nil {
		m = g.addNew(q.MemberID)
	}
	return m, m.checkConnection(c.Connection)
}

func (g *Group) addNew(id string) *member {
	m := newMember(id)
	g.add(m)
	g.changed.mark(memberRecord, id)
	g.changed.mark(assignmentRecord, id)
	return m
}

// checkRoom refuses a new member of a full group. A static member may replace its predecessor.
func (g *Group) checkRoom(s *Step, id string, instance *string) *Refusal {
	if len(g.members) >= s.MaxSize && g.members[id] == nil && (instance == nil || g.static[*instance] == nil) {
		return refuse(wire.ErrGroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", s.MaxSize)
	}
	return nil
}

// findMember returns the member with an id. If instance is set, it must be that of the member.
func (g *Group) findMember(id string, instance *string) (*member, *Refusal) {
	if instance == nil {
		if m := g.members[id]; m != nil {
			return m, nil
		}
		return nil, refuse(wire.ErrUnknownMemberID, "Member %s is not a member of group %s.", id, g.id)
	}
	switch m := g.static[*instance]; {
	case m == nil:
		return nil, refuse(wire.ErrUnknownMemberID, "Instance id %s is unknown.", *instance)
	case m.id != id:
		return nil, refuse(wire.ErrFencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", id, *instance, m.id)
	default:
		return m, nil
	}
}

// checkEpoch refuses a heartbeat of another epoch. The previous one is accepted from a member that
// reports nothing beyond its assignment: the response with its epoch was lost. It need not report
// anything, since its epoch has risen only after it had given up all other partitions.
func (m *member) checkEpoch(q *message.ConsumerGroupHeartbeatRequest) *Refusal {
	const text = "The consumer group member has a %s member epoch (%d) than the one known by the group coordinator (%d). The member must abandon all its partitions and rejoin."
	isForeign := func(p partition) bool { _, ok := m.assigned[p]; return !ok }
	switch {
	case q.MemberEpoch > m.epoch:
		return refuse(wire.ErrFencedMemberEpoch, text, "greater", q.MemberEpoch, m.epoch)
	case q.MemberEpoch < m.epoch && (q.MemberEpoch != m.previousEpoch || slices.ContainsFunc(ownedIn(q), isForeign)):
		return refuse(wire.ErrFencedMemberEpoch, text, "smaller", q.MemberEpoch, m.epoch)
	}
	return nil
}

// checkConnection refuses a heartbeat that may be late: the member has since sent one on a newer
// connection. What it says of the member's partitions may be outdated, and they would get a second
// owner. An abandoned connection has only one heartbeat, so a second one on it is accepted.
func (m *member) checkConnection(connection uint64) *Refusal {
	if connection < m.connection && connection != m.doubted {
		m.doubted = connection
		return refuse(wire.ErrCoordinatorLoadInProgress, "Member %s has sent a heartbeat on a newer connection. Send this one again.", m.id)
	}
	m.wasTold = m.wasTold && connection == m.connection
	m.connection, m.doubted = connection, 0
	return nil
}

// updated returns a description with the fields that a heartbeat has. The others are unchanged.
func updated(d record.ConsumerGroupMemberMetadataValue, c *Client, q *message.ConsumerGroupHeartbeatRequest) record.ConsumerGroupMemberMetadataValue {
	set := func(field **string, value *string) {
		if value != nil {
			*field = value
		}
	}
	set(&d.InstanceID, q.InstanceID)
	set(&d.RackID, q.RackID)
	set(&d.ServerAssignor, q.ServerAssignor)
	set(&d.SubscribedTopicRegex, q.SubscribedTopicRegex)
	if q.RebalanceTimeoutMs != -1 {
		d.RebalanceTimeoutMs = q.RebalanceTimeoutMs
	}
	if q.SubscribedTopicNames != nil {
		d.SubscribedTopicNames = sortedOnce(q.SubscribedTopicNames)
	}
	d.ClientID, d.ClientHost, d.ClassicMemberMetadata = c.ID, c.Host, nil
	return d
}

func sortedOnce(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// describe replaces the description of a member. It reports whether the subscription has changed,
// and raises the group's epoch if the target depends on the change.
func (g *Group) describe(m *member, d record.ConsumerGroupMemberMetadataValue) (hasNewTopics bool) {
	old := &m.description
	hasNewNames, oldRegex, regex := !slices.Equal(old.SubscribedTopicNames, d.SubscribedTopicNames), m.regex(), textOf(d.SubscribedTopicRegex)
	hasNewAssignor := textOf(old.ServerAssignor) != textOf(d.ServerAssignor)
	if !hasNewNames && !hasNewAssignor && regex == oldRegex && textOf(old.InstanceID) == textOf(d.InstanceID) && textOf(old.RackID) == textOf(d.RackID) &&
		old.ClientID == d.ClientID && old.ClientHost == d.ClientHost && old.RebalanceTimeoutMs == d.RebalanceTimeoutMs &&
		(old.ClassicMemberMetadata == d.ClassicMemberMetadata || reflect.DeepEqual(old.ClassicMemberMetadata, d.ClassicMemberMetadata)) {
		return false
	}
	assignorBefore := g.preferredAssignor()
	g.index(m, -1)
	m.description = d
	g.index(m, 1)
	g.changed.mark(memberRecord, m.id)
	g.forgetUnusedRegex(oldRegex)
	// An expression that is not resolved yet raises the epoch when it is.
	if hasNewNames || regex != oldRegex && (regex == "" || g.resolved[regex] != nil) || hasNewAssignor && m.epoch != 0 && g.preferredAssignor() != assignorBefore {
		g.raiseEpoch()
	}
	return hasNewNames || regex != oldRegex
}

// leave handles a heartbeat with LeaveEpoch or StaticLeaveEpoch.
func (g *Group) leave(c *Client, q *message.ConsumerGroupHeartbeatRequest) (*message.ConsumerGroupHeartbeatResponse, *Refusal) {
	m, refusal := g.findMember(q.MemberID, q.InstanceID)
	if refusal == nil {
		refusal = m.checkConnection(c.Connection) // it may have joined again since
	}
	if refusal != nil {
		return nil, refusal
	}
	if q.MemberEpoch == LeaveEpoch {
		g.remove(m)
	} else {
		// It keeps its assignment until its session ends. Its successor begins with epoch 0.
		kept := make(holdings, len(m.assigned))
		for p := range m.assigned {
			kept[p] = 0
		}
		g.hold(m, kept, nil)
		m.epoch, m.deadline = StaticLeaveEpoch, never
		g.changed.mark(assignmentRecord, m.id)
	}
	return &message.ConsumerGroupHeartbeatResponse{MemberID: &q.MemberID, MemberEpoch: q.MemberEpoch}, nil
}
