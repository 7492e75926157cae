package streams

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Members come and go in random groups. At rest, each task has one owner and its standbys, the members and processes
// are even, copies are in as many racks as possible, and a new epoch without a change moves nothing.
func TestAssignmentsOfRandomGroups(t *testing.T) {
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 0))
		counts := make([]int, 1+random.IntN(4))
		for i := range counts {
			counts[i] = 1 + random.IntN(9)
		}
		a := newApp(t, random.IntN(len(counts)+1), counts...)
		a.store, a.step.Standbys = nil, random.IntN(3)
		for range 12 {
			process := random.IntN(5)
			id := fmt.Sprintf("%c%d", 'a'+process, random.IntN(3))
			if a.instances[id] != nil {
				a.stop(id)
			} else if in := a.start(id, 0); seed%2 == 0 {
				in.join.RackID = new(fmt.Sprint("rack", process%3))
			}
			if a.settle(); len(a.instances) == 0 {
				continue
			}
			if why := a.whyUnbalanced(counts); why != "" {
				t.Fatalf("seed %d, tasks %v: %s: %s", seed, counts, why, a)
			}
			before := a.assignments()
			a.raiseEpoch()
			if a.settle(); !maps.EqualFunc(before, a.assignments(), holdings.equal) {
				t.Fatalf("seed %d, tasks %v: a new epoch has changed the assignment from %v to %v", seed, counts, before, a.assignments())
			}
		}
	}
}

func (a *app) assignments() map[string]holdings {
	all := map[string]holdings{}
	for id, in := range a.instances {
		all[id] = in.tasks
	}
	return all
}

func (a *app) owners() map[task]string {
	owners := map[task]string{}
	for id, in := range a.instances {
		for _, h := range in.tasks {
			if h.isActive() {
				owners[h.task] += id
			}
		}
	}
	return owners
}

func (a *app) whyUnbalanced(counts []int) string {
	total, threads, loads, allRacks := 0, map[string]int{}, map[string]int{}, map[string]bool{}
	for _, n := range counts {
		total += n
	}
	processesOf, racksOf := map[task][]string{}, map[task]map[string]bool{}
	for id, in := range a.instances {
		n := a.count(id, active)
		if n < total/len(a.instances) || n > (total+len(a.instances)-1)/len(a.instances) || a.count(id, warmup) > 0 {
			return "member " + id + " has not its share"
		}
		threads[id[:1]]++
		loads[id[:1]] += n
		allRacks[textOf(in.join.RackID)] = true
		for _, h := range in.tasks {
			if processesOf[h.task] = append(processesOf[h.task], id[:1]); racksOf[h.task] == nil {
				racksOf[h.task] = map[string]bool{}
			}
			racksOf[h.task][textOf(in.join.RackID)] = true
		}
	}
	for process, n := range loads {
		if exact := total * threads[process]; n < exact/len(a.instances) || n > (exact+len(a.instances)-1)/len(a.instances) {
			return "process " + process + " has not its share"
		}
	}
	if owners := a.owners(); len(owners) != total || slices.ContainsFunc(slices.Collect(maps.Values(owners)), func(id string) bool { return len(id) != 2 }) {
		return fmt.Sprint("the owners are ", owners)
	}
	for t, processes := range processesOf {
		want := 1
		if a.topology.isStateful(t.subtopology()) {
			want = min(1+a.step.Standbys, len(threads))
		}
		if slices.Sort(processes); len(processes) != want || len(slices.Compact(processes)) != want || len(racksOf[t]) != min(want, len(allRacks)) {
			return fmt.Sprintf("task %x is in the processes %v and the racks %v, want %d copies", t, processes, racksOf[t], want)
		}
	}
	return ""
}

func TestANewMemberTakesOnlyItsShareOfEachSubtopology(t *testing.T) {
	a := newApp(t, 0, 6, 6)
	a.start("a", -1)
	a.start("b", -1)
	a.want("a 6/0/0, b 6/0/0")
	before := a.owners()
	a.start("c", -1)
	a.want("a 4/0/0, b 4/0/0, c 4/0/0")
	var taken [2]int
	for task, owner := range a.owners() {
		if owner == "c" {
			taken[task.subtopology()]++
		} else if owner != before[task] {
			t.Errorf("task %x has moved from %s to %s", task, before[task], owner)
		}
	}
	if taken != [2]int{2, 2} {
		t.Errorf("the new member has %v tasks of the subtopologies, want two of each", taken)
	}
}
