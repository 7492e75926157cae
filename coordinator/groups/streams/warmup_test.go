package streams

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

func TestAStatefulTaskMovesWhenItsCopyHasCaughtUp(t *testing.T) {
	a := newApp(t, 1, 8, 2)
	a.start("a", 0)
	a.want("a 10/0/0")
	b := a.start("b", 101)
	a.want("a 9/0/0, b 1/0/2") // a stateless task moves at once
	a.Group = a.store.load(a.step)
	a.want("a 9/0/0, b 1/0/2")
	b.lag = 100
	a.want("a 5/0/0, b 5/0/0")
}

func TestTheLeadersReportTheEndsThatAMemberDoesNotKnow(t *testing.T) {
	a := newApp(t, 1, 2)
	a.sent.Subtopologies[0].StateChangelogTopics, a.topics.counts["other"] = []sentTopic{{Name: "log0"}, {Name: "other"}}, 2
	a.start("a", 0)
	a.settle()
	b := a.start("b", 500) // its copy is at offset 500
	if a.want("a 2/0/0, b 0/0/1"); b.last.LacksEnds || a.ChangelogsWithoutEnd(a.topics) != nil {
		t.Fatal("the group asks for ends that its member has reported")
	}
	b.knowsNoEnds = true
	a.want("a 2/0/0, b 0/0/1")
	asked := a.ChangelogsWithoutEnd(a.topics)
	if !b.last.LacksEnds || len(asked) != 2 {
		t.Fatalf("LacksEnds is %t, and the group asks for %v; want both changelogs of the task", b.last.LacksEnds, asked)
	}
	type ends = map[Changelog]wire.Offset
	for _, tooEarly := range []ends{nil, {asked[0]: 0}, {asked[0]: 300, asked[1]: 301}} {
		a.NoteChangelogEnds(a.topics, tooEarly)
		a.want("a 2/0/0, b 0/0/1")
	}
	a.NoteChangelogEnds(a.topics, ends{asked[0]: 600, asked[1]: 0})
	if a.want("a 1/0/0, b 1/0/0"); b.last.LacksEnds || len(a.members["b"].leadersEnds) > 0 {
		t.Error("the group still has or wants ends after the warm-up")
	}
}

func TestAStatefulTaskMovesCold(t *testing.T) {
	for name, change := range map[string]func(*app) string{
		"after the time limit": func(a *app) string {
			a.step.Now += time.Minute - 1
			a.want("a 4/0/0, b 0/0/2")
			a.step.Now++
			return "a 2/0/0, b 2/0/0"
		},
		"if its owner leaves": func(a *app) string { a.stop("a"); return "b 4/0/0" },
		"without warm-ups":    func(a *app) string { a.step.Warmups = 0; return "a 2/0/0, b 2/0/0" },
		"to a member that reports no progress": func(a *app) string {
			a.stop("b")
			a.start("c", -1)
			return "a 2/0/0, c 2/0/0"
		},
		"within a process": func(a *app) string {
			a.stop("b")
			a.start("a2", 900)
			return "a 2/0/0, a2 2/0/0"
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newApp(t, 1, 4)
			a.start("a", 0)
			a.settle()
			a.start("b", 900)
			a.want("a 4/0/0, b 0/0/2")
			a.want(change(a))
		})
	}
}

func TestTheStandbysOfALostMemberTakeItsTasks(t *testing.T) {
	a := newApp(t, 1, 6)
	a.step.Standbys = 1
	for _, id := range []string{"a", "b", "c"} {
		a.start(id, 0)
	}
	a.want("a 2/2/0, b 2/2/0, c 2/2/0")
	before := map[string]holdings{"b": a.instances["b"].tasks, "c": a.instances["c"].tasks}
	a.stop("a")
	a.start("d", 900)
	a.beat("d")
	a.settle()
	for task, owner := range a.owners() {
		if _, had := before[owner].find(task); !had {
			t.Errorf("task %x runs on %s, which had no copy of it: %s", task, owner, a)
		}
	}
	a.instances["d"].lag = 0
	a.want("b 2/2/0, c 2/2/0, d 2/2/0")
}

func TestAnApplicationFindsItsFilesAfterARestart(t *testing.T) {
	a := newApp(t, 1, 2)
	a.step.InitialDelay = time.Second
	a.start("a", 0).join.TaskOffsets = []sentTaskOffset{{SubtopologyID: "0", Partition: 1, Offset: 500}}
	a.start("b", 0).join.TaskOffsets = []sentTaskOffset{{SubtopologyID: "0", Partition: 0, Offset: 500}, {SubtopologyID: "0", Partition: 1, Offset: 20}}
	a.beat("a")
	a.step.Now += time.Second
	a.beat("b")
	if a.want("a 1/0/0, b 1/0/0"); a.owners()[taskOf(0, 1)] != "a" {
		t.Errorf("the owners are %v, want that a has task 1", a.owners())
	}
}

func TestAStandbyThatKnowsNoEndIsNotPassedOver(t *testing.T) {
	a := newApp(t, 1, 2)
	a.step.Standbys = 1
	a.start("a", 0)
	b := a.start("b", 0)
	a.want("a 1/1/0, b 1/1/0")
	b.knowsNoEnds = true
	a.settle()
	asked := a.ChangelogsWithoutEnd(a.topics)
	if !b.last.LacksEnds || len(asked) != 1 || asked[0].IsSource {
		t.Fatalf("LacksEnds is %t, and the group asks for %v; want the changelog of the standby", b.last.LacksEnds, asked)
	}
	a.NoteChangelogEnds(a.topics, map[Changelog]wire.Offset{asked[0]: 1000})
	a.stop("a")
	a.start("c", 900)
	a.beat("c")
	a.settle()
	for task, owner := range a.owners() {
		if owner != "b" {
			t.Errorf("task %x runs on %s, which has no recent copy of it: %s", task, owner, a)
		}
	}
}
