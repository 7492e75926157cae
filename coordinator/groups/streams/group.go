package streams

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Config has the settings of a group.
type Config struct {
	SessionTimeout time.Duration
	// HeartbeatInterval is the longest interval that the members of a stable group are given.
	HeartbeatInterval time.Duration
	// AssignmentInterval is the least time between two target assignments (KIP-1263).
	AssignmentInterval time.Duration
	// InitialDelay is how long the first assignment waits for more members. With DelaysOnlyState,
	// that of a topology without state does not wait.
	InitialDelay    time.Duration
	DelaysOnlyState bool
	MaxSize         int
	Standbys        int      // for each stateful task
	RackTags        []string // the client tags over whose values the copies of a task are spread
	// Warmups is how many tasks may be warmed up at a time. AcceptableLag is the lag, in records,
	// at which a copy has caught up. After WarmupTimeout, a task moves although its copy has not.
	Warmups       int
	AcceptableLag int64
	WarmupTimeout time.Duration
}

// Step has what a group needs from outside for one step.
type Step struct {
	classic.StepTime
	Config
	Topics consumer.Topics
}

func refuse(code wire.ErrorCode, format string, args ...any) *consumer.Refusal {
	return &consumer.Refusal{Code: code, Message: fmt.Sprintf(format, args...)}
}

// memberState says how far a member is on the way to its target. The numbers are those in records.
type memberState int8

const (
	stable     memberState = iota + 1 // it has its target, as of its epoch
	unrevoked                         // it must give up tasks
	unreleased                        // it waits for tasks that others must give up
)

const never = time.Duration(math.MaxInt64)

type member struct {
	id          string
	description record.StreamsGroupMemberMetadataValue // its tags are sorted

	state                memberState
	epoch, previousEpoch int32
	// A task that changes from active to standby is in both assigned and revoking.
	assigned, revoking holdings
	target             holdings
	hasTarget          bool

	// The rest is not stored.
	hasReported bool // its last report has matched assigned, which has not changed since
	// isReportLost says that the member was loaded, and has not reported its tasks since. isReportAsked
	// says that a heartbeat was refused for that.
	isReportLost, isReportAsked bool
	offsets, endOffsets         map[task]wire.Offset   // as it has reported them last
	warmingSince                map[task]time.Duration // for the warm-up tasks of its target
	leadersEnds                 map[task]wire.Offset   // for its standby and warm-up tasks, from the leaders of their changelogs
	endpointHash                uint32                 // its part of Group.endpointsHash
	memory                      classic.Memory
	memoryBytes                 int
	heardAt, sessionEnd         time.Duration
	// deadline is when the member is removed unless it has followed the rebalance.
	deadline time.Duration
	// connection is that of its last heartbeat, and doubted is that of the last one that was refused
	// as late.
	connection, doubted uint64
}

func newMember(id string) *member {
	return &member{id: id, description: record.StreamsGroupMemberMetadataValue{RebalanceTimeoutMs: -1}, state: stable, previousEpoch: -1, deadline: never}
}

// isAway reports whether a static member has left, and is expected back.
func (m *member) isAway() bool { return m.epoch == consumer.StaticLeaveEpoch }

// isSilent reports whether a member has missed several heartbeats, and has probably died.
func (m *member) isSilent(s *Step) bool { return s.Now-m.heardAt > 3*s.HeartbeatInterval+time.Second }

// process returns the id of a member's process. A member that names none is a process of its own.
func (m *member) process() string {
	if m.description.ProcessID == "" {
		return m.id
	}
	return m.description.ProcessID
}

func textOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func replaceMemory(held *classic.Memory, next classic.Memory) {
	if *held != nil {
		(*held).Release()
	}
	*held = next
}

// holder is a member that has a task assigned, or must still give it up.
type holder struct {
	*member
	isActive bool
}

// Group is one group.
type Group struct {
	id string
	// stored has the group's epoch, and what the target depends on besides the members, as of that epoch.
	stored      record.StreamsGroupMetadataValue
	targetEpoch int32
	targetAt    wire.Timestamp // when the target was computed; 0: not known
	topology    *topology      // nil until the first member joins
	members     map[string]*member

	// These are computed from the members.
	static        map[string]*member // by instance id
	holders       map[task][]holder
	endpointsHash uint32
	endpoints     []endpointPartitions // nil: it must be built

	layout        *layout // nil: it must be computed
	layoutVersion int64   // of the topics for which layout was computed

	topologyMemory classic.Memory
	taskMemory     taskMemory
	delayedUntil   time.Duration // the end of the initial delay
	shutdownBy     string        // the member that has asked all to shut down, or ""
	nextWake       time.Duration // no member is removed before
	changed        changes
}

// New returns a group without members. It has not been written yet.
func New(id string) *Group {
	g := newGroup(id)
	g.stored.Epoch, g.targetEpoch = 1, 1
	g.changed.mark(groupRecord, "")
	g.changed.mark(targetEpochRecord, "")
	return g
}

func newGroup(id string) *Group {
	g := &Group{id: id, members: map[string]*member{}, static: map[string]*member{}, holders: map[task][]holder{}, nextWake: never, changed: changes{}}
	g.stored.SetDefaults()
	return g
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
	case g.stored.ValidatedTopologyEpoch != g.topology.Epoch:
		return "NotReady"
	case g.stored.Epoch > g.targetEpoch:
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

// add adds a member with its tasks.
func (g *Group) add(m *member) {
	g.members[m.id] = m
	if instance := m.description.InstanceID; instance != nil {
		g.static[*instance] = m
	}
	assigned, revoking := m.assigned, m.revoking
	m.assigned, m.revoking, m.endpointHash = nil, nil, 0
	g.hold(m, assigned, revoking)
}

// hold replaces the tasks of a member.
func (g *Group) hold(m *member, assigned, revoking holdings) {
	g.updateHolders(m, m.assigned, assigned)
	g.updateHolders(m, m.revoking, revoking)
	m.assigned, m.revoking = assigned, revoking
	g.updateEndpoint(m)
}

// updateHolders follows a change of one of a member's lists. It touches only the tasks that differ, since each
// access to the map of a large group misses the processor's cache.
func (g *Group) updateHolders(m *member, old, next holdings) {
	for len(old) > 0 || len(next) > 0 {
		switch {
		case len(old) > 0 && len(next) > 0 && old[0].task == next[0].task && old[0].isActive() == next[0].isActive():
			old, next = old[1:], next[1:]
		case len(next) == 0 || len(old) > 0 && old[0].task <= next[0].task:
			t := old[0].task
			if holders := g.holders[t]; len(holders) == 1 {
				delete(g.holders, t)
			} else {
				i := slices.Index(holders, holder{m, old[0].isActive()})
				g.holders[t] = slices.Delete(holders, i, i+1)
			}
			old = old[1:]
		default:
			t := next[0].task
			g.holders[t] = append(g.holders[t], holder{m, next[0].isActive()})
			next = next[1:]
		}
	}
}

// remove removes a member. Its tasks are free at once.
func (g *Group) remove(m *member) {
	if instance := m.description.InstanceID; instance != nil && g.static[*instance] == m {
		delete(g.static, *instance)
	}
	m.description.UserEndpoint = nil
	g.hold(m, nil, nil)
	replaceMemory(&m.memory, nil)
	delete(g.members, m.id)
	g.changed.markMember(m.id)
	g.raiseEpoch()
	if len(g.members) == 0 { // there is nothing to assign
		g.targetEpoch, g.targetAt, g.layout = g.stored.Epoch, 0, nil
		g.taskMemory.release()
		// A map does not shrink, and an empty group stays for days.
		g.holders = map[task][]holder{}
		g.changed.mark(targetEpochRecord, "")
	}
	g.endShutdown()
}

// endShutdown forgets a request to shut down when no member runs any more, so that the application can be
// started again.
func (g *Group) endShutdown() {
	if g.shutdownBy != "" && g.allMembers((*member).isAway) {
		g.shutdownBy = ""
	}
}

func (g *Group) allMembers(is func(*member) bool) bool {
	for _, m := range g.members {
		if !is(m) {
			return false
		}
	}
	return true
}

// raiseEpoch makes a new target due.
func (g *Group) raiseEpoch() {
	g.stored.Epoch++
	g.changed.mark(groupRecord, "")
}

// renewSession lets a member's session end one session timeout from now.
func (g *Group) renewSession(s *Step, m *member) {
	m.heardAt, m.sessionEnd = s.Now, s.Now+s.SessionTimeout
	g.nextWake = min(g.nextWake, m.sessionEnd)
}

// startDeadline gives a member its rebalance timeout, unless that runs already.
func (g *Group) startDeadline(s *Step, m *member) {
	m.deadline = min(m.deadline, s.Now+time.Duration(m.description.RebalanceTimeoutMs)*time.Millisecond)
	g.nextWake = min(g.nextWake, m.deadline)
}

// NextDue returns when [Group.Wake] must be called next, and whether it must be.
func (g *Group) NextDue() (time.Duration, bool) { return g.nextWake, g.nextWake != never }

// maxRemovals limits the members that one call of Wake removes, so that their tombstones fit a batch.
const maxRemovals = 200

// Postpone makes the next call of Wake due in a moment.
func (g *Group) Postpone(now time.Duration) { g.nextWake = now + 10*time.Millisecond }

// Wake removes the members whose session has ended, or that have held up a rebalance for too long.
func (g *Group) Wake(now time.Duration) (removed []consumer.Removal) {
	g.nextWake = never
	for _, m := range g.sortedMembers() {
		switch {
		case len(removed) == maxRemovals:
			g.Postpone(now)
		case m.sessionEnd <= now:
			removed = append(removed, consumer.Removal{Member: m.id, Reason: "its session has ended"})
			g.remove(m)
		case m.deadline <= now:
			removed = append(removed, consumer.Removal{Member: m.id, Reason: "it did not follow a rebalance within its rebalance timeout"})
			g.remove(m)
		default:
			g.nextWake = min(g.nextWake, m.sessionEnd, m.deadline)
		}
	}
	return removed
}

// Stop releases the memory of the members, the topology and its tasks. The group is not used afterwards.
func (g *Group) Stop() {
	replaceMemory(&g.topologyMemory, nil)
	g.taskMemory.release()
	for _, m := range g.members {
		replaceMemory(&m.memory, nil)
	}
}
