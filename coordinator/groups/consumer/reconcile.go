package consumer

import (
	"iter"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// ownsAny reports whether a member may still use one of some partitions. The parameter owned is what
// it has reported; nil: it has not said.
func ownsAny(owned []partition, h holdings) bool {
	return len(h) > 0 && (owned == nil || slices.ContainsFunc(owned, func(p partition) bool { _, ok := h[p]; return ok }))
}

// reconcile takes a member one step towards its target.
func (g *Group) reconcile(s *Step, m *member, owned []partition, hasNewTopics bool) {
	isRevoking := m.state == unrevoked && ownsAny(owned, m.revoking)
	if (g.isReconciled(m) || isRevoking) && !hasNewTopics {
		return
	}
	// The target may be older than the subscription.
	isSubscribed := map[wire.TopicID]bool{}
	for _, name := range g.topicsOf(m) {
		if t, exists := s.Topics.Topic(name); exists {
			isSubscribed[t.ID] = true
		}
	}
	assigned, revoking := holdings{}, holdings{}
	for p, epoch := range m.assigned {
		_, isInTarget := slices.BinarySearchFunc(m.target, p, assignor.Compare)
		if isSubscribed[p.Topic] && (isInTarget || isRevoking) {
			assigned[p] = epoch
		} else {
			revoking[p] = epoch
		}
	}
	if isRevoking || ownsAny(owned, revoking) {
		// What it has given up already is released only when its epoch rises. Until then, a late commit
		// in this epoch would replace that of the next owner.
		maps.Copy(revoking, m.revoking)
		g.setAssignment(m, unrevoked, m.epoch, assigned, revoking)
		return
	}
	state := stable
	for _, p := range m.target {
		switch _, has := assigned[p]; {
		case has || !isSubscribed[p.Topic]:
		case g.owners[p] != nil && g.owners[p] != m && !mutant.AssignBeforeRevoke.On():
			state = unreleased
		default:
			assigned[p] = g.targetEpoch
		}
	}
	g.setAssignment(m, state, g.targetEpoch, assigned, nil)
}

// setAssignment changes the current assignment of a member, if it differs.
func (g *Group) setAssignment(m *member, state memberState, epoch int32, assigned, revoking holdings) {
	if state == m.state && epoch == m.epoch && maps.Equal(assigned, m.assigned) && maps.Equal(revoking, m.revoking) {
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

// byTopic returns the numbers of sorted partitions for each topic.
func byTopic(sorted []partition) iter.Seq2[wire.TopicID, []wire.Partition] {
	return func(yield func(wire.TopicID, []wire.Partition) bool) {
		for rest := sorted; len(rest) > 0; {
			topic := rest[0].Topic
			var numbers []wire.Partition
			for ; len(rest) > 0 && rest[0].Topic == topic; rest = rest[1:] {
				numbers = append(numbers, rest[0].Partition)
			}
			if !yield(topic, numbers) {
				return
			}
		}
	}
}
