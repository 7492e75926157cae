package streams

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
)

type releaseFunc func()

func (f releaseFunc) Release() { f() }

// limitMemory gives the members the memory for some tasks. It returns the number of tasks for which memory is free.
func (a *app) limitMemory(tasks int) (free *int) {
	a.reserve = func(bytes int) classic.Memory {
		n := bytes / bytesOfTask
		if n > tasks {
			return nil
		}
		tasks -= n
		return releaseFunc(func() { tasks += n })
	}
	return &tasks
}

func (a *app) setPartitions(topic string, n int) {
	a.topics.counts[topic] = n
	a.topics.version++
}

func TestTasksThatAppearAfterTheJoinNeedMemory(t *testing.T) {
	a := newApp(t, 0, 2)
	free := a.limitMemory(10)
	a.setPartitions("in0", 0)
	in := a.start("a", -1)
	a.want("a 0/0/0")
	a.setPartitions("in0", 11)
	if a.want("a 0/0/0"); len(in.last.Status) != 1 || !strings.Contains(in.last.Status[0].StatusDetail, "memory") {
		t.Errorf("the statuses are %v, want one that names the lack of memory", in.last.Status)
	}
	*free++
	a.step.Now += memoryPause
	a.want("a 11/0/0")
	a.setPartitions("in0", 12)
	a.want("a 11/0/0")
	if a.stop("a"); *free != 11 {
		t.Errorf("an empty group leaves memory for %d tasks, want 11", *free)
	}
}

// Without memory, a group that was loaded must still replace a member that has died.
func TestLoadedTasksNeedNoFurtherMemory(t *testing.T) {
	a := newApp(t, 0, 4)
	a.start("a", -1)
	a.start("b", -1)
	a.want("a 2/0/0, b 2/0/0")
	a.Group = a.store.load(a.step)
	a.limitMemory(0)
	a.stop("b")
	a.want("a 4/0/0")

	// Tasks for which there was no memory do not come in by a load.
	a.setPartitions("in0", 5)
	a.want("a 4/0/0")
	a.Group = a.store.load(a.step)
	a.want("a 4/0/0")
}
