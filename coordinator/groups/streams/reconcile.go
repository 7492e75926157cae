package streams

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire/mutant"
)

// noteReport marks the assigned tasks that a member reports; nil: it does not say. A member that joins has
// dropped all its tasks.
func (m *member) noteReport(isJoin bool, owned holdings) {
	if owned == nil {
		return
	}
	m.isReportLost = false
	for i, h := range m.assigned {
		m.assigned[i].isReported = h.isReported && !isJoin || owned.has(h)
	}
}

// reconcile takes a member one step towards its target.
func (g *Group) reconcile(s *Step, m *member, owned holdings, isJoin bool) {
	if g.isReconciled(m) {
		return
	}
	// What it has given up already is released only when its epoch rises. Until then, a late commit
	// in this epoch would replace that of the next owner.
	if len(m.revoking) > 0 && (owned == nil || slices.ContainsFunc(m.revoking, owned.has)) {
		g.startDeadline(s, m)
		return
	}
	kept, leaving := m.split()
	switch isUnreported := func(h holding) bool { return !h.isReported }; {
	case isJoin || len(leaving) == 0:
	case slices.ContainsFunc(leaving, isUnreported) && !mutant.RevokeUnreportedTask.On():
		g.startDeadline(s, m) // it may be about to start such a task
		return
	case owned == nil || slices.ContainsFunc(leaving, owned.has):
		leaving = slices.Concat(leaving, m.revoking)
		leaving.sort()
		g.setAssignment(m, unrevoked, m.epoch, kept, leaving)
		g.startDeadline(s, m)
		return
	}
	state, assigned := stable, make(holdings, 0, len(m.target))
	for _, wanted := range m.target {
		h, has := kept.find(wanted.task)
		switch {
		case has && h.role == wanted.role:
		case g.isFree(m, wanted):
			h, has = wanted, true
			if h.isActive() {
				h.epoch = g.targetEpoch
			}
		default:
			state = unreleased
		}
		if has {
			assigned = append(assigned, h)
		}
	}
	g.setAssignment(m, state, g.targetEpoch, assigned, nil)
}

// split returns what a member can keep of its assignment, and what it must give up. A task that the member
// has in its target stays assigned throughout, so that the client does not drop its state: an active task
// becomes a standby at once, and a standby stays one until it can be active.
func (m *member) split() (kept, leaving holdings) {
	kept = make(holdings, 0, len(m.assigned))
	for _, h := range m.assigned {
		switch wanted, isInTarget := m.target.find(h.task); {
		case !isInTarget:
			leaving = append(leaving, h)
		case h.isActive() && !wanted.isActive():
			kept, leaving = append(kept, wanted), append(leaving, h)
		case !wanted.isActive():
			h.role = wanted.role
			fallthrough
		default:
			kept = append(kept, h)
		}
	}
	return kept, leaving
}

// isFree reports whether a member may have a task in a role now.
func (g *Group) isFree(m *member, wanted holding) bool {
	return !slices.ContainsFunc(g.holders[wanted.task], func(o holder) bool {
		isSecondOwner := o.isActive && wanted.isActive() && !mutant.AssignTaskBeforeRevoke.On()
		return o.member != m && (isSecondOwner || o.process() == m.process())
	})
}

// setAssignment changes the current assignment of a member, if it differs.
func (g *Group) setAssignment(m *member, state memberState, epoch int32, assigned, revoking holdings) {
	if state == m.state && epoch == m.epoch && assigned.equal(m.assigned) && revoking.equal(m.revoking) {
		return
	}
	// While a member waits for others, it may not have learned its epoch yet.
	if epoch != m.epoch || state == unrevoked {
		m.previousEpoch = m.epoch
	}
	m.state, m.epoch, m.deadline = state, epoch, never
	g.hold(m, assigned, revoking)
	g.changed.mark(assignmentRecord, m.id)
}
