package classic

import (
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// startRebalance begins the join phase, unless the phase is running. It ends the phase at once if
// all members have joined.
func (g *Group) startRebalance(c StepTime) {
	if g.state != PreparingRebalance {
		for _, m := range g.sortedMembers() {
			// In CompletingRebalance, the assignments of the generation are not committed yet, and
			// are dropped. In Stable, the assignments are committed, and are kept for
			// DescribeGroups.
			if m.syncDeadline = 0; g.state == CompletingRebalance {
				m.assignment = nil
			}
			if m.syncRequest != 0 {
				g.refuseSync(m.syncRequest, wire.ErrRebalanceInProgress)
				m.syncRequest = 0
				g.renewSession(m, c.Now)
			}
		}
		clear(g.assignmentWrites)
		g.waitsForMore = g.state == Empty
		if !g.waitsForMore {
			g.setJoinDeadline(c.Now + g.rebalanceTimeout())
		} else {
			g.memberAdded = false
			g.extensionLeft = max(0, g.rebalanceTimeout()-g.config.InitialRebalanceDelay)
			g.setJoinDeadline(c.Now + g.config.InitialRebalanceDelay)
		}
		g.setState(PreparingRebalance, c.Wall)
	}
	g.tryCompleteJoin(c)
}

// rebalanceTimeout returns the longest rebalance timeout of all members.
func (g *Group) rebalanceTimeout() time.Duration {
	longest := time.Duration(0)
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

// tryCompleteJoin ends the join phase if all members have joined, and no client has an assigned
// member id with which it has not joined yet.
//
// If the group was empty before this rebalance, other rules apply. Before joinDeadline, the phase
// does not end, even if all members have joined. So it lasts at least InitialRebalanceDelay. After
// joinDeadline, handleJoinDeadline ends or extends the phase, even if a client has not joined yet.
func (g *Group) tryCompleteJoin(c StepTime) {
	if g.state != PreparingRebalance || g.waitsForMore && c.Now < g.joinDeadline {
		return
	}
	if g.waitsForMore {
		g.handleJoinDeadline(c)
		return
	}
	if len(g.pendingIDs) == 0 && g.counts.joining == len(g.members) {
		g.completeJoin(c)
	}
}

// handleJoinDeadline is called when joinDeadline has passed. It ends the join phase, or extends it.
func (g *Group) handleJoinDeadline(c StepTime) {
	if g.waitsForMore && g.memberAdded && g.extensionLeft > 0 {
		// A member was added during the delay. Wait for further members, but in all not longer than
		// the rebalance timeout.
		delay := min(g.config.InitialRebalanceDelay, g.extensionLeft)
		g.memberAdded, g.extensionLeft = false, g.extensionLeft-delay
		g.setJoinDeadline(c.Now + delay)
		return
	}
	g.completeJoin(c)
}

// completeJoin begins the next generation with the members that have joined. Dynamic members that
// have not joined are removed, and static ones stay. If only static members are left, and none has
// joined, the join phase begins again. If no members are left, the group becomes empty.
func (g *Group) completeJoin(c StepTime) {
	for _, m := range g.sortedMembers() {
		if m.joinRequest == 0 && m.instance == nil {
			g.removeMember(m)
		}
	}
	if len(g.members) > 0 && !g.electLeader() {
		g.waitsForMore = false // only static members are left, and none has joined
		g.setJoinDeadline(c.Now + g.rebalanceTimeout())
		return
	}
	g.waitsForMore = false
	g.generation++
	if len(g.members) == 0 {
		g.protocol, g.leader = nil, ""
		g.setState(Empty, c.Wall)
		g.writeMetadata()
		return
	}
	chosen := g.chooseProtocol()
	g.protocol = &chosen
	g.setState(CompletingRebalance, c.Wall)
	syncDeadline := c.Now + g.rebalanceTimeout()
	g.scheduleWake(syncDeadline)
	for _, m := range g.sortedMembers() {
		m.isNew = false
		if m.joinRequest == 0 {
			continue // a static member that has not joined again stays until its session ends
		}
		m.syncDeadline = syncDeadline
		g.renewSession(m, c.Now)
		g.respondJoin(m.joinRequest, g.joinResponse(m, true))
		g.setJoinRequest(m, 0)
	}
}

// electLeader keeps the group's leader if that member has joined. Otherwise the member with the
// lowest id of those that have joined becomes the leader. electLeader returns false if no member
// has joined.
func (g *Group) electLeader() bool {
	if m := g.members[g.leader]; m != nil && m.joinRequest != 0 {
		return true
	}
	for _, m := range g.sortedMembers() {
		if m.joinRequest != 0 {
			g.leader = m.id
			return true
		}
	}
	return false
}

// removeMember removes a member. If it was the leader, the member with the lowest id becomes the
// leader. The member's requests must have their responses already.
func (g *Group) removeMember(m *member) {
	g.setProtocols(m, nil)
	m.setMemory(nil)
	delete(g.members, m.id)
	if m.instance != nil && g.staticMembers[*m.instance] == m.id {
		delete(g.staticMembers, *m.instance)
	}
	if g.leader == m.id {
		g.leader = ""
		for id := range g.members { // the lowest id
			if g.leader == "" || id < g.leader {
				g.leader = id
			}
		}
	}
}

// refuseWaiting responds with an error code to the requests of a member that have no response yet.
func (g *Group) refuseWaiting(m *member, code wire.ErrorCode) {
	if m.joinRequest != 0 {
		g.refuseJoin(m.joinRequest, m.id, code)
		g.setJoinRequest(m, 0)
	}
	if m.syncRequest != 0 {
		g.refuseSync(m.syncRequest, code)
		m.syncRequest = 0
	}
}

// removeAndRebalance removes a member that left, or whose session ended. It starts a rebalance, so
// that the other members get its partitions.
func (g *Group) removeAndRebalance(m *member, c StepTime) {
	g.refuseWaiting(m, wire.ErrUnknownMemberID)
	g.removeMember(m)
	switch g.state {
	case Stable, CompletingRebalance:
		g.startRebalance(c)
	case PreparingRebalance:
		g.tryCompleteJoin(c)
	}
}

// Wake handles everything whose time has come: it removes members whose session has ended or that
// did not request their assignment, forgets ids that were not used in time, and ends the join
// phase. The driver calls it at the time that [Group.NextDue] returns.
func (g *Group) Wake(c StepTime) []Effect {
	for _, id := range sortedKeys(g.pendingIDs) {
		if g.pendingIDs[id].expires <= c.Now {
			g.forgetID(id)
			g.tryCompleteJoin(c)
		}
	}
	for _, m := range g.sortedMembers() {
		// A member that waits for a response sends no heartbeats, so its session does not end. But
		// a new member waits for its first generation no longer than newMemberJoinTimeout.
		waits := m.joinRequest != 0 && !m.isNew || m.syncRequest != 0
		if g.members[m.id] == m && !waits && m.sessionEnd <= c.Now {
			g.removeAndRebalance(m, c)
		}
	}
	if g.state == CompletingRebalance || g.state == Stable {
		g.dropUnsynced(c)
	}
	if g.state == PreparingRebalance && g.joinDeadline <= c.Now {
		g.handleJoinDeadline(c)
	}
	g.counts.nextWake = g.findNextDue()
	return g.takeEffects()
}

// dropUnsynced removes members that joined a generation but never requested their assignment
// (KAFKA-13435). Such a member does not read the partitions that were assigned to it. If it stayed
// in the group because of its heartbeats, no other member would get these partitions.
func (g *Group) dropUnsynced(c StepTime) {
	var late []*member
	for _, m := range g.sortedMembers() {
		if m.syncDeadline != 0 && m.syncDeadline <= c.Now {
			late = append(late, m)
		}
	}
	for _, m := range late {
		g.refuseWaiting(m, wire.ErrUnknownMemberID)
		g.removeMember(m)
	}
	if len(late) > 0 {
		g.startRebalance(c)
	}
}
