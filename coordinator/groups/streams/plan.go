package streams

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// plan is the computation of one target assignment.
type plan struct {
	*Step
	topology  *topology
	slots     [][]slot // by subtopology and partition
	total     int      // the number of tasks
	workers   []*worker
	processes []*process
}

// slot is a task in a plan.
type slot struct {
	task task
	// These are from the last target: the member that had the task as active, and the one that warmed it up.
	lastOwner, lastWarmer *worker
	// copies are the members that have some of the task's state, the best first.
	copies []*worker

	owner, warmer *worker // in the new target
}

// worker is a member in a plan.
type worker struct {
	*member
	process *process
	thread  int      // its position among the members of its process
	had     int      // the tasks that it had, or was about to take over
	room    int      // how many more tasks it may get beyond the equal share of each subtopology
	load    int      // its tasks in all roles in the new target
	next    holdings // the new target
}

// process has the members that share a directory for state.
type process struct {
	workers []*worker
	had     int
	load    int      // its tasks in all roles in the new target
	domains []string // its rack, and its value of each tag in Config.RackTags
}

// newPlan collects what the last target and the members' reports say about each task.
func newPlan(s *Step, t *topology, tasks []int, members []*member) *plan {
	p := &plan{Step: s, topology: t, slots: make([][]slot, len(tasks))}
	for i, n := range tasks {
		p.slots[i], p.total = make([]slot, n), p.total+n
		for j := range n {
			p.slots[i][j].task = taskOf(i, wire.Partition(j))
		}
	}
	byID := map[string]*process{}
	for _, m := range members {
		if byID[m.process()] == nil {
			byID[m.process()] = &process{domains: domainsOf(m, s.RackTags)}
			p.processes = append(p.processes, byID[m.process()])
		}
		w := &worker{member: m, process: byID[m.process()]}
		w.thread, w.process.workers, p.workers = len(w.process.workers), append(w.process.workers, w), append(p.workers, w)
		for _, h := range m.target {
			switch slot := p.slot(h.task); {
			case slot == nil:
			case h.role == active:
				slot.lastOwner = w
			case h.role == warmup:
				slot.lastWarmer = w
				fallthrough
			default:
				slot.copies = append(slot.copies, w)
			}
		}
	}
	// The members that keep a copy running come before those that only have files.
	for _, w := range p.workers {
		for t := range w.offsets {
			if slot := p.slot(t); slot != nil && p.isStateful(t) && !w.wants(t) {
				slot.copies = append(slot.copies, w)
			}
		}
	}
	for slot := range p.all {
		slices.SortStableFunc(slot.copies, func(a, b *worker) int {
			if a.wants(slot.task) != b.wants(slot.task) {
				return falseFirst(b.wants(slot.task), a.wants(slot.task))
			}
			return cmp.Compare(b.offsets[slot.task], a.offsets[slot.task])
		})
		if w := slot.heir(); w != nil {
			w.had++
			w.process.had++
		}
	}
	return p
}

func (p *plan) isStateful(t task) bool { return p.topology.isStateful(t.subtopology()) }

// wants reports whether the last target has a task for a member, in any role.
func (m *member) wants(t task) bool {
	_, ok := m.target.find(t)
	return ok
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// heir returns the member for which the last target meant a task in the end, or nil.
func (s *slot) heir() *worker { return cmp.Or(s.lastWarmer, s.lastOwner) }

// slot returns the slot of a task, or nil if the task does not exist.
func (p *plan) slot(t task) *slot {
	if i, j := t.subtopology(), int(t.partition()); i < len(p.slots) && j >= 0 && j < len(p.slots[i]) {
		return &p.slots[i][j]
	}
	return nil
}

// all yields the slots in the order of their tasks.
func (p *plan) all(yield func(*slot) bool) {
	for _, slots := range p.slots {
		for i := range slots {
			if !yield(&slots[i]) {
				return
			}
		}
	}
}

// give adds a task to the new target of a member.
func (w *worker) give(t task, r role) {
	w.next = append(w.next, holding{task: t, role: r})
	w.load++
	w.process.load++
}
