package streams

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// join returns the member for a heartbeat with epoch 0, which may be new.
func (g *Group) join(s *Step, c *Client, q *message.StreamsGroupHeartbeatRequest) (*member, *consumer.Refusal) {
	m, holder := g.members[q.MemberID], g.static[textOf(q.InstanceID)]
	if m == nil && holder == nil && len(g.members) >= s.MaxSize {
		return nil, refuse(wire.ErrGroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", s.MaxSize)
	}
	if holder != nil && holder != m && (m != nil || !holder.isAway()) {
		if m == nil && holder.isSilent(s) { // a client ends after the other error
			return nil, refuse(wire.ErrCoordinatorLoadInProgress, "Instance id %s is free when the session of member %s has ended.", *q.InstanceID, holder.id)
		}
		return nil, refuse(wire.ErrUnreleasedInstanceID, "Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", q.MemberID, *q.InstanceID, holder.id)
	}
	if m != nil {
		if refusal := m.checkConnection(c.Connection); refusal != nil {
			return nil, refusal
		}
	}
	if refusal := g.takeTopology(s, c, topologyOf(q.Topology)); refusal != nil {
		return nil, refusal
	}
	if len(g.members) == 0 {
		g.targetAt = 0 // the assignment interval does not count from the empty target
		if g.delayedUntil = s.Now; !s.DelaysOnlyState || g.topology.hasState() {
			g.delayedUntil += s.InitialDelay
		}
	}
	// A new topology has removed the members that were away.
	if m = cmp.Or(g.members[q.MemberID], g.static[textOf(q.InstanceID)]); m == nil {
		m = newMember(q.MemberID)
		g.add(m)
		g.changed.markMember(m.id)
	} else if m.id != q.MemberID {
		g.rename(m, q.MemberID)
	}
	m.connection = c.Connection
	return m, nil
}

// takeTopology makes the topology of a join that of the group, if no member runs another one.
func (g *Group) takeTopology(s *Step, c *Client, t *topology) *consumer.Refusal {
	switch {
	case g.topology != nil && g.topology.equal(t):
	case g.allMembers((*member).isAway):
		for _, m := range g.sortedMembers() {
			g.remove(m)
		}
		g.topology, g.layout = t, nil
		replaceMemory(&g.topologyMemory, c.TopologyMemory)
		c.TopologyMemory = nil
		g.changed.mark(topologyRecord, "")
	case t.Epoch < g.topology.Epoch: // its responses say that it is stale
	case g.allMembers(func(m *member) bool { return m.isAway() || m.isSilent(s) }):
		return refuse(wire.ErrCoordinatorLoadInProgress, "The group takes another topology when the sessions of its %d members have ended.", len(g.members))
	default:
		return refuse(wire.ErrInvalidRequest, "The group's members run another topology. Stop all instances of the application, and then start the new ones.")
	}
	return nil
}

// rename gives a static member the id with which it has come back.
func (g *Group) rename(m *member, id string) {
	g.changed.markMember(m.id)
	delete(g.members, m.id)
	m.id, m.epoch, m.previousEpoch = id, 0, 0
	g.members[id] = m
	g.changed.markMember(id)
}

// findMember returns the member with an id. If instance is set, it must be that of the member.
func (g *Group) findMember(id string, instance *string) (*member, *consumer.Refusal) {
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
// reports no task beyond its assignment: the response with its epoch was lost.
func (m *member) checkEpoch(epoch int32, owned holdings) *consumer.Refusal {
	const text = "The streams group member has a %s member epoch (%d) than the one known by the group coordinator (%d). The member must abandon all its partitions and rejoin."
	isForeign := func(h holding) bool { // a standby may have become active in the lost response
		assigned, ok := m.assigned.find(h.task)
		return !ok || h.isActive() && !assigned.isActive()
	}
	switch {
	case epoch > m.epoch:
		return refuse(wire.ErrFencedMemberEpoch, text, "greater", epoch, m.epoch)
	case epoch < m.epoch && (epoch != m.previousEpoch || slices.ContainsFunc(owned, isForeign)):
		return refuse(wire.ErrFencedMemberEpoch, text, "smaller", epoch, m.epoch)
	}
	return nil
}

// checkConnection refuses a heartbeat that may be late: the member has since sent one on a newer
// connection. An abandoned connection has only one heartbeat, so a second one on it is accepted.
func (m *member) checkConnection(connection uint64) *consumer.Refusal {
	if connection < m.connection && connection != m.doubted {
		m.doubted = connection
		return refuse(wire.ErrCoordinatorLoadInProgress, "Member %s has sent a heartbeat on a newer connection. Send this one again.", m.id)
	}
	m.connection, m.doubted = connection, 0
	return nil
}

// describe takes what a heartbeat says about its member. It reports whether the group's epoch must rise.
// As in Kafka, it rises for any change of a dynamic member. A static one can come back from another address.
func (g *Group) describe(m *member, c *Client, q *message.StreamsGroupHeartbeatRequest) bool {
	old := m.description
	d := &m.description
	d.ClientID, d.ClientHost = c.ID, c.Host
	d.InstanceID, d.RackID = cmp.Or(q.InstanceID, d.InstanceID), cmp.Or(q.RackID, d.RackID)
	d.ReportsProgress = d.ReportsProgress && q.MemberEpoch != 0 || q.TaskOffsets != nil
	if q.RebalanceTimeoutMs != -1 {
		d.RebalanceTimeoutMs = q.RebalanceTimeoutMs
	}
	if q.Topology != nil {
		d.TopologyEpoch, d.UserEndpoint = q.Topology.Epoch, nil
	}
	if q.ProcessID != nil {
		d.ProcessID = *q.ProcessID
	}
	if q.UserEndpoint != nil {
		d.UserEndpoint = new(record.StreamsGroupMemberMetadataValueEndpoint(*q.UserEndpoint))
	}
	if q.ClientTags != nil {
		d.ClientTags = nil
		for _, tag := range q.ClientTags {
			d.ClientTags = append(d.ClientTags, record.StreamsGroupMemberMetadataValueKeyValue(tag))
		}
		slices.SortStableFunc(d.ClientTags, func(a, b record.StreamsGroupMemberMetadataValueKeyValue) int { return cmp.Compare(a.Key, b.Key) })
	}
	hasNewInstance := textOf(old.InstanceID) != textOf(d.InstanceID)
	if hasNewInstance {
		delete(g.static, textOf(old.InstanceID))
		g.static[*d.InstanceID] = m
	}
	hasNewEndpoint := (old.UserEndpoint == nil) != (d.UserEndpoint == nil) || d.UserEndpoint != nil && *old.UserEndpoint != *d.UserEndpoint
	if hasNewEndpoint {
		g.updateEndpoint(m)
	}
	affectsTarget := old.ProcessID != d.ProcessID || textOf(old.RackID) != textOf(d.RackID) || !slices.Equal(old.ClientTags, d.ClientTags) || old.TopologyEpoch != d.TopologyEpoch
	isChanged := affectsTarget || hasNewEndpoint || hasNewInstance || old.ClientID != d.ClientID || old.ClientHost != d.ClientHost || old.RebalanceTimeoutMs != d.RebalanceTimeoutMs
	if isChanged || old.ReportsProgress != d.ReportsProgress {
		g.changed.mark(memberRecord, m.id)
	}
	return affectsTarget || isChanged && q.InstanceID == nil
}

func (m *member) tag(key string) (value string, found bool) {
	for _, tag := range m.description.ClientTags {
		if tag.Key == key {
			return tag.Value, true
		}
	}
	return "", false
}

// leave handles a heartbeat with LeaveEpoch or StaticLeaveEpoch.
func (g *Group) leave(c *Client, q *message.StreamsGroupHeartbeatRequest) *consumer.Refusal {
	m, refusal := g.findMember(q.MemberID, q.InstanceID)
	if refusal == nil {
		refusal = m.checkConnection(c.Connection) // it may have joined again since
	}
	if refusal != nil {
		return refusal
	}
	if q.ShutdownApplication {
		g.shutdownBy = cmp.Or(g.shutdownBy, m.id)
	}
	if q.MemberEpoch == consumer.LeaveEpoch {
		g.remove(m)
		return nil
	}
	// It keeps its assignment until its session ends. Its successor begins with epoch 0.
	kept := slices.Clone(m.assigned)
	for i := range kept {
		kept[i].epoch = 0
	}
	g.hold(m, kept, nil)
	m.epoch, m.deadline, m.offsets, m.endOffsets = consumer.StaticLeaveEpoch, never, nil, nil
	g.changed.mark(assignmentRecord, m.id)
	g.endShutdown()
	return nil
}
