package streams

import (
	"cmp"
	"iter"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// task is the index of a subtopology in the topology, followed by a partition.
type task uint64

func taskOf(subtopology int, p wire.Partition) task { return task(subtopology)<<32 | task(uint32(p)) }

func (t task) subtopology() int          { return int(t >> 32) }
func (t task) partition() wire.Partition { return wire.Partition(uint32(t)) }

// role says what a member does with a task.
type role uint8

const (
	active  role = iota // it processes the task's records
	standby             // it keeps a copy of the task's state
	warmup              // it builds such a copy, to take the task over
	roles               // the number of roles
)

// holding is a task in a role.
type holding struct {
	task task
	// epoch is the member's epoch in which an active task became its own (KIP-1251).
	epoch int32
	role  role
	// isReported says that the member has reported the task in this role. It is not stored.
	isReported bool
}

func (h holding) isActive() bool { return h.role == active }

// holdings is sorted by task, and has each task once.
type holdings []holding

func (h holding) isBefore(other holding) bool {
	return h.task < other.task || h.task == other.task && h.role < other.role
}

// sort merges the sorted runs of a list. Most lists have one run for each role, so this takes linear time.
func (list holdings) sort() {
	endOfRun := func(i int) int {
		for i++; i < len(list) && !list[i].isBefore(list[i-1]); {
			i++
		}
		return min(i, len(list))
	}
	var buffer holdings
	for endOfRun(0) < len(list) {
		for start := 0; start < len(list); {
			middle := endOfRun(start)
			end := endOfRun(middle)
			buffer = append(buffer[:0], list[start:middle]...)
			for left, right, i := buffer, list[middle:end], start; len(left) > 0; i++ {
				if len(right) > 0 && right[0].isBefore(left[0]) {
					list[i], right = right[0], right[1:]
				} else {
					list[i], left = left[0], left[1:]
				}
			}
			start = end
		}
	}
}

func (list holdings) find(t task) (holding, bool) {
	i, found := slices.BinarySearchFunc(list, t, func(h holding, t task) int { return cmp.Compare(h.task, t) })
	if !found {
		return holding{}, false
	}
	return list[i], true
}

// has reports whether list has the task of h in the same role. Clients treat standby and warm-up tasks
// alike, so these count as one role.
func (list holdings) has(h holding) bool {
	found, ok := list.find(h.task)
	return ok && found.isActive() == h.isActive()
}

// equal reports whether two lists have the same tasks in the same roles.
func (list holdings) equal(other holdings) bool {
	return slices.EqualFunc(list, other, func(a, b holding) bool { return a.task == b.task && a.role == b.role })
}

// bySubtopology returns the partitions of the tasks in some roles, for each subtopology that has any.
func (list holdings) bySubtopology(wanted ...role) iter.Seq2[int, []wire.Partition] {
	return func(yield func(int, []wire.Partition) bool) {
		for rest := list; len(rest) > 0; {
			subtopology := rest[0].task.subtopology()
			var numbers []wire.Partition
			for ; len(rest) > 0 && rest[0].task.subtopology() == subtopology; rest = rest[1:] {
				if slices.Contains(wanted, rest[0].role) {
					numbers = append(numbers, rest[0].task.partition())
				}
			}
			if numbers != nil && !yield(subtopology, numbers) {
				return
			}
		}
	}
}

// taskIDs is the form in which messages and records list tasks.
type taskIDs = struct {
	SubtopologyID string
	Partitions    []wire.Partition
}

// idsOf returns the tasks in a role for a message or a record. The result is not nil.
func idsOf[T ~taskIDs](t *topology, list holdings, r role) []T {
	out := []T{}
	for i, numbers := range list.bySubtopology(r) {
		out = append(out, T{t.Subtopologies[i].SubtopologyID, numbers})
	}
	return out
}

// holdingsOf is the reverse of idsOf, for the lists of all roles in their order. It leaves out tasks of
// unknown subtopologies. A task that is listed twice has the first of its roles.
func holdingsOf[T ~taskIDs](t *topology, lists ...[]T) holdings {
	count := 0
	for _, list := range lists {
		for _, ids := range list {
			count += len(taskIDs(ids).Partitions)
		}
	}
	out := make(holdings, 0, count)
	for r, list := range lists {
		for _, ids := range list {
			if i, isKnown := t.indexOf[taskIDs(ids).SubtopologyID]; isKnown {
				for _, p := range taskIDs(ids).Partitions {
					out = append(out, holding{task: taskOf(i, p), role: role(r)})
				}
			}
		}
	}
	out.sort()
	return slices.CompactFunc(out, func(a, b holding) bool { return a.task == b.task })
}
