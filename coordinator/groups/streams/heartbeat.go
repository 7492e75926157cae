package streams

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Client is who has sent a heartbeat.
type Client struct {
	consumer.Client
	Version int16 // of the request
	// TopologyMemory is reserved for the topology. The group sets it to nil if it keeps it. It may be nil.
	TopologyMemory classic.Memory
	// Reserve reserves memory for more tasks, or returns nil if there is none. If Reserve is nil, there is no limit.
	Reserve func(bytes int) classic.Memory
}

// Response is the response to a heartbeat, without the intervals and the acceptable lag.
type Response struct {
	message.StreamsGroupHeartbeatResponse
	// IsWaiting says that the member will probably get other tasks soon.
	IsWaiting bool
	// Pause is how long the member will get no tasks, because of the initial delay or a lack of memory.
	Pause time.Duration
	// MaxIntervalMs is the longest heartbeat interval with which the member keeps its session.
	MaxIntervalMs int32
	// LacksEnds says that a standby or warm-up task of the member needs [Group.NoteChangelogEnds].
	LacksEnds bool
	// MissingTopics are the internal topics that must be created. They must not be changed.
	MissingTopics []record.StreamsGroupTopologyValueTopicInfo
}

// Refused returns the response to a heartbeat that has failed. The text may be empty.
func Refused(code wire.ErrorCode, text string) *Response {
	a := &Response{StreamsGroupHeartbeatResponse: message.StreamsGroupHeartbeatResponse{ErrorCode: code, AcceptableRecoveryLag: -1, Status: []Status{}}}
	if text != "" {
		a.ErrorMessage = &text
	}
	return a
}

// Heartbeat handles a StreamsGroupHeartbeat request that has passed [Validate]. A request that is refused
// changes no record.
func (g *Group) Heartbeat(s *Step, c *Client, q *message.StreamsGroupHeartbeatRequest) (*Response, *consumer.Refusal) {
	a := &Response{StreamsGroupHeartbeatResponse: message.StreamsGroupHeartbeatResponse{MemberID: q.MemberID, MemberEpoch: q.MemberEpoch, AcceptableRecoveryLag: -1, Status: []Status{}}}
	if q.MemberEpoch < 0 {
		return a, g.leave(c, q)
	}
	m, owned, refusal := g.memberFor(s, c, q)
	if refusal != nil {
		return nil, refusal
	}
	// A heartbeat has only some of what the member keeps, so the largest reservation stays.
	if n := MemberBytes(q); c.Memory != nil && (m.memory == nil || n > m.memoryBytes) {
		replaceMemory(&m.memory, c.Memory)
		m.memoryBytes, c.Memory = n, nil
	}
	g.renewSession(s, m)
	if q.ShutdownApplication {
		g.shutdownBy = cmp.Or(g.shutdownBy, m.id)
	}
	isNew := m.description.RebalanceTimeoutMs == -1
	isChanged := g.describe(m, c, q) || isNew
	m.noteReport(q.MemberEpoch == 0, owned)
	g.noteProgress(m, q)
	if g.updateConditions(s) || isChanged || g.stored.Epoch == g.targetEpoch && m.hasFinishedWarmup(s) {
		g.raiseEpoch()
	}
	delay := g.updateTarget(s, c)
	// A member that has missed the response with its epoch first gets that again. After a further step,
	// it would be two epochs behind if this response were lost too, and would have to join again.
	before := m.assigned
	if hasMissedEpoch := q.MemberEpoch != 0 && q.MemberEpoch < m.epoch; !hasMissedEpoch {
		g.reconcile(s, m, owned, q.MemberEpoch == 0)
	}
	// Any response may be lost. So the assignment is in each one until the member has reported it.
	if !before.equal(m.assigned) {
		m.hasReported = false
	} else if owned != nil {
		m.hasReported = m.assigned.equal(owned)
	}
	if a.MemberEpoch = m.epoch; q.MemberEpoch == 0 || !m.hasReported {
		type ids = message.StreamsGroupHeartbeatResponseTaskIDs
		a.ActiveTasks, a.StandbyTasks, a.WarmupTasks = idsOf[ids](g.topology, m.assigned, active), idsOf[ids](g.topology, m.assigned, standby), idsOf[ids](g.topology, m.assigned, warmup)
	}
	// The rights of a stale member were checked for its own topology. So it learns no names of the group's topics,
	// and does not lend its rights to create them.
	isStale := m.description.TopologyEpoch < g.topology.Epoch
	if a.EndpointInformationEpoch = g.endpointsEpoch(); q.EndpointInformationEpoch != a.EndpointInformationEpoch && !isStale {
		a.PartitionsByUserEndpoint = g.allEndpoints()
	}
	a.Status = g.statuses(s, m, c.Version, delay)
	if !isStale {
		a.MissingTopics = g.layout.missing
	}
	a.IsWaiting = !g.isReconciled(m) || g.targetEpoch < g.stored.Epoch || a.MissingTopics != nil
	a.LacksEnds = m.lacksEnds()
	a.Pause, a.MaxIntervalMs = max(g.delayedUntil, g.taskMemory.retryAt, s.Now)-s.Now, int32(s.SessionTimeout.Milliseconds()/3)
	return a, nil
}

// memberFor returns the member that has sent a heartbeat, and the tasks that it reports; nil: it does not
// say. For a join, it adds the member.
func (g *Group) memberFor(s *Step, c *Client, q *message.StreamsGroupHeartbeatRequest) (m *member, owned holdings, refusal *consumer.Refusal) {
	if q.MemberEpoch == 0 {
		m, refusal = g.join(s, c, q)
		return m, holdings{}, refusal
	}
	if m, refusal = g.findMember(q.MemberID, q.InstanceID); refusal != nil {
		return nil, nil, refusal
	}
	if q.ActiveTasks != nil {
		owned = holdingsOf(g.topology, q.ActiveTasks, q.StandbyTasks, q.WarmupTasks)
	}
	if refusal = cmp.Or(m.checkEpoch(q.MemberEpoch, owned), g.checkTasks(s, m, q, owned)); refusal == nil {
		refusal = m.checkConnection(c.Connection)
	}
	switch {
	case refusal != nil || !m.isReportLost || owned != nil:
	case !m.isReportAsked: // after an error, the Java client sends all fields
		m.isReportAsked = true
		refusal = refuse(wire.ErrCoordinatorLoadInProgress, "The group was loaded again. Send a heartbeat with the member's tasks.")
	default: // other clients must not be refused for ever
		m.noteReport(false, m.assigned)
	}
	return m, owned, refusal
}

// checkTasks refuses a report of tasks that do not exist. A task that the member was given is accepted
// even so: its topic may have been replaced, or this broker's metadata may lag.
func (g *Group) checkTasks(s *Step, m *member, q *message.StreamsGroupHeartbeatRequest, owned holdings) *consumer.Refusal {
	l := g.currentLayout(s.Topics)
	if owned == nil || l.problem != nil {
		return nil
	}
	for _, ids := range slices.Concat(q.ActiveTasks, q.StandbyTasks, q.WarmupTasks) {
		if _, isKnown := g.topology.indexOf[ids.SubtopologyID]; !isKnown {
			return refuse(wire.ErrInvalidRequest, "Subtopology %s does not exist in the topology.", ids.SubtopologyID)
		}
	}
	for _, h := range owned {
		if i := h.task.subtopology(); !l.has(h.task) && !slices.ContainsFunc(g.holders[h.task], func(o holder) bool { return o.member == m }) {
			return refuse(wire.ErrInvalidRequest, "Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d", h.task.partition(), g.topology.Subtopologies[i].SubtopologyID, l.tasks[i])
		}
	}
	return nil
}

// statuses returns what a member must know besides its tasks. The parameter delay says why the target is not
// computed yet, or is "".
func (g *Group) statuses(s *Step, m *member, version int16, delay string) []Status {
	out := []Status{}
	own := m.description.TopologyEpoch
	if own < g.topology.Epoch {
		out = append(out, *statusOf(StatusStaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", own, g.topology.Epoch))
	}
	if delay != "" && len(m.assigned) == 0 { // with this status, a client stops all its tasks
		out = append(out, *statusOf(StatusAssignmentDelayed, "Assignment delayed due to the configured %s.", delay))
	}
	if problem := g.layout.problem; problem != nil && own < g.topology.Epoch {
		out = append(out, Status{StatusCode: problem.StatusCode, StatusDetail: "The topics of the group's topology are not ready."})
	} else if problem != nil {
		out = append(out, *problem)
	}
	if g.shutdownBy != "" {
		out = append(out, *statusOf(StatusShutdown, "Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", g.shutdownBy))
	}
	missing := slices.DeleteFunc(slices.Clone(s.RackTags), func(key string) bool { _, has := m.tag(key); return has })
	if len(missing) > 0 && version >= 1 { // older clients do not know the status
		const text = "Missing required client tags for rack-aware standby assignment: [%s]. Configure them via 'client.tag.<tagKey>' in your Streams config."
		out = append(out, *statusOf(StatusMissingClientTags, text, strings.Join(missing, ", ")))
	}
	return out
}
