package streams

import (
	"cmp"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire/message"
)

const offsetBytes = 48 // of an entry in a map

// HeartbeatGrows reports whether a heartbeat adds a member, or brings a larger topology. [Validate]
// limits what a member says of itself, and [Group.DropGrownOffsets] the rest.
func (g *Group) HeartbeatGrows(q *message.StreamsGroupHeartbeatRequest) bool {
	if q.MemberEpoch != 0 {
		return false
	}
	if g.senderOf(q) == nil {
		return true
	}
	takesTopology := g.topology != nil && g.allMembers((*member).isAway)
	return takesTopology && classic.Outgrows(g.topology.Size(0), topologyOf(q.Topology).Size(0))
}

// DropGrownOffsets removes from a heartbeat the offsets for which its member would need free memory.
// They only guide the assignment, while a refusal would cost the member its session.
func (g *Group) DropGrownOffsets(q *message.StreamsGroupHeartbeatRequest) {
	m := g.senderOf(q)
	if m == nil {
		return
	}
	// A warm-up needs the offsets of the member's own tasks.
	most := max(len(m.offsets), len(m.endOffsets), len(m.assigned)+len(m.revoking)+classic.SmallMemberBytes/(2*offsetBytes))
	if max(len(q.TaskOffsets), len(q.TaskEndOffsets)) > most {
		q.TaskOffsets, q.TaskEndOffsets = nil, nil
	}
}

// senderOf returns the member that has the id or the instance id of a heartbeat, or nil.
func (g *Group) senderOf(q *message.StreamsGroupHeartbeatRequest) *member {
	return cmp.Or(g.members[q.MemberID], g.static[textOf(q.InstanceID)])
}
