package streams

import (
	"cmp"
	"slices"
)

// share counts how the tasks of one subtopology are handed out. Each member gets base of them. The
// remainder goes to members with room, one each if possible.
type share struct {
	base, remainder int
	given           map[*worker]int
}

// assignOwners gives each task its final owner. The members' counts differ by at most one, and so do
// the processes' counts for each of their members. Within that, it spreads each subtopology, and leaves
// tasks where their state is.
func (p *plan) assignOwners() {
	if len(p.workers) == 0 {
		return
	}
	shares, bases := make([]share, len(p.slots)), 0
	for i, slots := range p.slots {
		shares[i] = share{len(slots) / len(p.workers), len(slots) % len(p.workers), map[*worker]int{}}
		bases += shares[i].base
	}
	p.setRoom(bases)
	offer := func(s *slot, w *worker) {
		if s.owner == nil && w != nil {
			shares[s.task.subtopology()].offer(s, w, false)
		}
	}
	// An owner with too many tasks gives up those for which a member with too few has a copy.
	isHungry := func(w *worker) bool { return w.had < bases+w.room }
	var wanted []*slot
	for s := range p.all {
		if s.lastWarmer == nil && slices.ContainsFunc(s.copies, isHungry) {
			wanted = append(wanted, s)
		}
	}
	for s := range p.all {
		offer(s, s.lastWarmer)
	}
	rest := wanted
	for s := range p.all {
		if len(rest) > 0 && rest[0] == s {
			rest = rest[1:]
		} else {
			offer(s, s.lastOwner)
		}
	}
	for _, s := range wanted {
		offer(s, s.lastOwner)
	}
	for s := range p.all {
		if s.owner == nil && s.lastOwner != nil && p.isStateful(s.task) {
			for _, w := range s.lastOwner.process.workers {
				offer(s, w)
			}
		}
		for _, w := range s.copies {
			offer(s, w)
		}
	}
	for i := range shares {
		p.fill(p.slots[i], &shares[i])
	}
	p.fillUnevenly(shares)
}

// setRoom divides the tasks among the processes by their members, and then among these members. Where the
// division leaves a remainder, those that had most get one more. Each member gets at least bases.
func (p *plan) setRoom(bases int) {
	quotas, left := map[*process]int{}, p.total
	var uneven []*process
	for _, process := range p.processes {
		exact := p.total * len(process.workers)
		quotas[process] = exact / len(p.workers)
		if left -= quotas[process]; exact%len(p.workers) != 0 {
			uneven = append(uneven, process)
		}
	}
	slices.SortStableFunc(uneven, func(a, b *process) int { return cmp.Compare(b.had-quotas[b], a.had-quotas[a]) })
	for _, process := range uneven[:left] {
		quotas[process]++
	}
	for _, process := range p.processes {
		workers := slices.SortedStableFunc(slices.Values(process.workers), func(a, b *worker) int { return cmp.Compare(b.had, a.had) })
		for i, w := range workers {
			if w.room = quotas[process]/len(workers) - bases; i < quotas[process]%len(workers) {
				w.room++
			}
		}
	}
}

// offer makes a member the owner of a task if that keeps the balance. With mayBeUneven, the member can
// get several tasks of the remainder.
func (sh *share) offer(s *slot, w *worker, mayBeUneven bool) {
	switch n := sh.given[w]; {
	case n < sh.base:
	case (n == sh.base || mayBeUneven) && sh.remainder > 0 && w.room > 0:
		sh.remainder--
		w.room--
	default:
		return
	}
	sh.given[w]++
	s.owner = w
}

// fill hands out the tasks of a subtopology that have no owner yet, as far as the subtopology stays spread.
func (p *plan) fill(slots []slot, sh *share) {
	var open []*slot
	for i := range slots {
		if slots[i].owner == nil {
			open = append(open, &slots[i])
		}
	}
	if len(open) == 0 {
		return
	}
	// The members with most room come first, so that later subtopologies find enough members with room.
	// Among equals, the processes take turns.
	takers := slices.DeleteFunc(slices.Clone(p.workers), func(w *worker) bool { return w.room == 0 && sh.given[w] >= sh.base })
	slices.SortStableFunc(takers, func(a, b *worker) int { return cmp.Or(cmp.Compare(b.room, a.room), cmp.Compare(a.thread, b.thread)) })
	for len(open) > 0 && len(takers) > 0 {
		takers = slices.DeleteFunc(takers, func(w *worker) bool {
			if len(open) == 0 {
				return true
			}
			if sh.offer(open[0], w, false); open[0].owner == nil {
				return true
			}
			open = open[1:]
			return false
		})
	}
}

// fillUnevenly hands out the tasks that are left to the members that still have room, the last owner first.
func (p *plan) fillUnevenly(shares []share) {
	for s := range p.all {
		if s.owner == nil && s.heir() != nil {
			shares[s.task.subtopology()].offer(s, s.heir(), true)
		}
	}
	takers := p.workers
	for s := range p.all {
		for s.owner == nil {
			if shares[s.task.subtopology()].offer(s, takers[0], true); s.owner == nil {
				takers = takers[1:]
			}
		}
	}
}
