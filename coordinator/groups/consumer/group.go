package consumer

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Config has the settings of a group.
type Config struct {
	SessionTimeout time.Duration
	// AssignmentInterval is the least time between two target assignments (KIP-1263).
	AssignmentInterval time.Duration
	MaxSize            int
	Assignors          []string // known to package assignor; the first is the default
}

// Topics is the metadata of topics at one time.
type Topics interface {
	// Version differs whenever another method may give another result.
	Version() int64
	// Topic returns the topic with a name, and whether there is one.
	Topic(name string) (assignor.Topic, bool)
	// Name returns the name of the topic with an id, or "".
	Name(id wire.TopicID) string
}

// Step has what a group needs from outside for one step.
type Step struct {
	classic.StepTime
	Config
	Topics Topics
}

// Refusal is the error of a request. A request that is refused changes nothing.
type Refusal struct {
	Code    wire.ErrorCode
	Message string
}

func refuse(code wire.ErrorCode, format string, args ...any) *Refusal {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}

type partition = wire.TopicIDPartition

// holdings has partitions, each with the epoch in which its member got it (KIP-1251).
type holdings map[partition]int32

func (h holdings) sorted() []partition { return slices.SortedFunc(maps.Keys(h), assignor.Compare) }

// isExactly reports whether a list has the partitions of h, each once, and no others. It sorts the list.
func (h holdings) isExactly(list []partition) bool {
	slices.SortFunc(list, assignor.Compare)
	return len(list) == len(h) && slices.Equal(list, h.sorted())
}

// memberState says how far a member is on the way to its target. The numbers are those in records.
type memberState int8

const (
	stable     memberState = iota // it has its target, as of its epoch
	unrevoked                     // it must give up partitions
	unreleased                    // it waits for partitions that others must give up
)

// These epochs in a heartbeat say that the member leaves, or that a static member will be back.
const (
	LeaveEpoch       = -1
	StaticLeaveEpoch = -2
)

const never = time.Duration(math.MaxInt64)

type member struct {
	id string
	// description is what the member has said of itself. Its topics are sorted. For a member of
	// this protocol, ClassicMemberMetadata is nil.
	description record.ConsumerGroupMemberMetadataValue

	state                memberState
	epoch, previousEpoch int32
	assigned, revoking   holdings
	target               []partition // sorted
	hasTarget            bool

	// The rest is not stored.
	hasReported bool // its last report of its partitions has matched assigned, which has not changed since
	wasTold     bool // a client with IsToldOnce has got assigned on its present connection
	memory      classic.Memory
	// regexMemory covers a regular expression that came in another heartbeat than the names.
	regexMemory classic.Memory
	sessionEnd  time.Duration
	// deadline is when the member is removed unless it has given up its partitions, or, as a classic
	// member, has sent the JoinGroup or SyncGroup request that is awaited.
	deadline time.Duration
	// connection is that of its last heartbeat, and doubted is that of the last one that was refused
	// as late.
	connection, doubted uint64
}

func newMember(id string) *member {
	return &member{id: id, description: record.ConsumerGroupMemberMetadataValue{RebalanceTimeoutMs: -1}, previousEpoch: -1, deadline: never}
}

func (m *member) isClassic() bool { return m.description.ClassicMemberMetadata != nil }

func (m *member) regex() string { return textOf(m.description.SubscribedTopicRegex) }

func textOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// setMemory replaces all memory of a member.
func (m *member) setMemory(next classic.Memory) {
	replaceMemory(&m.memory, next)
	replaceMemory(&m.regexMemory, nil)
}

func replaceMemory(held *classic.Memory, next classic.Memory) {
	if *held != nil {
		(*held).Release()
	}
	*held = next
}

// Group is one group.
type Group struct {
	id           string
	epoch        int32
	metadataHash int64 // of the subscribed topics, as of the epoch
	targetEpoch  int32
	targetAt     wire.Timestamp // when the target was computed; 0: not known

	members  map[string]*member
	resolved map[string]*record.ConsumerGroupRegularExpressionValue // by regular expression

	// These are computed from the members: see index.
	static         map[string]*member    // by instance id
	owners         map[partition]*member // who has a partition assigned, or must still give it up
	subscribers    map[string]int        // by topic, without regular expressions
	regexUsers     map[string]int
	assignorVotes  map[string]int
	protocols      map[string]int // how many classic members support each
	classicMembers int

	hashedVersion int64         // of the topics for which metadataHash was computed; -1: it is due
	nextWake      time.Duration // no member is removed before
	changed       changes
}

// New returns a group without members. It has not been written yet.
func New(id string) *Group {
	g := newGroup(id)
	g.epoch, g.targetEpoch = 1, 1
	g.changed.mark(groupRecord, "")
	g.changed.mark(targetEpochRecord, "")
	return g
}

func newGroup(id string) *Group {
	return &Group{
		id: id, members: map[string]*member{}, resolved: map[string]*record.ConsumerGroupRegularExpressionValue{},
		static: map[string]*member{}, owners: map[partition]*member{}, subscribers: map[string]int{}, regexUsers: map[string]int{}, protocols: map[string]int{}, assignorVotes: map[string]int{},
		hashedVersion: -1, nextWake: never, changed: changes{},
	}
}

// ID returns the group's id.
func (g *Group) ID() string { return g.id }

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// State returns Kafka's name of the group's state.
func (g *Group) State() string {
	switch {
	case len(g.members) == 0:
		return "Empty"
	case g.epoch > g.targetEpoch:
		return "Assigning"
	}
	for _, m := range g.members {
		if !g.isReconciled(m) {
			return "Reconciling"
		}
	}
	return "Stable"
}

func (g *Group) isReconciled(m *member) bool { return m.state == stable && m.epoch == g.targetEpoch }

// sortedMembers returns the members by id, so that no result depends on the order of a map.
func (g *Group) sortedMembers() []*member {
	out := make([]*member, 0, len(g.members))
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		out = append(out, g.members[id])
	}
	return out
}

// index adds the description of a member to the counts of the group, or removes it if by is -1.
func (g *Group) index(m *member, by int) {
	count := func(counts map[string]int, name string) {
		if counts[name] += by; counts[name] == 0 {
			delete(counts, name)
		}
	}
	d := &m.description
	for _, topic := range d.SubscribedTopicNames {
		count(g.subscribers, topic)
	}
	if m.regex() != "" {
		count(g.regexUsers, m.regex())
	}
	if d.ServerAssignor != nil {
		count(g.assignorVotes, *d.ServerAssignor)
	}
	if m.isClassic() {
		g.classicMembers += by
		for _, p := range d.ClassicMemberMetadata.SupportedProtocols {
			count(g.protocols, p.Name)
		}
	}
	if d.InstanceID != nil && by > 0 {
		g.static[*d.InstanceID] = m
	} else if d.InstanceID != nil && g.static[*d.InstanceID] == m {
		delete(g.static, *d.InstanceID)
	}
}

// add adds a member with its partitions.
func (g *Group) add(m *member) {
	g.members[m.id] = m
	g.index(m, 1)
	g.hold(m, m.assigned, m.revoking)
}

// hold replaces the partitions of a member.
func (g *Group) hold(m *member, assigned, revoking holdings) {
	for _, h := range []holdings{m.assigned, m.revoking} {
		for p := range h {
			if g.owners[p] == m {
				delete(g.owners, p)
			}
		}
	}
	m.assigned, m.revoking = assigned, revoking
	for _, h := range []holdings{assigned, revoking} {
		for p := range h {
			g.owners[p] = m
		}
	}
}

// remove removes a member. Its partitions are free at once.
func (g *Group) remove(m *member) {
	g.index(m, -1)
	g.hold(m, nil, nil)
	m.setMemory(nil)
	delete(g.members, m.id)
	g.changed.markMember(m.id)
	g.forgetUnusedRegex(m.regex())
	g.raiseEpoch()
	if len(g.members) == 0 { // there is nothing to assign
		// A map does not shrink, and an empty group stays for days.
		g.owners = map[partition]*member{}
		g.subscribers = map[string]int{}
		g.targetEpoch, g.targetAt = g.epoch, 0
		g.changed.mark(targetEpochRecord, "")
	}
}

// rename gives a static member the id with which it has come back.
func (g *Group) rename(m *member, id string) {
	g.changed.markMember(m.id)
	delete(g.members, m.id)
	m.id, m.epoch, m.previousEpoch, m.connection = id, 0, 0, 0
	g.members[id] = m
	g.changed.markMember(id)
}

// raiseEpoch makes a new target due.
func (g *Group) raiseEpoch() {
	g.epoch++
	g.hashedVersion = -1
	g.changed.mark(groupRecord, "")
}

// renewSession lets a member's session end one session timeout from now.
func (g *Group) renewSession(s *Step, m *member) {
	timeout := s.SessionTimeout
	if m.isClassic() {
		timeout = time.Duration(m.description.ClassicMemberMetadata.SessionTimeoutMs) * time.Millisecond
	}
	m.sessionEnd = s.Now + timeout
	g.nextWake = min(g.nextWake, m.sessionEnd)
}

// startDeadline gives a member its rebalance timeout, unless that runs already.
func (g *Group) startDeadline(s *Step, m *member) {
	m.deadline = min(m.deadline, s.Now+time.Duration(m.description.RebalanceTimeoutMs)*time.Millisecond)
	g.nextWake = min(g.nextWake, m.deadline)
}

// NextDue returns when [Group.Wake] must be called next, and whether it must be.
func (g *Group) NextDue() (time.Duration, bool) { return g.nextWake, g.nextWake != never }

// Removal names a member that Wake has removed, and the reason.
type Removal struct{ Member, Reason string }

// maxRemovals limits the members that one call of Wake removes, so that their tombstones fit a batch.
const maxRemovals = 200

// Postpone makes the next call of Wake due in a moment.
func (g *Group) Postpone(now time.Duration) { g.nextWake = now + 10*time.Millisecond }

// Wake removes the members whose session has ended, or that have held up a rebalance for too long.
func (g *Group) Wake(s *Step) (removed []Removal) {
	g.nextWake = never
	for _, m := range g.sortedMembers() {
		switch {
		case len(removed) == maxRemovals:
			g.Postpone(s.Now)
		case m.sessionEnd <= s.Now:
			removed = append(removed, Removal{m.id, "its session has ended"})
			g.remove(m)
		case m.deadline <= s.Now:
			removed = append(removed, Removal{m.id, "it did not follow a rebalance within its rebalance timeout"})
			g.remove(m)
		default:
			g.nextWake = min(g.nextWake, m.sessionEnd, m.deadline)
		}
	}
	return removed
}

// Stop releases the memory of the members. The group is not used afterwards.
func (g *Group) Stop() {
	for _, m := range g.members {
		m.setMemory(nil)
	}
}
