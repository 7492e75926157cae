package differential

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

type (
	streamsRequest  = message.StreamsGroupHeartbeatRequest
	streamsResponse = message.StreamsGroupHeartbeatResponse
	streamsTasks    = message.StreamsGroupHeartbeatRequestTaskIDs
	streamsKeyValue = message.StreamsGroupHeartbeatRequestKeyValue
)

// streamsScript is like script, for a streams group. The verbs are the keys of streamsVerbs and of
// scriptVerbs. The group has no initial delay and no least time between two assignments, since
// Kafka's answers would depend on the time.
//
// The transcript shows how many tasks a member has, but not which ones.
func streamsScript(name, steps string) testcase {
	return testcase{name, func(e *env) {
		s := newStreamsRun(newScriptRun(e))
		s.removeDelays()
		s.runSteps(steps, s.step)
	}}
}

// streamsScriptWithDelays is like streamsScript, for a group that has no settings of its own.
func streamsScriptWithDelays(name, steps string) testcase {
	return testcase{name, func(e *env) {
		s := newStreamsRun(newScriptRun(e))
		s.runSteps(steps, s.step)
	}}
}

type streamsRun struct {
	*scriptRun
	threads map[string]*streamsMember
}

// streamsMember has what a member was told. The embedded member has its active tasks of the first
// subtopology, as partitions of the topic t.
type streamsMember struct {
	*scriptMember
	tasks, priorTasks taskLists // by the last assignment that was a change, and by the one before it
	endpointEpoch     int32
	endpoints         string // the last list, as text
}

// taskLists has active, standby and warm-up tasks.
type taskLists [3][]streamsTasks

var taskRoles = [3]string{"active", "standby", "warmup"}

func newStreamsRun(s *scriptRun) *streamsRun {
	return &streamsRun{scriptRun: s, threads: map[string]*streamsMember{}}
}

func (s *streamsRun) removeDelays() {
	s.setOnGroup("streams.initial.rebalance.delay.ms", "0")
	s.setOnGroup("streams.assignment.interval.ms", "0")
}

func (s *streamsRun) step(who, verb string, o stepOptions) {
	if s.threads[who] == nil {
		s.threads[who] = &streamsMember{scriptMember: s.member(who), endpointEpoch: -1}
	}
	if run := streamsVerbs[verb]; run != nil {
		run(s, s.threads[who], o)
		return
	}
	scriptVerbs[verb](s.scriptRun, s.member(who), o)
}

var streamsJoinOptions = stepOptions{"epoch": "0", "topology": "t", "timeout": "60000", "owns": "none"}

var streamsVerbs = map[string]func(s *streamsRun, m *streamsMember, o stepOptions){
	"join":  streamsHeartbeatWith(streamsJoinOptions),
	"beat":  streamsHeartbeatWith(nil),
	"ack":   streamsHeartbeatWith(stepOptions{"owns": "assigned"}),
	"leave": streamsHeartbeatWith(stepOptions{"epoch": "-1"}),
	"await": (*streamsRun).await, "describe": (*streamsRun).describe, "topics": (*streamsRun).showTopics,
	"create": func(s *streamsRun, _ *streamsMember, o stepOptions) {
		name := o["topic"]
		s.topics[name] = s.createTopic(name, o.number("n", 4))
		s.awaitAtCoordinator(s.topics[name])
	},
	// use changes settings of the group, and waits until they are in force.
	"use": func(s *streamsRun, _ *streamsMember, o stepOptions) {
		for name, value := range o {
			s.setOnGroup(name, value)
		}
	},
	"push": func(s *streamsRun, m *streamsMember, o stepOptions) {
		s.doHighest(&message.StreamsGroupTopologyDescriptionUpdateRequest{GroupID: *o.text("group", &s.group), MemberID: *o.text("id", &m.id)})
	},
	"ConsumerGroupHeartbeat": func(s *streamsRun, m *streamsMember, o stepOptions) {
		scriptVerbs[cmp.Or(o["as"], "join")](s.scriptRun, m.scriptMember, o)
	},
	"ConsumerGroupDescribe": func(s *streamsRun, m *streamsMember, o stepOptions) { s.scriptRun.describe(m.scriptMember, o) },
	"ShareGroupHeartbeat": func(s *streamsRun, m *streamsMember, _ stepOptions) {
		q := &message.ShareGroupHeartbeatRequest{GroupID: s.group, MemberID: m.id, SubscribedTopicNames: s.topicNames("t")}
		a := roundTrip[*message.ShareGroupHeartbeatResponse](s.env, q, 1)
		s.writeResult(a.ErrorCode, a.ErrorMessage, "joined")
	},
	"ShareGroupDescribe": func(s *streamsRun, _ *streamsMember, _ stepOptions) {
		s.doHighest(&message.ShareGroupDescribeRequest{GroupIDs: []string{s.group}})
	},
}

func streamsHeartbeatWith(defaults stepOptions) func(*streamsRun, *streamsMember, stepOptions) {
	return func(s *streamsRun, m *streamsMember, o stepOptions) {
		for name, value := range defaults {
			o[name] = *cmp.Or(o.text(name, &value), ptr("null"))
		}
		q := s.heartbeat(m, o)
		a := roundTrip[*streamsResponse](s.env, q, int16(o.number("v", int32(s.version(q.APIKey())))))
		if _, isLost := o["lost"]; !isLost {
			s.take(m, q, a)
		}
		s.writeResponse(m, a, o)
	}
}

// heartbeat returns a request. A member joins as a process of its own, unless the option process
// names another. The options active, standby and warmup replace one of the lists that owns gives.
func (s *streamsRun) heartbeat(m *streamsMember, o stepOptions) *streamsRequest {
	q := &streamsRequest{
		GroupID: *o.text("group", &s.group), MemberID: *o.text("id", &m.id), MemberEpoch: o.number("epoch", m.epoch),
		InstanceID: o.text("instance", m.instance), RackID: o.text("rack", nil), RebalanceTimeoutMs: o.number("timeout", -1),
		EndpointInformationEpoch: o.number("endpoint-epoch", m.endpointEpoch), Topology: s.topology(o), ProcessID: o.text("process", nil),
		ClientTags: keyValues(o.text("tags", nil)), TaskOffsets: taskOffsets(o.text("offsets", nil)), TaskEndOffsets: taskOffsets(o.text("ends", nil)),
	}
	if q.MemberEpoch == 0 {
		q.ProcessID = o.text("process", ptr("of-"+m.id))
	}
	if port := o.number("port", 0); port != 0 {
		q.UserEndpoint = &message.StreamsGroupHeartbeatRequestEndpoint{Host: "host", Port: uint16(port)}
	}
	_, q.ShutdownApplication = o["shutdown"]
	owned := map[string]taskLists{"none": {{}, {}, {}}, "assigned": m.tasks, "prior": m.priorTasks}[o["owns"]]
	for i, role := range taskRoles {
		if _, isGiven := o[role]; isGiven {
			owned[i] = parseTasks(o.text(role, nil))
		}
	}
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = owned[0], owned[1], owned[2]
	return q
}

// items returns the parts of a list with commas.
func items(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// parseList converts each item of a list. The result is nil only if list is nil.
func parseList[T any](list *string, parse func(item string) T) []T {
	if list == nil {
		return nil
	}
	out := []T{}
	for _, item := range items(*list) {
		out = append(out, parse(item))
	}
	return out
}

// keyValues reads "KEY:VALUE,...".
func keyValues(list *string) []streamsKeyValue {
	return parseList(list, func(item string) streamsKeyValue {
		key, value, _ := strings.Cut(item, ":")
		return streamsKeyValue{Key: key, Value: value}
	})
}

// parseTask reads "SUBTOPOLOGY_PARTITION[:OFFSET]".
func parseTask(item string) (t message.StreamsGroupHeartbeatRequestTaskOffset) {
	t.SubtopologyID, item, _ = strings.Cut(item, "_")
	partition, offset, _ := strings.Cut(item, ":")
	t.Partition, t.Offset = wire.Partition(parseNumber(partition)), wire.Offset(parseNumber(offset))
	return t
}

func taskOffsets(list *string) []message.StreamsGroupHeartbeatRequestTaskOffset {
	return parseList(list, parseTask)
}

func parseTasks(list *string) []streamsTasks {
	return parseList(list, func(item string) streamsTasks {
		t := parseTask(item)
		return streamsTasks{SubtopologyID: t.SubtopologyID, Partitions: []wire.Partition{t.Partition}}
	})
}

// take notes a response, as a client does.
func (s *streamsRun) take(m *streamsMember, q *streamsRequest, a *streamsResponse) {
	if a.ErrorCode != wire.ErrNone {
		return
	}
	m.epoch, m.instance, m.endpointEpoch = a.MemberEpoch, q.InstanceID, a.EndpointInformationEpoch
	if a.PartitionsByUserEndpoint != nil {
		m.endpoints = s.renderEndpoints(a)
	}
	tasks := tasksOf(a)
	if a.ActiveTasks == nil || m.tasks[0] != nil && fmt.Sprint(tasks) == fmt.Sprint(m.tasks) {
		return
	}
	m.priorTasks, m.tasks = m.tasks, tasks
	m.prior, m.assigned = m.assigned, nil
	for _, t := range tasks[0] {
		for _, p := range t.Partitions {
			if t.SubtopologyID == "0" {
				m.assigned = append(m.assigned, wire.TopicIDPartition{Topic: s.topics["t"].id, Partition: p})
			}
		}
	}
}

func tasksOf(a *streamsResponse) (tasks taskLists) {
	for i, list := range [3][]message.StreamsGroupHeartbeatResponseTaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		if list != nil {
			tasks[i] = []streamsTasks{}
		}
		for _, t := range list {
			tasks[i] = append(tasks[i], streamsTasks(t))
		}
	}
	return tasks
}

func countTasks(list []streamsTasks) (n int) {
	for _, t := range list {
		n += len(t.Partitions)
	}
	return n
}

// counts returns the number of tasks in each list that is not null, each after a comma.
func (l taskLists) counts() (text string) {
	for i, list := range l {
		if list != nil {
			text += fmt.Sprintf(", %d %s", countTasks(list), taskRoles[i])
		}
	}
	return text
}

// writeResponse writes the epoch, the tasks and the statuses. The option show adds: "interval",
// "limits", "endpoints" as the member now knows them, and "sent" for whether the response has them.
func (s *streamsRun) writeResponse(m *streamsMember, a *streamsResponse, o stepOptions) {
	text := fmt.Sprintf("epoch %d%s", a.MemberEpoch, tasksOf(a).counts())
	if want := *o.text("id", &m.id); a.MemberID != want {
		text += fmt.Sprintf(", member id %q", a.MemberID)
	}
	if a.Status == nil {
		text += ", null statuses"
	}
	if a.TopologyDescriptionRequired {
		text += ", description required"
	}
	for _, what := range items(o["show"]) {
		text += ", " + map[string]string{
			"interval":  fmt.Sprint("interval ", a.HeartbeatIntervalMs),
			"limits":    fmt.Sprintf("offsets every %d ms, lag %d, legacy lag %d", a.TaskOffsetIntervalMs, a.AcceptableRecoveryLag, a.AcceptableRecoveryLagLegacy),
			"endpoints": "endpoints [" + m.endpoints + "]",
			"sent":      fmt.Sprint("endpoints sent: ", a.PartitionsByUserEndpoint != nil),
		}[what]
	}
	s.writeResult(a.ErrorCode, a.ErrorMessage, "%s", text)
	s.writeStatuses(a)
}

// missingInternalPattern matches the names in a status about internal topics. Kafka takes them from
// a hash table, so their order differs from run to run.
var missingInternalPattern = regexp.MustCompile(`(are missing: |CREATE on topics )([\w.-]*\w(, [\w.-]*\w)*)( and \d+ additional)?`)

func (s *streamsRun) writeStatuses(a *streamsResponse) {
	for _, status := range a.Status {
		detail := missingInternalPattern.ReplaceAllStringFunc(s.maskText(status.StatusDetail), func(match string) string {
			parts := missingInternalPattern.FindStringSubmatch(match)
			names := slices.Sorted(strings.SplitSeq(parts[2], ", "))
			if parts[4] != "" {
				return fmt.Sprintf("%s<%d topics>%s", parts[1], len(names), parts[4])
			}
			return parts[1] + strings.Join(names, ", ")
		})
		fmt.Fprintf(&s.transcript, "  status %d\n    StatusDetail: %q\n", status.StatusCode, detail)
	}
}

// renderEndpoints returns, for each endpoint, the number of its partitions of each topic.
func (s *streamsRun) renderEndpoints(a *streamsResponse) string {
	render := func(list []message.StreamsGroupHeartbeatResponseTopicPartition) (out []string) {
		for _, t := range list {
			out = append(out, fmt.Sprintf("%s:%d", strings.TrimPrefix(t.Topic, s.name+"."), len(t.Partitions)))
		}
		slices.Sort(out)
		return out
	}
	var all []string
	for _, e := range a.PartitionsByUserEndpoint {
		all = append(all, fmt.Sprintf("%s:%d active %v standby %v", e.UserEndpoint.Host, e.UserEndpoint.Port, render(e.ActivePartitions), render(e.StandbyPartitions)))
	}
	slices.Sort(all)
	return strings.Join(all, "; ")
}

// await sends heartbeats that report the member's tasks, until it gets an error, or has as many
// active tasks as the option n says, or a status has the text in the option detail. An underscore
// in that text stands for a space.
func (s *streamsRun) await(m *streamsMember, o stepOptions) {
	o["owns"] = "assigned"
	q := s.heartbeat(m, o)
	hasDetail := func(status message.StreamsGroupHeartbeatResponseStatus) bool {
		return o["detail"] != "" && strings.Contains(status.StatusDetail, strings.ReplaceAll(o["detail"], "_", " "))
	}
	a := repeatUntil(s.env, q, s.version(q.APIKey()), func(a *streamsResponse) bool {
		s.take(m, q, a)
		*q = *s.heartbeat(m, o)
		return a.ErrorCode != wire.ErrNone || countTasks(m.tasks[0]) == int(o.number("n", -1)) || slices.ContainsFunc(a.Status, hasDetail)
	})
	s.writeResult(a.ErrorCode, a.ErrorMessage, "%s", strings.TrimPrefix(m.tasks.counts(), ", "))
	s.writeStatuses(a)
}

// describe writes the state and the epochs of the group, and the tasks of its members. With the
// option full, it writes all fields of the response. With full=members it leaves out the topology,
// in which Kafka shows the counts of partitions only after a later write to the group's partition.
func (s *streamsRun) describe(_ *streamsMember, o stepOptions) {
	q := &message.StreamsGroupDescribeRequest{GroupIDs: []string{*o.text("group", &s.group)}}
	_, q.IncludeAuthorizedOperations = o["operations"]
	_, q.IncludeTopologyDescription = o["description"]
	if _, isTwice := o["twice"]; isTwice {
		q.GroupIDs = append(q.GroupIDs, s.unique("unknown"), s.group)
	}
	a := roundTrip[*message.StreamsGroupDescribeResponse](s.env, q, int16(o.number("v", int32(s.version(q.APIKey())))))
	slices.SortFunc(a.Groups, func(x, y message.StreamsGroupDescribeResponseGroup) int { return cmp.Compare(x.GroupID, y.GroupID) })
	for n := range a.Groups {
		g := &a.Groups[n]
		if o["full"] == "members" {
			g.Topology = nil
		}
		for i := range cmp.Or(g.Topology, &message.StreamsGroupDescribeResponseTopology{}).Subtopologies {
			sub := &g.Topology.Subtopologies[i]
			sub.SubtopologyID = "#" + sub.SubtopologyID // or "1" is taken for the id of the broker
		}
		s.writeResult(g.ErrorCode, g.ErrorMessage, "%s, epoch %d, assignment epoch %d", g.GroupState, g.GroupEpoch, g.AssignmentEpoch)
		slices.SortFunc(g.Members, func(x, y message.StreamsGroupDescribeResponseMember) int { return cmp.Compare(x.MemberID, y.MemberID) })
		for i := range g.Members {
			m := &g.Members[i]
			s.writeResult(wire.ErrNone, nil, "%s: epoch %d%s; target%s", m.MemberID, m.MemberEpoch, describedCounts(m.Assignment), describedCounts(m.TargetAssignment))
			if m.UserEndpoint != nil {
				s.writeResult(wire.ErrNone, nil, "%s: endpoint %v", m.MemberID, *m.UserEndpoint)
			}
			m.Assignment, m.TargetAssignment = message.StreamsGroupDescribeResponseAssignment{}, message.StreamsGroupDescribeResponseAssignment{}
		}
	}
	if _, isFull := o["full"]; isFull {
		s.transcript.WriteString(s.maskText(s.render(a)))
	}
}

func describedCounts(a message.StreamsGroupDescribeResponseAssignment) string {
	tasks := taskLists{{}, {}, {}}
	for i, list := range [3][]message.StreamsGroupDescribeResponseTaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		for _, t := range list {
			tasks[i] = append(tasks[i], streamsTasks(t))
		}
	}
	return tasks.counts()
}
