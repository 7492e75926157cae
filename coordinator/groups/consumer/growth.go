package consumer

import (
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire/message"
)

// HeartbeatGrows reports whether a heartbeat adds a member, or outgrows one: see [classic.Outgrows].
func (g *Group) HeartbeatGrows(q *message.ConsumerGroupHeartbeatRequest) bool {
	m := g.memberOrHolder(q.MemberID, q.InstanceID)
	if m == nil || q.MemberEpoch < 0 {
		return q.MemberEpoch == 0
	}
	// A static member may come back from a host with a longer address, which does not count.
	kept := &m.description
	next := updated(*kept, &Client{ID: kept.ClientID, Host: kept.ClientHost}, q)
	return classic.Outgrows(kept.Size(0), next.Size(0))
}

// JoinGrows is HeartbeatGrows for a classic member.
func (g *Group) JoinGrows(j *classic.Join) bool {
	m := g.memberOrHolder(j.Member, j.Instance)
	return m == nil || classic.Outgrows(m.description.Size(0), classic.ProtocolBytes(j.Protocols))
}

// memberOrHolder returns the member with an id, or else that with an instance id, or nil.
func (g *Group) memberOrHolder(id string, instance *string) *member {
	if g.members[id] == nil && instance != nil {
		return g.static[*instance]
	}
	return g.members[id]
}

// partitionBytes estimates a partition in a member's target, in its assignment, and in Group.owners.
const partitionBytes = 150

// AssignedBytes estimates the memory for the members' partitions.
func (g *Group) AssignedBytes() int { return partitionBytes * len(g.owners) }
