package classic

import (
	"fmt"
	"sort"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// State is the state of a group. The package documentation explains the states.
type State uint8

const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
)

// String returns Kafka's name of the state.
func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"}[s]
}

// Token names a request that has no response yet.
type Token uint64

// Config has the limits for groups.
type Config struct {
	// InitialRebalanceDelay is how long the first rebalance of an empty group waits for further
	// members (group.initial.rebalance.delay.ms).
	InitialRebalanceDelay time.Duration
	// A member whose session timeout is not between these two is refused.
	MinSessionTimeout time.Duration
	MaxSessionTimeout time.Duration
	MaxSize           int // maximum number of members (group.max.size)
}

// newMemberJoinTimeout is how long a member that has not been in a generation yet may wait for the
// response to its JoinGroup request (KAFKA-7610).
const newMemberJoinTimeout = 5 * time.Minute

// Effect is an instruction to the driver. Exactly one field is set.
type Effect struct {
	Join  *JoinResponse
	Sync  *SyncResponse
	Write *Write
}

// JoinResponse is the response to a JoinGroup request.
type JoinResponse struct {
	To       Token
	Response message.JoinGroupResponse
}

// SyncResponse is the response to a SyncGroup request.
type SyncResponse struct {
	To       Token
	Response message.SyncGroupResponse
}

// Write is a GroupMetadata record that the driver must write. When the record is committed, or
// could not be written, the driver calls [Group.Written] with the same ID.
type Write struct {
	ID    uint64
	Value record.GroupMetadataValue
}

// Memory is a reservation of memory for what the coordinator keeps of a JoinGroup request: a
// member, or a member id that was assigned and not used yet. Release is called once, when the
// coordinator keeps nothing of the request any more. For example, this is so when the member has
// joined again, and the data of the new request has replaced that of the earlier one.
type Memory interface{ Release() }

// pendingID is a member id that was assigned, and whose client has not joined with it yet.
type pendingID struct {
	expires       time.Duration
	memory        Memory // may be nil
	protocolBytes int    // of the join that has got the id
}

// member is one member of the group.
type member struct {
	id               string
	instance         *string // group.instance.id of a static member (KIP-345); nil: a dynamic member
	clientID, host   string
	sessionTimeout   time.Duration
	rebalanceTimeout time.Duration
	protocols        []message.JoinGroupRequestProtocol
	assignment       []byte
	isNew            bool   // was added by its first join, and has not been in a generation yet
	memory           Memory // may be nil

	joinRequest, syncRequest Token         // requests without a response; 0: none
	sessionEnd               time.Duration // when the session ends; a heartbeat moves it
	// syncDeadline is the latest time at which the member may request its assignment of this
	// generation. It is 0 if no such request is awaited, for example because it has arrived.
	syncDeadline time.Duration
}

// Group is one group. The leader, if there is one, is always in members. The map staticMembers
// always has all static members.
type Group struct {
	id     string
	config Config
	state  State

	generation    int32
	protocolType  string
	protocol      *string // chosen for the generation
	leader        string  // member id; "": none
	members       map[string]*member
	staticMembers map[string]string    // instance to member id
	pendingIDs    map[string]pendingID // by id (KIP-394)
	changedAt     wire.Timestamp       // when the state last changed

	// The following fields are for the state PreparingRebalance, which is the join phase. If
	// waitsForMore is set, the phase lasts until joinDeadline, even if all members have joined
	// earlier. If memberAdded is set at that time, the phase is extended by InitialRebalanceDelay,
	// or by extensionLeft if that is less.
	joinDeadline  time.Duration // when the join phase ends at the latest, unless it is extended
	waitsForMore  bool          // the group was empty before this rebalance, so the rebalance waits for further members
	extensionLeft time.Duration // how long all further extensions together may be
	memberAdded   bool          // a member was added since the phase began or was last extended

	lastWriteID         uint64                  // the id of the last write; 0: there was none
	assignmentWrites    map[uint64]int32        // the generations whose assignments are being written, by the id of the write
	responsesAfterWrite map[uint64]JoinResponse // responses to static members, by the id of the write that must end first

	counts  counts
	effects []Effect // effects of the present step
}

// New returns an empty group.
func New(id string, c Config) *Group {
	return &Group{
		id: id, config: c, members: map[string]*member{}, staticMembers: map[string]string{}, pendingIDs: map[string]pendingID{},
		assignmentWrites: map[uint64]int32{}, responsesAfterWrite: map[uint64]JoinResponse{}, counts: counts{protocols: map[string]int{}, nextWake: never},
	}
}

// SetConfig changes the limits of the group. Members that it has stay.
func (g *Group) SetConfig(c Config) { g.config = c }

// Load returns the group that a GroupMetadata record describes. The sessions of its members begin
// now.
func Load(id string, c Config, v *record.GroupMetadataValue, now time.Duration) *Group {
	g := New(id, c)
	g.generation, g.protocolType, g.protocol = v.Generation, v.ProtocolType, v.Protocol
	g.changedAt = wire.Timestamp(v.CurrentStateTimestamp)
	if v.Leader != nil {
		g.leader = *v.Leader
	}
	for i := range v.Members {
		m := &v.Members[i]
		n := &member{
			id: m.MemberID, instance: m.GroupInstanceID, clientID: m.ClientID, host: m.ClientHost,
			sessionTimeout: time.Duration(m.SessionTimeout) * time.Millisecond, rebalanceTimeout: time.Duration(m.RebalanceTimeout) * time.Millisecond,
			assignment: append([]byte(nil), m.Assignment...),
		}
		if n.rebalanceTimeout < 0 {
			n.rebalanceTimeout = n.sessionTimeout
		}
		if v.Protocol != nil {
			g.setProtocols(n, []message.JoinGroupRequestProtocol{{Name: *v.Protocol, Metadata: append([]byte(nil), m.Subscription...)}})
		}
		g.renewSession(n, now)
		g.members[n.id] = n
		if n.instance != nil {
			g.staticMembers[*n.instance] = n.id
		}
	}
	if len(g.members) > 0 {
		g.state = Stable
	}
	return g
}

// ID returns the group's id.
func (g *Group) ID() string { return g.id }

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// State returns the group's state.
func (g *Group) State() State { return g.state }

// Generation returns the number of the present generation.
func (g *Group) Generation() int32 { return g.generation }

// ProtocolType returns the type of the group, for example "consumer"; "" if it never had a member.
func (g *Group) ProtocolType() string { return g.protocolType }

// ChangedAt returns when the group's state changed last, by the wall clock.
func (g *Group) ChangedAt() wire.Timestamp { return g.changedAt }

// AwaitsJoin reports whether a client was assigned a member id and has not joined yet.
func (g *Group) AwaitsJoin() bool { return len(g.pendingIDs) > 0 }

// takeEffects returns the effects of the present step, and clears them for the next one. If the
// group has no members and no assigned ids left, takeEffects also computes again when Wake is due,
// since the old time may come from a member that is gone.
func (g *Group) takeEffects() []Effect {
	if len(g.members)+len(g.pendingIDs) == 0 {
		g.counts.nextWake = g.findNextDue()
	}
	out := g.effects
	g.effects = nil
	return out
}

// sortedMembers returns the members, sorted by id, so that no effect depends on the order of a map.
func (g *Group) sortedMembers() []*member {
	out := make([]*member, 0, len(g.members))
	for _, m := range g.members {
		out = append(out, m)
	}
	sort.Slice(out, func(i, j int) bool { return out[i].id < out[j].id })
	return out
}

func (g *Group) setState(s State, wall wire.Timestamp) {
	if g.state == Dead {
		panic("group: a dead group cannot become " + s.String())
	}
	g.state, g.changedAt = s, wall
}

// findMember returns the member with an id. If the request also names an instance, this must be the
// instance of that member.
func (g *Group) findMember(id string, instance *string) (*member, wire.ErrorCode) {
	if instance != nil {
		owner, ok := g.staticMembers[*instance]
		switch {
		case !ok:
			return nil, wire.ErrUnknownMemberID
		case owner != id:
			return nil, wire.ErrFencedInstanceID
		}
	}
	m := g.members[id]
	if m == nil {
		return nil, wire.ErrUnknownMemberID
	}
	return m, wire.ErrNone
}

// renewSession lets a member's session end one session timeout from now.
func (g *Group) renewSession(m *member, now time.Duration) { g.setSessionEnd(m, now+m.sessionTimeout) }

func (g *Group) respondJoin(to Token, a message.JoinGroupResponse) {
	g.effects = append(g.effects, Effect{Join: &JoinResponse{to, a}})
}

func (g *Group) refuseJoin(to Token, member string, code wire.ErrorCode) {
	g.respondJoin(to, message.JoinGroupResponse{ErrorCode: code, GenerationID: -1, MemberID: member})
}

func (g *Group) respondSync(to Token, m *member) {
	a := message.SyncGroupResponse{ProtocolName: g.protocol, Assignment: m.assignment}
	if g.protocolType != "" {
		a.ProtocolType = &g.protocolType
	}
	g.effects = append(g.effects, Effect{Sync: &SyncResponse{to, a}})
}

func (g *Group) refuseSync(to Token, code wire.ErrorCode) {
	g.effects = append(g.effects, Effect{Sync: &SyncResponse{to, message.SyncGroupResponse{ErrorCode: code}}})
}

// writeMetadata adds a Write of the group's present state to the effects, and returns the id of
// that Write.
func (g *Group) writeMetadata() uint64 {
	g.lastWriteID++
	g.effects = append(g.effects, Effect{Write: &Write{ID: g.lastWriteID, Value: g.metadataRecord()}})
	return g.lastWriteID
}

// metadataRecord returns the record that describes the group.
func (g *Group) metadataRecord() record.GroupMetadataValue {
	v := record.GroupMetadataValue{ProtocolType: g.protocolType, Generation: g.generation, Protocol: g.protocol, CurrentStateTimestamp: int64(g.changedAt)}
	if g.leader != "" {
		leader := g.leader
		v.Leader = &leader
	}
	for _, m := range g.sortedMembers() {
		v.Members = append(v.Members, record.GroupMetadataValueMemberMetadata{
			MemberID: m.id, GroupInstanceID: m.instance, ClientID: m.clientID, ClientHost: m.host,
			RebalanceTimeout: int32(m.rebalanceTimeout / time.Millisecond), SessionTimeout: int32(m.sessionTimeout / time.Millisecond),
			Subscription: m.metadata(g.protocol), Assignment: m.assignment,
		})
	}
	return v
}

// metadata returns the metadata that a member sent for a protocol, for example its subscription.
func (m *member) metadata(protocol *string) []byte {
	if protocol != nil {
		for i := range m.protocols {
			if m.protocols[i].Name == *protocol {
				return m.protocols[i].Metadata
			}
		}
	}
	return []byte{}
}

// checkInvariants panics if an invariant does not hold. Tests call it after each step.
func (g *Group) checkInvariants() {
	g.checkCounts()
	if g.leader != "" && g.members[g.leader] == nil {
		panic(fmt.Sprintf("group %s: leader %s is no member", g.id, g.leader))
	}
	for instance, id := range g.staticMembers {
		m := g.members[id]
		if m == nil || m.instance == nil || *m.instance != instance {
			panic(fmt.Sprintf("group %s: instance %s is stored with the member id %s, but no member has this id and this instance", g.id, instance, id))
		}
	}
	for _, m := range g.members {
		if m.joinRequest != 0 && g.state != PreparingRebalance {
			panic(fmt.Sprintf("group %s: %s waits for a join response in state %s", g.id, m.id, g.state))
		}
		if m.syncRequest != 0 && g.state != CompletingRebalance {
			panic(fmt.Sprintf("group %s: %s waits for its assignment in state %s", g.id, m.id, g.state))
		}
		if m.instance != nil && g.staticMembers[*m.instance] != m.id {
			panic(fmt.Sprintf("group %s: %s is not the member that is stored for its instance", g.id, m.id))
		}
	}
	if g.state == Empty && len(g.members) > 0 || g.state == Stable && len(g.members) == 0 {
		panic(fmt.Sprintf("group %s: %s with %d members", g.id, g.state, len(g.members)))
	}
}
