package streams

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// noteProgress keeps the offsets that a member reports. Each is a sum over the changelogs of a task.
func (g *Group) noteProgress(m *member, q *message.StreamsGroupHeartbeatRequest) {
	take := func(kept *map[task]wire.Offset, list []message.StreamsGroupHeartbeatRequestTaskOffset) {
		if list == nil && q.MemberEpoch != 0 {
			return
		}
		*kept = nil
		for _, o := range list {
			if i, isKnown := g.topology.indexOf[o.SubtopologyID]; isKnown && o.Partition >= 0 {
				if *kept == nil {
					*kept = make(map[task]wire.Offset, len(list))
				}
				(*kept)[taskOf(i, o.Partition)] = o.Offset
			}
		}
	}
	take(&m.offsets, q.TaskOffsets)
	take(&m.endOffsets, q.TaskEndOffsets)
}

// lag returns by how many records a member's state of a task is behind, and whether that is known.
func (m *member) lag(t task) (int64, bool) {
	offset, hasOffset := m.offsets[t]
	end, hasEnd := m.endOffsets[t]
	if end == unknownOffset {
		end, hasEnd = m.leadersEnds[t]
	}
	if !hasOffset || !hasEnd || offset == unknownOffset {
		return 0, false
	}
	return int64(max(end, 0) - max(offset, 0)), true
}

// hasCaughtUp reports whether a member runs a copy of a task that is recent enough for a take-over.
func (m *member) hasCaughtUp(s *Step, t task) bool {
	h, _ := m.assigned.find(t)
	lag, isKnown := m.lag(t)
	return h.isReported && isKnown && lag <= s.AcceptableLag
}

// isWarm reports whether the move of a task to a member need not wait any longer.
func (m *member) isWarm(s *Step, t task) bool {
	since, isWarming := m.warmingSince[t]
	return m.hasCaughtUp(s, t) || isWarming && (s.Now-since >= s.WarmupTimeout || s.Warmups == 0)
}

func (m *member) hasFinishedWarmup(s *Step) bool {
	for t := range m.warmingSince {
		if m.isWarm(s, t) {
			return true
		}
	}
	return false
}

// holdBackMoves leaves each stateful task on a member that has its state, until the final owner has it too.
// Then it gives the members their active and warm-up tasks. A move beyond the limit for warm-ups is left
// out. The target that follows the end of a warm-up has it again.
func (p *plan) holdBackMoves() {
	var waiting []*slot
	free := p.Warmups
	for s := range p.all {
		final := s.owner
		if s.owner = p.interimOwner(s); s.owner == final {
			continue
		}
		if s.warmer = final; s.lastWarmer == final {
			free--
		} else {
			waiting = append(waiting, s)
		}
	}
	for _, s := range waiting {
		switch {
		case s.warmer.wants(s.task): // it has a standby, which costs no more as a warm-up
		case free > 0:
			free--
		default:
			s.warmer = nil
		}
	}
	for s := range p.all {
		if s.owner.give(s.task, active); s.warmer != nil {
			s.warmer.give(s.task, warmup)
		}
	}
}

// interimOwner returns the member that should run a task now.
func (p *plan) interimOwner(s *slot) *worker {
	final := s.owner
	if !p.isStateful(s.task) || p.Warmups == 0 || !final.description.ReportsProgress {
		return final
	}
	// The members of a process share their files.
	if slices.ContainsFunc(append([]*worker{final}, s.copies...), func(w *worker) bool { return w.process == final.process && w.isWarm(p.Step, s.task) }) {
		return final
	}
	holder := s.lastOwner
	if holder == nil || holder.isAway() {
		i := slices.IndexFunc(s.copies, func(w *worker) bool { return w.hasCaughtUp(p.Step, s.task) })
		if i < 0 {
			return final
		}
		holder = s.copies[i]
	}
	// An owner that is still restoring the state may be no further than the final one.
	lag, isKnown := holder.lag(s.task)
	if holder.process == final.process || isKnown && lag > p.AcceptableLag && final.position(s.task) >= holder.position(s.task) {
		return final
	}
	return holder
}

// position returns the offset up to which a member has the state of a task, or 0.
func (m *member) position(t task) wire.Offset {
	if offset := m.offsets[t]; offset > 0 && offset != unknownOffset {
		return offset
	}
	return 0
}
