package streams

import (
	"cmp"
	"slices"
)

// domainsOf returns the failure domains of a member: its rack, and its value of each tag.
func domainsOf(m *member, tags []string) []string {
	domains := []string{textOf(m.description.RackID)}
	for _, key := range tags {
		value, _ := m.tag(key)
		domains = append(domains, value)
	}
	return domains
}

// placement has the copies of a task in the new target.
type placement struct {
	*slot
	processes []*process // of the owner, the warm-up and the standbys
	standbys  []*worker
	wanted    int // the number of standbys
	kept      int // the first so many standbys have the task's state already
}

// spread returns in how many of its domains a process differs from all that have the task.
func (at *placement) spread(candidate *process) (n int) {
	for i, domain := range candidate.domains {
		if domain != "" && !slices.ContainsFunc(at.processes, func(p *process) bool { return p.domains[i] == domain }) {
			n++
		}
	}
	return n
}

// count adds a standby to the processes and the loads, or removes it if by is -1.
func (at *placement) count(w *worker, by int) {
	w.load, w.process.load = w.load+by, w.process.load+by
	if at.processes = slices.DeleteFunc(at.processes, func(p *process) bool { return p == w.process }); by > 0 {
		at.processes = append(at.processes, w.process)
	}
}

func (at *placement) add(w *worker) {
	at.standbys = append(at.standbys, w)
	at.count(w, 1)
}

// lastHolders returns the members that have the state of a task, the best first.
func (at *placement) lastHolders() []*worker {
	if at.lastOwner == nil || at.lastOwner == at.owner {
		return at.copies
	}
	running := 0 // the last owner gives way to a running standby
	for running < len(at.copies) && at.copies[running].wants(at.task) {
		running++
	}
	return slices.Insert(slices.Clone(at.copies), running, at.lastOwner)
}

// assignStandbys gives each stateful task its standbys, each in another process. It prefers other racks and
// tags, then members that have the state, and then those with few tasks.
func (p *plan) assignStandbys() {
	if p.Standbys == 0 {
		return
	}
	var all []*placement
	for s := range p.all {
		if !p.isStateful(s.task) {
			continue
		}
		at := &placement{slot: s, processes: []*process{s.owner.process}}
		if s.warmer != nil {
			at.processes = append(at.processes, s.warmer.process)
		}
		at.wanted, all = min(p.Standbys, len(p.processes)-len(at.processes)), append(all, at)
		for holders := at.lastHolders(); len(at.standbys) < at.wanted && len(holders) > 0; {
			best := p.bestSpread(at)
			i := slices.IndexFunc(holders, func(w *worker) bool { return !slices.Contains(at.processes, w.process) && at.spread(w.process) == best })
			if i < 0 {
				break
			}
			at.add(holders[i])
		}
		// A warm-up stands in for a standby that would have to be built: the task's owner will be that standby.
		if at.kept = len(at.standbys); s.warmer != nil {
			at.wanted = min(at.wanted, p.Standbys-1)
		}
	}
	for _, at := range all {
		for len(at.standbys) < at.wanted {
			at.add(p.bestStandby(at))
		}
	}
	load := 0
	for _, w := range p.workers {
		load += w.load
	}
	even := load / len(p.workers)
	p.evenOut(all, even, false)
	p.evenOut(all, even+1, true)
	p.evenOut(all, even, true)
	for _, at := range all {
		for _, w := range at.standbys {
			w.next = append(w.next, holding{task: at.task, role: standby})
		}
	}
}

// evenOut moves standbys away from the members with more than limit tasks. Each move makes the members more even,
// so a later target does not move the standby back. Those with state move only if movesKept is set.
func (p *plan) evenOut(all []*placement, limit int, movesKept bool) {
	for hasMoved := true; hasMoved; {
		hasMoved = false
		for _, at := range all {
			for i, w := range at.standbys {
				if w.load <= limit || i < at.kept && !movesKept {
					continue
				}
				at.count(w, -1)
				if other := p.bestStandby(at); other.load < w.load {
					at.standbys[i], hasMoved = other, true
				}
				at.count(at.standbys[i], 1)
			}
		}
	}
}

func (p *plan) bestSpread(at *placement) (best int) {
	for _, candidate := range p.processes {
		if best = max(best, at.spread(candidate)); best == len(candidate.domains) {
			break
		}
	}
	return best
}

// bestStandby returns the member for a further standby of a task.
func (p *plan) bestStandby(at *placement) *worker {
	var best *process
	bestSpread := -1
	for _, candidate := range p.processes {
		if slices.Contains(at.processes, candidate) {
			continue
		}
		if n := at.spread(candidate); n > bestSpread || n == bestSpread && candidate.load*len(best.workers) < best.load*len(candidate.workers) {
			best, bestSpread = candidate, n
		}
	}
	return slices.MinFunc(best.workers, func(a, b *worker) int { return cmp.Compare(a.load, b.load) })
}
