package classic

import (
	"bytes"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// StepTime is the time of a step. Now is the time since a fixed moment, and never goes back. All
// timeouts use it. Wall is the time of the wall clock, for records.
type StepTime struct {
	Now  time.Duration
	Wall wire.Timestamp
}

// Join is a JoinGroup request.
type Join struct {
	StepTime
	To         Token // names this request; its response has the same token
	Member     string
	Instance   *string
	ClientID   string
	ClientHost string
	NewID      string // the id that the member gets if it needs a new one
	// RequireMemberID is set for JoinGroup requests of version 4 and later. It refuses a dynamic
	// member that joins without a member id. The client gets the id NewID with the refusal, and
	// must join again with this id.
	RequireMemberID bool
	Session         time.Duration // session timeout
	Rebalance       time.Duration // rebalance timeout
	ProtocolType    string
	Protocols       []message.JoinGroupRequestProtocol
	Memory          Memory // of the member; may be nil
}

// takeMemory returns the memory of the join, and sets the field to nil.
func (j *Join) takeMemory() Memory {
	m := j.Memory
	j.Memory = nil
	return m
}

// setMemory replaces the memory of a member.
func (m *member) setMemory(next Memory) {
	if m.memory != nil {
		m.memory.Release()
	}
	m.memory = next
}

// forgetID removes a member id from those that were assigned and not used yet.
func (g *Group) forgetID(id string) {
	if m := g.pendingIDs[id].memory; m != nil {
		m.Release()
	}
	delete(g.pendingIDs, id)
}

// Join handles a JoinGroup request. The response may come in the effects of a later call.
func (g *Group) Join(j Join) []Effect {
	defer func() {
		if j.Memory != nil { // the group has kept nothing of the request
			j.Memory.Release()
		}
	}()
	if code := g.checkJoin(&j); code != wire.ErrNone {
		g.refuseJoin(j.To, j.Member, code)
		return g.takeEffects()
	}
	if j.Member == "" {
		g.joinNew(&j)
	} else {
		g.joinKnown(&j)
	}
	return g.takeEffects()
}

// checkJoin makes the checks that apply to all requests, with or without a member id.
func (g *Group) checkJoin(j *Join) wire.ErrorCode {
	switch {
	case j.Session < g.config.MinSessionTimeout || j.Session > g.config.MaxSessionTimeout:
		return wire.ErrInvalidSessionTimeout
	case g.state == Dead:
		return wire.ErrCoordinatorNotAvailable
	case !g.hasRoom(j.Member):
		return wire.ErrGroupMaxSizeReached
	case !g.hasCommonProtocol(j.ProtocolType, j.Protocols):
		return wire.ErrInconsistentGroupProtocol
	}
	return wire.ErrNone
}

// hasRoom reports whether the group's maximum size allows the member to join. During the join
// phase, the size of the group is the number of members that have joined the new generation.
func (g *Group) hasRoom(id string) bool {
	m := g.members[id]
	switch g.state {
	case Empty, Dead:
		return true
	case PreparingRebalance:
		return m != nil && m.joinRequest != 0 || g.counts.joining < g.config.MaxSize
	}
	return m != nil || len(g.members) < g.config.MaxSize
}

// hasCommonProtocol reports whether the protocol type is that of the group, and whether the list
// has a protocol that all members support. For a group without members, any type and list will do.
func (g *Group) hasCommonProtocol(protocolType string, list []message.JoinGroupRequestProtocol) bool {
	if protocolType == "" || len(list) == 0 {
		return false
	}
	if len(g.members) == 0 {
		return true
	}
	if protocolType != g.protocolType {
		return false
	}
	common := g.commonProtocols()
	return slices.ContainsFunc(list, func(p message.JoinGroupRequestProtocol) bool { return slices.Contains(common, p.Name) })
}

// joinNew handles the join of a client without a member id.
func (g *Group) joinNew(j *Join) {
	if j.Instance != nil {
		if old, ok := g.staticMembers[*j.Instance]; ok {
			g.replaceStatic(j, g.members[old])
			return
		}
		g.addMember(j, j.NewID)
		return
	}
	if j.RequireMemberID {
		g.pendingIDs[j.NewID] = pendingID{j.Now + j.Session, j.takeMemory(), ProtocolBytes(j.Protocols)}
		g.scheduleWake(j.Now + j.Session)
		g.refuseJoin(j.To, j.NewID, wire.ErrMemberIDRequired)
		return
	}
	g.addMember(j, j.NewID)
}

// joinKnown handles the join of a client with a member id.
func (g *Group) joinKnown(j *Join) {
	if _, ok := g.pendingIDs[j.Member]; ok {
		if j.Instance != nil {
			g.refuseJoin(j.To, j.Member, wire.ErrUnknownMemberID) // only dynamic members are assigned ids in advance
			return
		}
		g.addMember(j, j.Member)
		return
	}
	m, code := g.findMember(j.Member, j.Instance)
	if code != wire.ErrNone {
		g.refuseJoin(j.To, j.Member, code)
		return
	}
	switch g.state {
	case PreparingRebalance:
		g.rejoin(j, m)
	case CompletingRebalance:
		if !sameProtocols(m.protocols, j.Protocols) {
			g.rejoin(j, m)
			return
		}
		// The member did not get the response to its earlier join. Send the response again.
		g.renewSession(m, j.Now)
		g.respondJoin(j.To, g.joinResponse(m, true))
	case Stable:
		// The leader joins again if the topics or their partitions have changed, in order to start
		// a rebalance.
		if m.id == g.leader || !sameProtocols(m.protocols, j.Protocols) {
			g.rejoin(j, m)
			return
		}
		g.renewSession(m, j.Now)
		g.respondJoin(j.To, g.joinResponse(m, false))
	default:
		g.refuseJoin(j.To, j.Member, wire.ErrUnknownMemberID)
	}
}

func sameProtocols(a, b []message.JoinGroupRequestProtocol) bool {
	return slices.EqualFunc(a, b, func(x, y message.JoinGroupRequestProtocol) bool {
		return x.Name == y.Name && bytes.Equal(x.Metadata, y.Metadata)
	})
}

// addMember creates a new member, and starts a rebalance for it.
func (g *Group) addMember(j *Join, id string) {
	g.forgetID(id)
	m := &member{id: id, instance: j.Instance, isNew: true}
	g.updateMember(m, j)
	if len(g.members) == 0 {
		g.protocolType = j.ProtocolType
	}
	if g.leader == "" {
		g.leader = id
	}
	g.members[id] = m
	if j.Instance != nil {
		g.staticMembers[*j.Instance] = id
	}
	if g.state == PreparingRebalance && g.waitsForMore {
		g.memberAdded = true
	}
	g.setJoinRequest(m, j.To)
	g.setSessionEnd(m, j.Now+newMemberJoinTimeout)
	g.startRebalance(j.StepTime)
}

// updateMember copies the data of a JoinGroup request to the member.
func (g *Group) updateMember(m *member, j *Join) {
	m.clientID, m.host = j.ClientID, j.ClientHost
	m.sessionTimeout, m.rebalanceTimeout = j.Session, j.Rebalance
	g.setProtocols(m, j.Protocols)
	m.setMemory(j.takeMemory())
}

// rejoin lets a known member join the next generation.
func (g *Group) rejoin(j *Join, m *member) {
	if m.joinRequest != 0 {
		// The client gave up its earlier JoinGroup request and sent another one.
		g.refuseJoin(m.joinRequest, m.id, wire.ErrRebalanceInProgress)
	}
	g.updateMember(m, j)
	g.setJoinRequest(m, j.To)
	if !m.isNew { // a new member keeps the end of its session, which is newMemberJoinTimeout after its first join
		g.renewSession(m, j.Now)
	}
	g.startRebalance(j.StepTime)
}

// replaceStatic handles the join of a static member that has restarted. The member gets a new id,
// and replaces the old member of that instance.
func (g *Group) replaceStatic(j *Join, old *member) {
	g.refuseWaiting(old, wire.ErrFencedInstanceID)
	before := old.metadata(g.protocol)
	m := &member{}
	*m = *old
	// The restarted member does not count as new, even if the old one has not been in a generation
	// yet. So its session does not end while it waits for the response to this JoinGroup request.
	m.id, m.joinRequest, m.syncRequest, m.isNew = j.NewID, 0, 0, false
	delete(g.members, old.id)
	g.members[m.id], g.staticMembers[*j.Instance] = m, m.id
	if g.leader == old.id {
		g.leader = m.id
	}
	g.updateMember(m, j)
	g.renewSession(m, j.Now)
	if g.state == Stable && g.protocol != nil && g.chooseProtocol() == *g.protocol && sameTopics(g.protocolType, before, m.metadata(g.protocol)) {
		// Nothing that an assignment depends on has changed, so the new member keeps the assignment
		// of the old one. The new id must be known after a failover, so the response is sent only
		// after the group was written.
		g.responsesAfterWrite[g.writeMetadata()] = JoinResponse{j.To, g.staticJoinResponse(m)}
		return
	}
	g.setJoinRequest(m, j.To)
	g.startRebalance(j.StepTime)
}

// sameTopics reports whether two subscriptions name the same topics. The rest of a consumer's
// subscription is different after each restart: the partitions that it owned, and their generation.
// (Kafka does not compare subscriptions, but only the chosen protocol: KAFKA-12759.) Metadata that
// is not a consumer's subscription must be equal as a whole.
func sameTopics(protocolType string, a, b []byte) bool {
	x, errX := record.SubscribedTopics(a)
	y, errY := record.SubscribedTopics(b)
	if protocolType != "consumer" || errX != nil || errY != nil {
		return bytes.Equal(a, b)
	}
	return slices.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y)))
}

// staticJoinResponse returns the response to a static member that keeps its assignment. If the
// member is the leader, SkipAssignment is set (KIP-814).
func (g *Group) staticJoinResponse(m *member) message.JoinGroupResponse {
	a := g.joinResponse(m, m.id == g.leader)
	a.SkipAssignment = m.id == g.leader
	return a
}

// joinResponse returns the response to a member of the present generation. If withMembers is set
// and the member is the leader, the response includes the list of all members.
func (g *Group) joinResponse(m *member, withMembers bool) message.JoinGroupResponse {
	a := message.JoinGroupResponse{GenerationID: g.generation, ProtocolName: g.protocol, Leader: g.leader, MemberID: m.id}
	if g.protocol != nil && *g.protocol == "" {
		a.ProtocolName = nil
	}
	if g.protocolType != "" {
		a.ProtocolType = &g.protocolType
	}
	if withMembers && m.id == g.leader {
		for _, o := range g.sortedMembers() {
			a.Members = append(a.Members, message.JoinGroupResponseMember{MemberID: o.id, GroupInstanceID: o.instance, Metadata: o.metadata(g.protocol)})
		}
	}
	return a
}

// chooseProtocol returns the protocol with the most votes among those that all members support; ""
// if they have none in common. Each member votes for the first of these protocols in its own list.
// In a tie, Kafka's choice is not defined. Here the name that sorts first wins.
func (g *Group) chooseProtocol() string {
	common := g.commonProtocols()
	votes := map[string]int{}
	for _, m := range g.members {
		for _, p := range m.protocols {
			if slices.Contains(common, p.Name) {
				votes[p.Name]++
				break
			}
		}
	}
	if len(common) == 0 {
		return ""
	}
	// An empty string cannot mean that no protocol was chosen yet, since the name of a protocol may
	// be empty. So the search begins with the first protocol.
	best := common[0]
	for _, name := range common[1:] {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}
