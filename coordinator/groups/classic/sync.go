package classic

import (
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Sync is a SyncGroup request.
type Sync struct {
	StepTime
	To           Token
	Member       string
	Instance     *string
	Generation   int32
	ProtocolType *string // nil: not in the request (before version 5)
	Protocol     *string
	Assignments  []message.SyncGroupRequestAssignment
}

// Sync handles a SyncGroup request. The response may come in the effects of a later call.
func (g *Group) Sync(s Sync) []Effect {
	m, code := g.checkSync(&s)
	if code != wire.ErrNone {
		g.refuseSync(s.To, code)
		return g.takeEffects()
	}
	if g.state == Stable {
		m.syncDeadline = 0
		g.renewSession(m, s.Now)
		g.respondSync(s.To, m)
		return g.takeEffects()
	}
	if m.syncRequest != 0 {
		g.refuseSync(m.syncRequest, wire.ErrRebalanceInProgress) // the client has given up on its earlier request
	}
	m.syncRequest, m.syncDeadline = s.To, 0
	if m.id == g.leader && len(g.assignmentWrites) == 0 {
		g.assign(s.Assignments)
	}
	return g.takeEffects()
}

// checkSync returns the member that has sent the request, or an error code if the request is
// refused.
func (g *Group) checkSync(s *Sync) (*member, wire.ErrorCode) {
	if g.state == Dead {
		return nil, wire.ErrCoordinatorNotAvailable
	}
	m, code := g.findMember(s.Member, s.Instance)
	switch {
	case code != wire.ErrNone:
		return nil, code
	case s.Generation != g.generation:
		return nil, wire.ErrIllegalGeneration
	case s.ProtocolType != nil && *s.ProtocolType != g.protocolType,
		s.Protocol != nil && g.protocol != nil && *s.Protocol != *g.protocol:
		return nil, wire.ErrInconsistentGroupProtocol
	case g.state == Empty:
		return nil, wire.ErrUnknownMemberID
	case g.state == PreparingRebalance:
		return nil, wire.ErrRebalanceInProgress
	}
	return m, wire.ErrNone
}

// assign sets the assignments that the group's leader has sent, and writes them. The members get
// their assignments when the write is committed.
func (g *Group) assign(list []message.SyncGroupRequestAssignment) {
	for _, m := range g.members {
		m.assignment = []byte{}
	}
	for _, a := range list {
		if m := g.members[a.MemberID]; m != nil {
			m.assignment = a.Assignment
		}
	}
	id := g.writeMetadata()
	g.assignmentWrites[id] = g.generation
}

// Written is called by the driver when a [Write] has ended. The parameter code is ErrNone if the
// record is committed.
func (g *Group) Written(c StepTime, id uint64, code wire.ErrorCode) []Effect {
	if response, ok := g.responsesAfterWrite[id]; ok {
		delete(g.responsesAfterWrite, id)
		if code != wire.ErrNone {
			g.refuseJoin(response.To, response.Response.MemberID, RefusalOf(code))
		} else {
			g.respondJoin(response.To, response.Response)
		}
		return g.takeEffects()
	}
	generation, isAssignment := g.assignmentWrites[id]
	delete(g.assignmentWrites, id)
	if !isAssignment || g.state != CompletingRebalance || generation != g.generation {
		return g.takeEffects() // the write was for an empty group, or for a generation that a later rebalance has replaced
	}
	if code != wire.ErrNone {
		for _, m := range g.sortedMembers() {
			m.assignment = nil
			if m.syncRequest != 0 {
				g.refuseSync(m.syncRequest, RefusalOf(code))
				m.syncRequest = 0
				g.renewSession(m, c.Now)
			}
		}
		g.startRebalance(c)
		return g.takeEffects()
	}
	g.setState(Stable, c.Wall)
	for _, m := range g.sortedMembers() {
		if m.syncRequest != 0 {
			g.respondSync(m.syncRequest, m)
			m.syncRequest = 0
			g.renewSession(m, c.Now)
		}
	}
	return g.takeEffects()
}

// RefusalOf returns the error code that a client gets if its request needed a write, and the write
// has failed with the given code. Clients retry after such a response, except after
// UNKNOWN_SERVER_ERROR. The driver also calls RefusalOf for its own writes, such as committed
// offsets, which are no [Write] of the group.
func RefusalOf(code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case wire.ErrNotLeaderOrFollower, wire.ErrFencedLeaderEpoch, wire.ErrUnknownLeaderEpoch, wire.ErrKafkaStorageError:
		return wire.ErrNotCoordinator
	case wire.ErrMessageTooLarge, wire.ErrRecordListTooLarge, wire.ErrInvalidFetchSize:
		return wire.ErrUnknownServerError
	}
	return wire.ErrCoordinatorNotAvailable
}

// Heartbeat handles a Heartbeat request, and returns the error code of the response.
// REBALANCE_IN_PROGRESS means that the member must join again; its session is extended
// nevertheless.
func (g *Group) Heartbeat(c StepTime, id string, instance *string, generation int32) wire.ErrorCode {
	if g.state == Dead {
		return wire.ErrCoordinatorNotAvailable
	}
	m, code := g.findMember(id, instance)
	switch {
	case code != wire.ErrNone:
		return code
	case generation != g.generation:
		return wire.ErrIllegalGeneration
	case g.state == Empty:
		return wire.ErrUnknownMemberID
	}
	g.renewSession(m, c.Now)
	if g.state == PreparingRebalance {
		return wire.ErrRebalanceInProgress
	}
	return wire.ErrNone
}

// Leave handles one member of a LeaveGroup request. A static member may be named by its instance
// alone.
func (g *Group) Leave(c StepTime, id string, instance *string) (wire.ErrorCode, []Effect) {
	if g.state == Dead {
		return wire.ErrCoordinatorNotAvailable, nil
	}
	if id == "" && instance != nil {
		owner, ok := g.staticMembers[*instance]
		if !ok {
			return wire.ErrUnknownMemberID, nil
		}
		id = owner
	}
	if _, ok := g.pendingIDs[id]; ok {
		if instance != nil {
			return wire.ErrUnknownMemberID, nil
		}
		g.forgetID(id)
		g.tryCompleteJoin(c)
		return wire.ErrNone, g.takeEffects()
	}
	m, code := g.findMember(id, instance)
	if code != wire.ErrNone {
		return code, nil
	}
	g.removeAndRebalance(m, c)
	return wire.ErrNone, g.takeEffects()
}

// CheckCommit returns ErrNone if a member may commit offsets now, and extends its session. A
// generation below 0 means that the commit comes from a consumer that assigns partitions to itself.
// Such a commit is allowed only if the group is empty.
func (g *Group) CheckCommit(c StepTime, id string, instance *string, generation int32) wire.ErrorCode {
	switch {
	case g.state == Dead:
		return wire.ErrCoordinatorNotAvailable
	case generation < 0 && g.state == Empty:
		return wire.ErrNone
	case generation < 0 && id == "" && instance == nil:
		return wire.ErrUnknownMemberID
	}
	if code := g.checkMember(c, id, instance, generation); code != wire.ErrNone {
		return code
	}
	if g.state == CompletingRebalance {
		return wire.ErrRebalanceInProgress
	}
	return wire.ErrNone
}

// CheckCommitInTransaction is CheckCommit for offsets that a producer commits in a transaction. Old
// producers do not name a member, and may always commit. During a rebalance, the members of the
// last generation may still commit.
func (g *Group) CheckCommitInTransaction(c StepTime, id string, instance *string, generation int32) wire.ErrorCode {
	switch {
	case g.state == Dead:
		return wire.ErrCoordinatorNotAvailable
	case generation < 0 && (g.state == Empty || id == "" && instance == nil):
		return wire.ErrNone
	}
	return g.checkMember(c, id, instance, generation)
}

// checkMember returns ErrNone if there is such a member in this generation, and extends its
// session.
func (g *Group) checkMember(c StepTime, id string, instance *string, generation int32) wire.ErrorCode {
	m, code := g.findMember(id, instance)
	if code != wire.ErrNone {
		return code
	}
	if generation != g.generation {
		return wire.ErrIllegalGeneration
	}
	g.renewSession(m, c.Now)
	return wire.ErrNone
}

// Stop makes the group dead, because it was deleted, or because this broker does not coordinate it
// any more. All requests without a response are refused with the code.
func (g *Group) Stop(code wire.ErrorCode) []Effect {
	for _, m := range g.sortedMembers() {
		g.refuseWaiting(m, code)
		m.setMemory(nil)
	}
	for id := range g.pendingIDs {
		g.forgetID(id)
	}
	for _, id := range slices.Sorted(maps.Keys(g.responsesAfterWrite)) {
		g.refuseJoin(g.responsesAfterWrite[id].To, g.responsesAfterWrite[id].Response.MemberID, code)
	}
	clear(g.responsesAfterWrite)
	g.state = Dead
	g.members, g.staticMembers = map[string]*member{}, map[string]string{}
	g.pendingIDs, g.leader, g.counts = nil, "", counts{nextWake: never}
	return g.takeEffects()
}

// Subscribed reports whether a member subscribes to a topic. If so, the group's offsets for this
// topic must not be deleted. The function parse returns the topics in a member's metadata. A member
// whose metadata cannot be parsed counts as a subscriber of every topic.
func (g *Group) Subscribed(topic string, parse func([]byte) ([]string, bool)) bool {
	for _, m := range g.members {
		if topics, ok := parse(m.metadata(g.protocol)); !ok || slices.Contains(topics, topic) {
			return true
		}
	}
	return false
}

// Assignments returns the assignments of the members that have one, in any order.
func (g *Group) Assignments() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, m := range g.members {
			if len(m.assignment) > 0 && !yield(m.assignment) {
				return
			}
		}
	}
}

// Describe returns the group for a DescribeGroups response.
func (g *Group) Describe() message.DescribeGroupsResponseGroup {
	a := message.DescribeGroupsResponseGroup{GroupID: g.id, GroupState: g.state.String(), ProtocolType: g.protocolType}
	stable := g.state == Stable
	if stable && g.protocol != nil {
		a.ProtocolData = *g.protocol
	}
	for _, m := range g.sortedMembers() {
		out := message.DescribeGroupsResponseMember{MemberID: m.id, GroupInstanceID: m.instance, ClientID: m.clientID, ClientHost: m.host, MemberMetadata: []byte{}, MemberAssignment: m.assignment}
		if stable {
			out.MemberMetadata = m.metadata(g.protocol)
		}
		a.Members = append(a.Members, out)
	}
	return a
}

func sortedKeys[V any](m map[string]V) []string {
	out := make([]string, 0, len(m))
	for k := range m {
		out = append(out, k)
	}
	sort.Strings(out)
	return out
}
