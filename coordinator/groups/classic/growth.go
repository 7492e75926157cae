package classic

import "github.com/kraftgo/kraftgo/wire/message"

// SmallMemberBytes is the metadata to which a member may grow when no memory is free. A rejoin often has
// a little more than the first join, such as the partitions that the member owns.
const SmallMemberBytes = 8 << 10

// usualProtocols is more protocols than consumers offer by default.
const usualProtocols = 4

// Outgrows reports whether a member that keeps some bytes needs free memory to keep others instead.
func Outgrows(keptBytes, nextBytes int) bool { return nextBytes > max(keptBytes, SmallMemberBytes) }

// ProtocolBytes returns the size of a member's protocols.
func ProtocolBytes(list []message.JoinGroupRequestProtocol) (n int) {
	for _, p := range list {
		n += len(p.Name) + len(p.Metadata)
	}
	return n
}

// JoinGrows reports whether a join adds a member, or [Outgrows] one.
func (g *Group) JoinGrows(j *Join) bool {
	id := j.Member
	if id == "" && j.Instance != nil {
		id = g.staticMembers[*j.Instance]
	}
	if pending, ok := g.pendingIDs[id]; ok {
		// It has its memory. Otherwise such ids could hold all of it, and none become a member.
		return Outgrows(pending.protocolBytes, ProtocolBytes(j.Protocols))
	}
	m := g.members[id]
	if m == nil {
		return id == "" // any other id gets UNKNOWN_MEMBER_ID
	}
	kept := ProtocolBytes(m.protocols)
	if m.memory == nil { // it was loaded from a record, which has only the chosen protocol
		kept *= usualProtocols
	}
	return Outgrows(kept, ProtocolBytes(j.Protocols))
}

// CoversInstance reports whether the group has a static member that some bytes do not outgrow.
func (g *Group) CoversInstance(instance *string, bytes int) bool {
	if instance == nil {
		return false
	}
	m := g.members[g.staticMembers[*instance]]
	return m != nil && !Outgrows(ProtocolBytes(m.protocols), bytes)
}

// AssignedBytes returns the size of the members' assignments.
func (g *Group) AssignedBytes() (n int) {
	for _, m := range g.members {
		n += len(m.assignment)
	}
	return n
}
