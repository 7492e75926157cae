package consumer

import (
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Upgrade returns a consumer group with the members and assignments of a classic group that has
// members. It does not change the classic group.
func Upgrade(s *Step, old *classic.Group) (*Group, *Refusal) {
	cannot := func(why string) (*Group, *Refusal) {
		return nil, refuse(wire.ErrGroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", old.ID(), why)
	}
	members := old.Members()
	if old.ProtocolType() != ProtocolType {
		return cannot("the group does not use the consumer embedded protocol")
	}
	if len(members) > s.MaxSize {
		return cannot("the group size exceeds the consumer group maximum size")
	}
	g := newGroup(old.ID())
	g.epoch = max(old.Generation(), 1)
	g.targetEpoch = g.epoch
	claimed := make([][]partition, len(members))
	for i, info := range members {
		subscription, _, err := record.DecodeSubscription(info.Subscription)
		var assignment record.ConsumerProtocolAssignment
		if err == nil && len(info.Assignment) > 0 {
			assignment, _, err = record.DecodeAssignment(info.Assignment)
		}
		if err != nil || len(info.Protocols) == 0 {
			return cannot("the embedded consumer protocol is malformed")
		}
		if len(assignment.UserData) > 0 {
			return cannot("an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before re-attempting the upgrade")
		}
		m := newMember(info.ID)
		m.description, m.epoch, m.previousEpoch, m.hasTarget, m.assigned = classicDescription(info, &subscription), old.Generation(), old.Generation(), true, holdings{}
		for _, t := range assignment.AssignedPartitions {
			for _, p := range appendPartitions(nil, s.Topics, t.Topic, t.Partitions) {
				if g.owners[p] == nil {
					m.assigned[p] = m.epoch
				}
			}
		}
		m.target, claimed[i] = m.assigned.sorted(), ownedBy(&subscription, s.Topics)
		g.add(m)
		g.renewSession(s, m)
	}
	// A cooperative member uses its partitions during a rebalance, and gives some up only after it.
	// The last assignment may lack them.
	for i, info := range members {
		for _, p := range claimed[i] {
			if m := g.members[info.ID]; g.owners[p] == nil {
				m.assigned[p], g.owners[p] = m.epoch, m
			}
		}
	}
	g.metadataHash = g.hashTopics(s.Topics)
	g.markAll()
	return g, nil
}

// IsAllClassic reports whether the group has members, and all use the classic protocol.
func (g *Group) IsAllClassic() bool {
	return g.classicMembers > 0 && g.classicMembers == len(g.members)
}

// Downgrade returns the record of a classic group with the members of this one. IsAllClassic must be
// true. The record has no leader: the classic group must rebalance first.
func (g *Group) Downgrade(s *Step) *record.GroupMetadataValue {
	members := g.sortedMembers()
	isCommon := func(p record.ConsumerGroupMemberMetadataValueSupportedProtocol) bool {
		return g.protocols[p.Name] == len(members)
	}
	first := members[0].description.ClassicMemberMetadata.SupportedProtocols
	protocol := first[max(slices.IndexFunc(first, isCommon), 0)].Name
	v := &record.GroupMetadataValue{ProtocolType: ProtocolType, Protocol: &protocol, CurrentStateTimestamp: int64(s.Wall), Generation: g.targetEpoch}
	for _, m := range members {
		d := &m.description
		out := record.GroupMetadataValueMemberMetadata{
			MemberID: m.id, GroupInstanceID: d.InstanceID, ClientID: d.ClientID, ClientHost: d.ClientHost, RebalanceTimeout: d.RebalanceTimeoutMs,
			SessionTimeout: d.ClassicMemberMetadata.SessionTimeoutMs, Subscription: []byte{}, Assignment: encodeAssignment(m.owned(), s.Topics, m.protocolVersion()),
		}
		for _, p := range d.ClassicMemberMetadata.SupportedProtocols {
			if p.Name == protocol {
				out.Subscription = p.Metadata
			}
		}
		v.Members = append(v.Members, out)
	}
	return v
}

// SwapMemory exchanges the memory of each member with that of the same member of a classic group.
// It is called when one of the two groups replaces the other.
func (g *Group) SwapMemory(other *classic.Group) {
	for id, m := range g.members {
		m.memory = other.SwapMemory(id, m.memory)
	}
}
