package streams

import (
	"flag"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/wire"
)

var exploredFaults = flag.Int("faults", 1, "how many faults a run of TestExplore can have")

const exploredTasks = 2

// assignment has a client's role for each task, plus one; 0: it does not have the task.
type assignment [exploredTasks]role

func (a assignment) holdings() (list holdings) {
	for p, r := range a {
		if r != 0 {
			list = append(list, holding{task: taskOf(0, wire.Partition(p)), role: r - 1})
		}
	}
	return list
}

func (a assignment) isActive(p int) bool { return a[p] == active+1 }

// client behaves as the Java client does. It begins to apply an assignment when it gets one, and finishes in a later
// step. Meanwhile it keeps only the newest further assignment, and reports the old one. It reports its tasks only after
// a change or an error.
type client struct {
	epoch                int32
	told, applying, runs assignment
	mustReport           bool
	connection           uint64 // it opens a new one when it gets no response
	hasLeft              bool
}

// request is a heartbeat, or a commit for the active tasks.
type request struct {
	exists, isCommit bool
	isSilent         bool // it has no optional field
	from             int
	epoch            int32
	owned            assignment
	connection       uint64
	overtaken        bool // another client has been given a task of the commit since it was sent
}

// scene is what does not change in a run.
type scene struct {
	step      *Step
	topology  *sentTopology
	processes string // a letter for each client
	isWarm    bool   // the clients report progress: each copy has caught up
}

// world is a coordinator, three clients and the network. Its faults are a response that is lost, a request that is late,
// a change of the coordinator, and a client that leaves or dies.
type world struct {
	*scene
	group   *Group
	store   store
	clients [3]client
	late    request
	faults  int
	history *historyStep
}

type historyStep struct {
	before *historyStep
	verb   string
	who    int
}

func (w *world) fail(t *testing.T, format string, args ...any) {
	var steps []string
	for h := w.history; h != nil; h = h.before {
		steps = append(steps, fmt.Sprintf("%s %d", h.verb, h.who))
	}
	slices.Reverse(steps)
	t.Fatalf("broken: %s, after: %s", fmt.Sprintf(format, args...), strings.Join(steps, "; "))
}

// after returns a copy of w for a step.
func (w *world) after(verb string, who, faults int) *world {
	next := *w
	next.history, next.faults, next.group = &historyStep{w.history, verb, who}, w.faults+faults, newGroup("g")
	g, old := next.group, w.group
	g.stored, g.targetEpoch, g.topology, g.layout, g.changed = old.stored, old.targetEpoch, old.topology, old.layout, maps.Clone(old.changed)
	for _, m := range old.members {
		clone := new(*m)
		clone.assigned = slices.Clone(m.assigned) // the other lists and maps are replaced, never changed
		g.add(clone)
	}
	return &next
}

// write stores the changes of the group, and checks that the store then gives the same group.
func (w *world) write(t *testing.T) {
	if !w.group.HasRecords() {
		return
	}
	w.store = w.store.with(w.group)
	if live, loaded := appendState(nil, w.group), appendState(nil, w.store.load(w.step)); !slices.Equal(live, loaded) {
		w.fail(t, "the records give the group %v, not %v", loaded, live)
	}
}

// appendState appends all of a group that is stored and can differ here.
func appendState(b []byte, g *Group) []byte {
	b = append(b, byte(g.stored.Epoch), byte(g.targetEpoch), byte(g.stored.MetadataHash))
	for _, m := range g.sortedMembers() {
		b = append(b, 255, m.id[0], byte(m.state), byte(m.epoch), byte(m.previousEpoch))
		for _, list := range []holdings{m.assigned, m.revoking, m.target} {
			b = append(b, 254)
			for _, h := range list {
				b = append(b, byte(h.task), byte(h.role), byte(h.epoch))
			}
		}
	}
	return b
}

func (w *world) hash(seed maphash.Seed) uint64 {
	b := appendState(make([]byte, 0, 128), w.group)
	flag := func(is bool) { b = append(b, byte(falseFirst(is, false))) }
	for _, m := range w.group.sortedMembers() {
		b = append(b, byte(m.connection), byte(m.doubted))
		flag(m.hasReported)
		flag(m.isReportLost)
		flag(m.isReportAsked)
		for _, h := range m.assigned {
			flag(h.isReported)
		}
		for p := range wire.Partition(exploredTasks) {
			flag(m.offsets[taskOf(0, p)] != 0)
		}
	}
	type state struct {
		group   string
		clients [3]client
		late    request
		faults  int
	}
	return maphash.Comparable(seed, state{string(b), w.clients, w.late, w.faults})
}

func memberID(i int) string { return "abc"[i : i+1] }

func (w *world) heartbeatOf(i int) request {
	c := &w.clients[i]
	return request{exists: true, isSilent: c.epoch != 0 && !c.mustReport, from: i, epoch: c.epoch, owned: c.runs, connection: c.connection}
}

// deliver passes a heartbeat to the group.
func (w *world) deliver(t *testing.T, r request) (*Response, *consumer.Refusal) {
	q := joinOf(memberID(r.from), w.processes[r.from:r.from+1], w.topology)
	if r.epoch != 0 {
		q = &heartbeat{MemberID: q.MemberID, MemberEpoch: r.epoch, RebalanceTimeoutMs: -1}
	}
	if r.epoch != 0 && !r.isSilent {
		t, owned := w.group.topology, r.owned.holdings()
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = idsOf[sentTasks](t, owned, active), idsOf[sentTasks](t, owned, standby), idsOf[sentTasks](t, owned, warmup)
	}
	if w.isWarm && !r.isSilent {
		q.TaskOffsets = []sentTaskOffset{}
		for _, h := range r.owned.holdings() {
			if !h.isActive() {
				q.TaskOffsets = append(q.TaskOffsets, sentTaskOffset{SubtopologyID: "0", Partition: h.task.partition(), Offset: 1})
			}
		}
		q.TaskEndOffsets = q.TaskOffsets
	}
	a, refusal := w.group.Heartbeat(w.step, &Client{Client: consumer.Client{Connection: r.connection + 1}}, q)
	w.write(t)
	return a, refusal
}

// beat is a heartbeat whose response arrives.
func (w *world) beat(t *testing.T, i int) *world {
	c := &w.clients[i]
	a, refusal := w.deliver(t, w.heartbeatOf(i))
	if c.mustReport = refusal != nil; c.mustReport {
		if refusal.Code != wire.ErrCoordinatorLoadInProgress { // only clients that have died are removed here
			w.fail(t, "a member that follows the protocol gets %v", refusal.Code)
		}
		return w
	}
	if c.epoch = a.MemberEpoch; a.ActiveTasks != nil {
		c.told = assignment{}
		for _, h := range holdingsOf(w.group.topology, a.ActiveTasks, a.StandbyTasks, a.WarmupTasks) {
			c.told[h.task.partition()] = h.role + 1
		}
	}
	if c.applying == c.runs {
		c.applying = c.told
	}
	for p := range exploredTasks {
		for j, other := range w.clients[:len(w.processes)] {
			if j != i && c.told.isActive(p) && (other.runs.isActive(p) || other.applying.isActive(p) || other.told.isActive(p)) {
				w.fail(t, "task %d has two active owners", p)
			}
			if j != i && w.processes[i] == w.processes[j] && c.told[p] != 0 && other.runs[p]|other.applying[p] != 0 {
				w.fail(t, "task %d is twice in one process", p)
			}
		}
		r := &w.late
		r.overtaken = r.overtaken || r.isCommit && r.from != i && r.owned.isActive(p) && c.told.isActive(p)
	}
	return w
}

func (w *world) commit(r request) wire.ErrorCode {
	var partitions []wire.TopicIDPartition
	for p := range exploredTasks {
		if r.owned.isActive(p) {
			partitions = append(partitions, wire.TopicIDPartition{Topic: idOf("in0"), Partition: wire.Partition(p)})
		}
	}
	return w.group.CheckCommit(&offset.Commit{Member: memberID(r.from), Epoch: r.epoch, Version: 9, Partitions: slices.Values(partitions)}, w.step.Topics)
}

// delay leaves a request in the network.
func (w *world) delay(r request) *world {
	w.late = r
	return w
}

func (w *world) reconnect(i int) *world {
	w.clients[i].connection++
	w.clients[i].mustReport = true
	return w
}

// stepsOf calls add with each world that a step of a client leads to.
func (w *world) stepsOf(t *testing.T, i int, add func(*world)) {
	c := w.clients[i]
	add(w.after("beat", i, 0).beat(t, i))
	if c.applying != c.runs {
		next := w.after("apply", i, 0)
		c := &next.clients[i]
		c.runs, c.applying, c.mustReport = c.applying, c.told, true
		add(next)
	}
	commit, isOwner := request{exists: true, isCommit: true, from: i, epoch: c.epoch, owned: c.runs}, slices.Contains(c.runs[:], active+1)
	if isOwner && w.commit(commit) != wire.ErrNone {
		w.fail(t, "client %d cannot commit for its tasks: %v", i, w.commit(commit))
	}
	if w.faults == *exploredFaults {
		return
	}
	next := w.after("lose the response to", i, 1)
	next.deliver(t, w.heartbeatOf(i))
	add(next.reconnect(i))
	if !w.late.exists {
		add(w.after("delay a heartbeat of", i, 1).delay(w.heartbeatOf(i)).reconnect(i))
		if isOwner {
			add(w.after("delay a commit of", i, 1).delay(commit))
		}
	}
	if m := w.group.members[memberID(i)]; m != nil { // a leave and the end of a session do the same
		next = w.after("remove", i, 1)
		next.group.remove(next.group.members[m.id])
		next.write(t)
		next.clients[i] = client{hasLeft: true}
		add(next)
	}
}

func (w *world) steps(t *testing.T, add func(*world)) {
	for i, c := range w.clients[:len(w.processes)] {
		if !c.hasLeft && (i == 0 || w.clients[i-1] != client{}) { // they begin in order
			w.stepsOf(t, i, add)
		}
	}
	if r := w.late; r.exists {
		next := w.after("deliver the late request of", r.from, 0)
		if next.late = (request{}); !r.isCommit {
			next.deliver(t, r)
		} else if r.overtaken && next.commit(r) == wire.ErrNone {
			next.fail(t, "a late commit replaces that of the next owner")
		}
		add(next)
	}
	if w.faults < *exploredFaults && len(w.store) > 0 {
		// The clients need not notice it: a group is also loaded again after a failed write.
		next := w.after("change the coordinator", 0, 1)
		next.group, next.late = w.store.load(w.step), request{} // the request was on its way to the old one
		add(next)
	}
}

// TestExplore visits all states of a world. No task has two active owners, or is twice in a process. An owner can always
// commit, and a former one never overwrites its successor. The records always give the live group. If nothing is left to
// do, the group is stable, and each task runs. No lost response makes a client join again.
func TestExplore(t *testing.T) {
	for _, c := range []struct {
		name, processes    string
		stateful, standbys int
	}{{"stateless", "pqr", 0, 0}, {"warm", "pq", 1, 0}, {"standbys", "pqp", 1, 1}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			topology, existing := chain(c.stateful, exploredTasks)
			s := &scene{step: newStep(existing), topology: topology, processes: c.processes, isWarm: c.stateful > 0}
			if s.step.Standbys = c.standbys; testing.Short() {
				s.processes = s.processes[:2]
			}
			explore(t, s)
		})
	}
}

func explore(t *testing.T, s *scene) {
	seed, seen := maphash.MakeSeed(), map[uint64]bool{}
	for queue := []*world{{scene: s, group: New("g")}}; len(queue) > 0; queue = queue[1:] {
		w, isSettled := queue[0], true
		queue[0] = nil
		own := w.hash(seed)
		w.steps(t, func(next *world) {
			h := next.hash(seed)
			isSettled = isSettled && (h == own || next.faults > w.faults)
			if !seen[h] {
				seen[h], queue = true, append(queue, next)
			}
		})
		alive := slices.DeleteFunc(slices.Clone(w.clients[:len(s.processes)]), func(c client) bool { return c.hasLeft })
		// A late join may have added a client that is gone. The end of its session is not a step here.
		if !isSettled || len(alive) == 0 || w.group.Size() != len(alive) {
			continue
		}
		for p := range exploredTasks {
			if !slices.ContainsFunc(alive, func(c client) bool { return c.runs.isActive(p) }) || w.group.State() != "Stable" {
				w.fail(t, "at rest, the group is %s, and the clients are %+v", w.group.State(), alive)
			}
			if slices.ContainsFunc(alive, func(c client) bool { return c.runs[p] == warmup+1 }) {
				w.fail(t, "at rest, task %d is still warmed up", p)
			}
		}
	}
	t.Logf("%d states", len(seen))
}
