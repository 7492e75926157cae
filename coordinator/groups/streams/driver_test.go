package streams

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

type (
	heartbeat      = message.StreamsGroupHeartbeatRequest
	sentTopology   = message.StreamsGroupHeartbeatRequestTopology
	sentSub        = message.StreamsGroupHeartbeatRequestSubtopology
	sentTopic      = message.StreamsGroupHeartbeatRequestTopicInfo
	sentTasks      = message.StreamsGroupHeartbeatRequestTaskIDs
	sentTaskOffset = message.StreamsGroupHeartbeatRequestTaskOffset
)

// topics has the partition count of each topic. A topic's id is its name.
type topics struct {
	counts  map[string]int
	version int64
}

func idOf(name string) (id wire.TopicID) {
	copy(id[:], name)
	return id
}

func (t *topics) Version() int64              { return t.version }
func (t *topics) Name(id wire.TopicID) string { return strings.TrimRight(string(id[:]), "\x00") }
func (t *topics) Topic(name string) (assignor.Topic, bool) {
	return assignor.Topic{ID: idOf(name), Partitions: t.counts[name]}, t.counts[name] > 0
}

// chain returns a topology with a subtopology for each count, and its topics. The first ones are stateful.
func chain(stateful int, counts ...int) (*sentTopology, *topics) {
	topology, existing := &sentTopology{}, &topics{counts: map[string]int{}}
	for i, n := range counts {
		id := strconv.Itoa(i)
		s := sentSub{SubtopologyID: id, SourceTopics: []string{"in" + id}}
		if existing.counts["in"+id] = n; i < stateful {
			s.StateChangelogTopics, existing.counts["log"+id] = []sentTopic{{Name: "log" + id}}, n
		}
		topology.Subtopologies = append(topology.Subtopologies, s)
	}
	return topology, existing
}

func newStep(existing *topics) *Step {
	return &Step{Topics: existing, Config: Config{SessionTimeout: time.Hour, HeartbeatInterval: time.Second, MaxSize: 1000, Warmups: 2, AcceptableLag: 100, WarmupTimeout: time.Minute}}
}

func joinOf(id, process string, topology *sentTopology) *heartbeat {
	none := []sentTasks{}
	return &heartbeat{GroupID: "g", MemberID: id, ProcessID: &process, RebalanceTimeoutMs: 3_600_000, Topology: topology, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none}
}

// store has the latest record of each key.
type store map[string]consumer.Record

// with returns the store after the changes of a group. It does not change s.
func (s store) with(g *Group) store {
	if !g.HasRecords() {
		return s
	}
	next := store{}
	maps.Copy(next, s)
	for _, r := range g.TakeRecords() {
		key := record.AppendKey(nil, r.Key)
		if delete(next, string(key)); r.Value != nil {
			_, value, _ := record.DecodeGroupKey(key)
			if _, err := record.Decode(value, record.Append(nil, r.Value, 0)); err != nil {
				panic(err)
			}
			next[string(key)] = consumer.Record{Key: r.Key, Value: value}
		}
	}
	return next
}

func (s store) load(step *Step) *Group { return Load(step, "g", slices.Collect(maps.Values(s))) }

// instance is a member that applies each assignment at once.
type instance struct {
	join  *heartbeat
	epoch int32
	tasks holdings
	lag   wire.Offset // of all its copies; -1: it reports no progress
	last  *Response
	// knowsNoEnds makes it report unknownOffset as the end of all its copies.
	knowsNoEnds bool
}

// app is a group with its members.
type app struct {
	t testing.TB
	*Group
	step      *Step
	topics    *topics
	sent      *sentTopology
	instances map[string]*instance
	store     store // nil: records are dropped
	reserve   func(bytes int) classic.Memory
}

func newApp(t testing.TB, stateful int, counts ...int) *app {
	topology, existing := chain(stateful, counts...)
	return &app{t: t, Group: New("g"), step: newStep(existing), topics: existing, sent: topology, instances: map[string]*instance{}, store: store{}}
}

// start adds a member. Its process is the first letter of its id.
func (a *app) start(id string, lag wire.Offset) *instance {
	a.instances[id] = &instance{join: joinOf(id, id[:1], a.sent), lag: lag}
	return a.instances[id]
}

func (a *app) send(q *heartbeat) (*Response, *consumer.Refusal) {
	if refusal := Validate(q); refusal != nil {
		return nil, refusal
	}
	response, refusal := a.Heartbeat(a.step, &Client{Version: 1, Reserve: a.reserve}, q)
	if a.store != nil {
		a.store = a.store.with(a.Group)
		a.checkHolders()
	} else {
		a.TakeRecords()
	}
	return response, refusal
}

// checkHolders checks that the index of the holders has exactly the tasks of the members.
func (a *app) checkHolders() {
	type entry struct {
		task
		holder
	}
	surplus := map[entry]int{}
	for t, holders := range a.holders {
		for _, h := range holders {
			surplus[entry{t, h}]++
		}
	}
	for _, m := range a.members {
		for _, h := range slices.Concat(m.assigned, m.revoking) {
			surplus[entry{h.task, holder{m, h.isActive()}}]--
		}
	}
	for e, n := range surplus {
		if n != 0 {
			a.t.Fatalf("the index has member %s %+d times too often for task %x", e.id, n, e.task)
		}
	}
}

func (a *app) stop(id string) {
	if _, refusal := a.send(&heartbeat{GroupID: "g", MemberID: id, MemberEpoch: -1}); refusal != nil {
		a.t.Fatalf("member %s cannot leave: %v", id, refusal)
	}
	delete(a.instances, id)
}

// beat sends a member's heartbeat, and reports whether its epoch or its tasks have changed.
func (a *app) beat(id string) bool {
	in := a.instances[id]
	q := new(*in.join)
	if in.epoch != 0 {
		q = &heartbeat{GroupID: "g", MemberID: id, MemberEpoch: in.epoch, RebalanceTimeoutMs: -1, EndpointInformationEpoch: in.last.EndpointInformationEpoch}
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = idsOf[sentTasks](a.topology, in.tasks, active), idsOf[sentTasks](a.topology, in.tasks, standby), idsOf[sentTasks](a.topology, in.tasks, warmup)
	}
	if in.lag >= 0 && (in.epoch != 0 || q.TaskOffsets == nil) {
		q.TaskOffsets, q.TaskEndOffsets = []sentTaskOffset{}, []sentTaskOffset{}
		for _, h := range in.tasks {
			if o := (sentTaskOffset{SubtopologyID: a.topology.Subtopologies[h.task.subtopology()].SubtopologyID, Partition: h.task.partition(), Offset: 1000}); !h.isActive() {
				end := o
				if in.knowsNoEnds {
					end.Offset = unknownOffset
				}
				q.TaskEndOffsets = append(q.TaskEndOffsets, end)
				o.Offset -= in.lag
				q.TaskOffsets = append(q.TaskOffsets, o)
			}
		}
	}
	response, refusal := a.send(q)
	if refusal != nil {
		a.t.Fatalf("member %s gets %v", id, refusal)
	}
	before := *in
	if in.epoch, in.last = response.MemberEpoch, response; response.ActiveTasks != nil {
		in.tasks = holdingsOf(a.topology, response.ActiveTasks, response.StandbyTasks, response.WarmupTasks)
	}
	return in.epoch != before.epoch || !in.tasks.equal(before.tasks)
}

// settle sends heartbeats until nothing changes any more.
func (a *app) settle() {
	ids := slices.Sorted(maps.Keys(a.instances))
	for round, quiet := 0, 0; quiet < 2; round++ {
		if quiet++; round == 1000 {
			a.t.Fatalf("the group does not come to rest: %s", a)
		}
		for _, id := range ids {
			if a.beat(id) {
				quiet = 0
			}
		}
	}
}

func (a *app) count(id string, r role) (n int) {
	for _, h := range a.instances[id].tasks {
		if h.role == r {
			n++
		}
	}
	return n
}

// String returns each member's numbers of active, standby and warm-up tasks.
func (a *app) String() string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(a.instances)) {
		parts = append(parts, fmt.Sprintf("%s %d/%d/%d", id, a.count(id, active), a.count(id, standby), a.count(id, warmup)))
	}
	return strings.Join(parts, ", ")
}

func (a *app) want(counts string) {
	a.t.Helper()
	if a.settle(); a.String() != counts {
		a.t.Fatalf("the members have %s, want %s", a, counts)
	}
}
