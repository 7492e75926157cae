package consumer

import (
	"flag"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

var exploredFaults = flag.Int("faults", 2, "how many faults a run of TestExplore can have")

// oneTopic is the topic "t" with four partitions.
type oneTopic struct{}

var topicID = wire.TopicID{1}

func (oneTopic) Version() int64           { return 1 }
func (oneTopic) Name(wire.TopicID) string { return "t" }
func (oneTopic) Topic(name string) (assignor.Topic, bool) {
	return assignor.Topic{ID: topicID, Partitions: 4}, name == "t"
}

var exploredStep = &Step{Topics: oneTopic{}, Config: Config{SessionTimeout: time.Minute, MaxSize: 9, Assignors: []string{"uniform"}}}

// partitionSet has a bit for each partition.
type partitionSet uint8

func (s partitionSet) list() (out []wire.Partition) {
	for p := range wire.Partition(4) {
		if s&(1<<p) != 0 {
			out = append(out, p)
		}
	}
	return out
}

// client is a consumer. It uses a partition as soon as it is told, and gives one up in a later step.
type client struct {
	epoch      int32
	told, uses partitionSet
	connection uint64 // it opens a new one when it gets no response
	hasLeft    bool
	mustReport bool // it was told other partitions since its last report that was answered
}

// isSilent reports whether a terse client leaves all optional fields out of its heartbeat. Like
// librdkafka, it reports its partitions only to acknowledge them, and not after a lost response.
func (c *client) isSilent() bool { return c.epoch != 0 && (!c.mustReport || c.uses != c.told) }

// request is a heartbeat or a commit. In a commit, owned has the partitions.
type request struct {
	exists, isCommit bool
	isSilent         bool // it has no optional field
	from             int
	epoch            int32
	owned            partitionSet
	connection       uint64
	overtaken        bool // another client has begun to use a partition of the commit since it was sent
}

// world is a coordinator, three clients and the network. Its faults are a response that is lost, a
// request that is late or arrives twice, a change of the coordinator, and a client that leaves or dies.
type world struct {
	group   *Group
	store   map[string]Record // the latest record of each key; a world does not change that of another
	clients [3]client
	late    [2]request
	isTerse bool // see client.isSilent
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
	g.epoch, g.metadataHash, g.targetEpoch, g.hashedVersion, g.changed = old.epoch, old.metadataHash, old.targetEpoch, old.hashedVersion, maps.Clone(old.changed)
	for _, m := range old.members {
		g.add(new(*m)) // holdings and targets are replaced, never changed
	}
	return &next
}

// write stores the changes of the group, and checks that the store then gives the same group.
func (w *world) write(t *testing.T) {
	if !w.group.HasRecords() {
		return
	}
	w.store = maps.Clone(w.store)
	for _, r := range w.group.TakeRecords() {
		if key := string(record.AppendKey(nil, r.Key)); r.Value == nil {
			delete(w.store, key)
		} else {
			w.store[key] = r
		}
	}
	if live, loaded := appendState(nil, w.group), appendState(nil, w.load()); !slices.Equal(live, loaded) {
		w.fail(t, "the records give the group %v, not %v", loaded, live)
	}
}

func (w *world) load() *Group {
	l := NewLoader("g")
	for _, r := range w.store {
		l.Add(r)
	}
	return l.Finish(exploredStep)
}

// appendState appends all of a group that is stored and can differ here.
func appendState(b []byte, g *Group) []byte {
	b = append(b, byte(g.epoch), byte(g.targetEpoch), byte(g.metadataHash))
	for _, m := range g.sortedMembers() {
		b = append(b, 255, m.id[0], byte(m.state), byte(m.epoch), byte(m.previousEpoch), byte(len(m.description.SubscribedTopicNames)))
		for n := range wire.Partition(4) {
			p := partition{Topic: topicID, Partition: n}
			b = append(b, byte(m.assigned[p]), byte(m.revoking[p]), byte(slices.Index(m.target, p)))
		}
	}
	return b
}

func (w *world) hash(seed maphash.Seed) uint64 {
	b := appendState(make([]byte, 0, 128), w.group)
	for _, m := range w.group.sortedMembers() {
		b = append(b, byte(m.connection), byte(m.doubted))
		if m.hasReported && w.isTerse { // the others get their assignment with each response
			b = append(b, 254)
		}
	}
	type state struct {
		group   string
		clients [3]client
		late    [2]request
		faults  int
	}
	return maphash.Comparable(seed, state{string(b), w.clients, w.late, w.faults})
}

func memberID(i int) string { return "abc"[i : i+1] }

func (w *world) heartbeatOf(i int) request {
	c := &w.clients[i]
	return request{exists: true, isSilent: w.isTerse && c.isSilent(), from: i, epoch: c.epoch, owned: c.uses, connection: c.connection}
}

// deliver passes a heartbeat to the group.
func (w *world) deliver(t *testing.T, r request) (*message.ConsumerGroupHeartbeatResponse, *Refusal) {
	q := &message.ConsumerGroupHeartbeatRequest{
		GroupID: "g", MemberID: memberID(r.from), MemberEpoch: r.epoch, RebalanceTimeoutMs: 1000, SubscribedTopicNames: []string{"t"},
		TopicPartitions: []message.ConsumerGroupHeartbeatRequestTopicPartition{{TopicID: topicID, Partitions: r.owned.list()}},
	}
	if r.isSilent {
		q.RebalanceTimeoutMs, q.SubscribedTopicNames, q.TopicPartitions = -1, nil, nil
	} else if w.isTerse && r.epoch != 0 {
		q.RebalanceTimeoutMs, q.SubscribedTopicNames = -1, nil
	}
	a, _, refusal := w.group.Heartbeat(exploredStep, &Client{Connection: r.connection + 1}, q)
	w.write(t)
	return a, refusal
}

// beat is a heartbeat whose response arrives.
func (w *world) beat(t *testing.T, i int) *world {
	c := &w.clients[i]
	a, refusal := w.deliver(t, w.heartbeatOf(i))
	if refusal != nil { // only clients that have died are removed here
		w.fail(t, "a member that follows the protocol gets %v", refusal.Code)
	}
	told := c.told
	if a.Assignment != nil {
		told = 0
		for _, topic := range a.Assignment.TopicPartitions {
			for _, p := range topic.Partitions {
				told |= 1 << p
			}
		}
	}
	c.mustReport = w.isTerse && (told != c.told || c.mustReport && c.isSilent())
	c.epoch, c.told = a.MemberEpoch, told
	for j := range w.clients {
		if both := w.clients[j].uses & c.told; j != i && both != 0 {
			w.fail(t, "partitions %v have two owners", both.list())
		}
	}
	for j := range w.late {
		r := &w.late[j]
		r.overtaken = r.overtaken || r.isCommit && r.from != i && r.owned&c.told != 0
	}
	c.uses |= c.told
	return w
}

func (w *world) commit(r request) wire.ErrorCode {
	return w.group.CheckCommit(&offset.Commit{Member: memberID(r.from), Epoch: r.epoch, Version: 9, Partitions: func(yield func(partition) bool) {
		for _, p := range r.owned.list() {
			if !yield(partition{Topic: topicID, Partition: p}) {
				return
			}
		}
	}})
}

// delay leaves a request in the network.
func (w *world) delay(r request) *world {
	w.late[slices.Index(w.late[:], request{})] = r
	return w
}

func (w *world) reconnect(i int) *world {
	w.clients[i].connection++
	return w
}

// stepsOf calls add with each world that a step of a client leads to.
func (w *world) stepsOf(t *testing.T, i int, add func(*world)) {
	c := w.clients[i]
	add(w.after("beat", i, 0).beat(t, i))
	if c.uses&^c.told != 0 {
		next := w.after("give up", i, 0)
		next.clients[i].uses &= c.told
		add(next)
	}
	commit := request{exists: true, isCommit: true, from: i, epoch: c.epoch, owned: c.uses}
	if code := w.commit(commit); c.uses != 0 && code != wire.ErrNone {
		w.fail(t, "the owner of %v cannot commit: %v", c.uses.list(), code)
	}
	if w.faults == *exploredFaults {
		return
	}
	next := w.after("lose the response to", i, 1)
	next.deliver(t, w.heartbeatOf(i))
	add(next.reconnect(i))
	if slices.Contains(w.late[:], request{}) {
		add(w.after("delay a heartbeat of", i, 1).delay(w.heartbeatOf(i)).reconnect(i))
		add(w.after("repeat a heartbeat of", i, 1).delay(w.heartbeatOf(i)).reconnect(i).beat(t, i))
		if c.uses != 0 {
			add(w.after("delay a commit of", i, 1).delay(commit))
		}
	}
	if w.group.members[memberID(i)] != nil { // the end of a session removes a member in the same way
		next = w.after("remove", i, 1)
		next.group.Leave(memberID(i), nil)
		next.write(t)
		next.clients[i] = client{hasLeft: true}
		add(next)
	}
}

func (w *world) steps(t *testing.T, add func(*world)) {
	for i, c := range w.clients {
		if !c.hasLeft && (i == 0 || w.clients[i-1] != client{}) { // they are alike, so they begin in order
			w.stepsOf(t, i, add)
		}
	}
	for j, r := range w.late {
		if !r.exists {
			continue
		}
		next := w.after("deliver the late request of", r.from, 0)
		if next.late[j] = (request{}); !r.isCommit {
			next.deliver(t, r)
		} else if r.overtaken && next.commit(r) == wire.ErrNone {
			next.fail(t, "a late commit replaces that of the next owner")
		}
		add(next)
	}
	if w.faults < *exploredFaults {
		next := w.after("change the coordinator", 0, 1)
		next.group, next.late = w.load(), [2]request{} // the requests were on their way to the old one
		add(next)
	}
}

// TestExplore visits all states of a world. No partition has two owners. An owner can always commit,
// and a former one never overwrites its successor. The records always give the live group. If nothing
// is left to do, the clients use all partitions. No lost response makes a client join again.
func TestExplore(t *testing.T) {
	if testing.Short() {
		*exploredFaults = 1
	}
	t.Run("full", func(t *testing.T) { explore(t, false) })
	t.Run("terse", func(t *testing.T) { explore(t, true) })
}

func explore(t *testing.T, isTerse bool) {
	t.Parallel()
	seed, seen := maphash.MakeSeed(), map[uint64]bool{}
	for queue := []*world{{group: New("g"), store: map[string]Record{}, isTerse: isTerse}}; len(queue) > 0; queue = queue[1:] {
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
		used, alive := partitionSet(0), 0
		for _, c := range w.clients {
			if used |= c.uses; !c.hasLeft {
				alive++
			}
		}
		// A late join may have added a client that is gone. The end of its session is not a step here.
		if isSettled && alive > 0 && w.group.Size() == alive && used != 0b1111 {
			w.fail(t, "only the partitions %v are used", used.list())
		}
	}
	t.Logf("%d states", len(seen))
}
