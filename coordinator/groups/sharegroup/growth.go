package sharegroup

import (
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire/message"
)

// HeartbeatGrows reports whether a heartbeat adds a member, or outgrows one: see [classic.Outgrows].
func (g *Group) HeartbeatGrows(q *message.ShareGroupHeartbeatRequest) bool {
	m := g.members[q.MemberID]
	if m == nil || q.MemberEpoch < 0 {
		return q.MemberEpoch == 0
	}
	kept := &message.ShareGroupHeartbeatRequest{MemberID: q.MemberID, RackID: m.RackID, SubscribedTopicNames: m.SubscribedTopicNames}
	return classic.Outgrows(SubscriptionBytes(kept), SubscriptionBytes(q))
}
