package streams

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func (a *app) wantCode(q *heartbeat, want wire.ErrorCode) {
	a.t.Helper()
	code := wire.ErrNone
	if _, refusal := a.send(q); refusal != nil {
		code = refusal.Code
	}
	if code != want {
		a.t.Fatalf("a heartbeat of %s gets %v, want %v", q.MemberID, code, want)
	}
}

func TestOnlyAStoppedApplicationChangesItsTopology(t *testing.T) {
	a := newApp(t, 0, 2, 3)
	next := joinOf("b", "b", &sentTopology{Subtopologies: a.sent.Subtopologies[1:]})
	a.start("a", -1).join.InstanceID = new("one")
	a.want("a 5/0/0")
	a.wantCode(next, wire.ErrInvalidRequest)
	a.step.Now += 5 * time.Second
	a.wantCode(next, wire.ErrCoordinatorLoadInProgress) // its only member has probably died
	a.wantCode(&heartbeat{GroupID: "g", MemberID: "a", MemberEpoch: -2, InstanceID: new("one")}, wire.ErrNone)
	a.instances = map[string]*instance{"b": {join: next, lag: -1}}
	a.want("b 3/0/0")
	a.Group = a.store.load(a.step)
	if a.want("b 3/0/0"); a.Size() != 1 {
		t.Errorf("the group has %d members, want that the one with the old topology is gone", a.Size())
	}
}

func TestAMissingSourceIsAStatusAlsoWithAnEndpoint(t *testing.T) {
	a := newApp(t, 1, 2)
	in := a.start("a", 0)
	in.join.UserEndpoint = &message.StreamsGroupHeartbeatRequestEndpoint{Host: "h", Port: 1}
	a.want("a 2/0/0")
	a.topics.counts["in0"], a.topics.version = 0, 1
	if a.want("a 0/0/0"); len(in.last.Status) != 1 || in.last.Status[0].StatusCode != StatusMissingSourceTopics || a.State() != "NotReady" {
		t.Fatalf("the group is %s, with the statuses %v; want a missing source", a.State(), in.last.Status)
	}
	a.topics.counts["in0"], a.topics.version = 2, 2
	a.want("a 2/0/0")
}

func TestMembersLearnOfEachChangeOfTheEndpoints(t *testing.T) {
	a := newApp(t, 0, 2)
	for _, id := range []string{"a", "b"} {
		a.start(id, -1).join.UserEndpoint = &message.StreamsGroupHeartbeatRequestEndpoint{Host: id, Port: 1}
	}
	a.start("c", -1)
	a.want("a 1/0/0, b 1/0/0, c 0/0/0")
	a.Group = a.store.load(a.step)
	if a.beat("a"); a.instances["a"].last.PartitionsByUserEndpoint != nil {
		t.Error("a new coordinator sends the table again, although it is the same")
	}
	a.stop("b")
	a.beat("a")
	if table := a.instances["a"].last.PartitionsByUserEndpoint; len(table) != 1 || table[0].UserEndpoint.Host != "a" {
		t.Errorf("after a member has left, the table is %v", table)
	}
}

// With that status, the Java client stops all its tasks.
func TestAMemberWithTasksIsNotToldOfADelay(t *testing.T) {
	a := newApp(t, 0, 2)
	a.step.AssignmentInterval, a.step.Wall = time.Second, 5000
	first := a.start("a", -1)
	a.settle()
	second := a.start("b", -1)
	if a.want("a 2/0/0, b 0/0/0"); len(first.last.Status) != 0 || len(second.last.Status) != 1 {
		t.Errorf("the statuses are %v and %v, want one only for the second member", first.last.Status, second.last.Status)
	}
	a.step.Wall += 1000
	a.want("a 1/0/0, b 1/0/0")
}

func TestATransactionCannotCommitForTheTaskOfAnotherMember(t *testing.T) {
	a := newApp(t, 0, 2)
	a.start("a", -1)
	a.start("b", -1)
	a.settle()
	for task, owner := range a.owners() {
		partitions := slices.Values([]wire.TopicIDPartition{{Topic: idOf("in0"), Partition: task.partition()}})
		code := a.CheckCommit(&offset.Commit{Member: "a", Epoch: a.instances["a"].epoch, InTransaction: true, Partitions: partitions}, a.topics)
		if (code == wire.ErrNone) != (owner == "a") {
			t.Errorf("member a gets %v for a task of %s", code, owner)
		}
	}
}

// Damage can take any record of a group. The members that are refused join again.
func TestAGroupRecoversFromTheLossOfAnyRecord(t *testing.T) {
	build := func() *app {
		a := newApp(t, 1, 4)
		a.step.Standbys = 1
		a.start("a", 0)
		a.start("b", 0)
		a.want("a 2/2/0, b 2/2/0")
		return a
	}
	for key := range build().store {
		a := build()
		a.store = maps.Clone(a.store)
		delete(a.store, key)
		a.Group = a.store.load(a.step)
		a.Describe(a.topics)
		for id, in := range a.instances {
			if m := a.members[id]; m == nil || m.epoch != in.epoch {
				in.epoch, in.tasks = 0, nil
			}
		}
		a.want("a 2/2/0, b 2/2/0")
	}
}

func TestTombstonesDeleteAllRecords(t *testing.T) {
	a := newApp(t, 1, 2)
	a.start("a", 0)
	a.settle()
	left := slices.Collect(maps.Values(a.store))
	for _, tombstone := range a.Tombstones() {
		left = slices.DeleteFunc(left, func(r consumer.Record) bool { return r.Key.RecordType() == tombstone.Key.RecordType() })
	}
	if len(a.store) != len(RecordTypes) || len(left) > 0 {
		t.Errorf("of %d records, %v are left", len(a.store), left)
	}
}

// FuzzHeartbeat sends two heartbeats of any content to a group with a member.
func FuzzHeartbeat(f *testing.F) {
	topology, _ := chain(1, 3, 2)
	other := &sentTopology{Subtopologies: []sentSub{
		{SubtopologyID: "0", SourceTopics: []string{"in0"}, RepartitionSinkTopics: []string{"log0"}},
		{
			SubtopologyID: "1", SourceTopics: []string{"in1"}, RepartitionSourceTopics: []sentTopic{{Name: "log0"}}, StateChangelogTopics: []sentTopic{{Name: "in1"}},
			CopartitionGroups: []message.StreamsGroupHeartbeatRequestCopartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		},
	}}
	tasks := []sentTasks{{SubtopologyID: "0", Partitions: []wire.Partition{1}}}
	report := &heartbeat{GroupID: "g", MemberID: "a", MemberEpoch: 2, ActiveTasks: tasks, StandbyTasks: tasks, WarmupTasks: tasks, TaskOffsets: []sentTaskOffset{{SubtopologyID: "0"}}}
	f.Add(joinOf("b", "b", topology).AppendTo(nil, 1), report.AppendTo(nil, 1))
	f.Add((&heartbeat{GroupID: "g", MemberID: "a", MemberEpoch: -1}).AppendTo(nil, 1), joinOf("b", "b", other).AppendTo(nil, 1))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		a := newApp(t, 1, 3, 2)
		a.step.Standbys = 1
		a.start("a", 0)
		a.settle()
		for _, b := range [][]byte{first, second} {
			if q := new(heartbeat); q.Decode(b, 1) == nil {
				a.send(q)
			}
		}
		a.Describe(a.topics)
		a.Assignments(a.topics)
		if live, loaded := appendState(nil, a.Group), appendState(nil, a.store.load(a.step)); !slices.Equal(live, loaded) {
			t.Errorf("the records give the group %v, not %v", loaded, live)
		}
	})
}
