package classic

import (
	"time"

	"github.com/kraftgo/kraftgo/wire/message"
)

// MemberInfo describes a member, for a group that changes its protocol.
type MemberInfo struct {
	ID                   string
	Instance             *string
	ClientID, ClientHost string
	Session, Rebalance   time.Duration
	Protocols            []message.JoinGroupRequestProtocol
	// Subscription is the member's metadata for the group's protocol, or for its own first one.
	Subscription []byte
	Assignment   []byte
}

// Members returns the members, sorted by id.
func (g *Group) Members() (out []MemberInfo) {
	for _, m := range g.sortedMembers() {
		info := MemberInfo{m.id, m.instance, m.clientID, m.host, m.sessionTimeout, m.rebalanceTimeout, m.protocols, m.metadata(g.protocol), m.assignment}
		if len(info.Subscription) == 0 && len(m.protocols) > 0 {
			info.Subscription = m.protocols[0].Metadata
		}
		out = append(out, info)
	}
	return out
}

// Rebalance makes all members join again.
func (g *Group) Rebalance(c StepTime) []Effect {
	g.startRebalance(c)
	return g.takeEffects()
}

// SwapMemory gives a member other memory, and returns what it had. If there is no such member, it
// returns next.
func (g *Group) SwapMemory(id string, next Memory) Memory {
	if m := g.members[id]; m != nil {
		m.memory, next = next, m.memory
	}
	return next
}
