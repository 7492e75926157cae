package streams

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// currentLayout returns the layout for some topics.
func (g *Group) currentLayout(topics consumer.Topics) *layout {
	if version := topics.Version(); g.layout == nil || version != g.layoutVersion {
		old := g.layout
		g.layout, g.layoutVersion = layOut(g.topology, topics), version
		if old == nil || old.hash != g.layout.hash {
			g.endpoints = nil
		}
	}
	return g.layout
}

// updateConditions notes the topics and settings that the target depends on. It reports whether they have
// changed. The caller then raises the epoch.
func (g *Group) updateConditions(s *Step) bool {
	l, validated := g.currentLayout(s.Topics), int32(-1)
	if l.problem == nil {
		validated = g.topology.Epoch
	}
	settings := []record.StreamsGroupMetadataValueLastAssignmentConfig{
		{Key: "num.standby.replicas", Value: strconv.Itoa(s.Standbys)},
		{Key: "rack.aware.assignment.tags", Value: strings.Join(s.RackTags, ",")},
	}
	v := &g.stored
	if v.MetadataHash == l.hash && v.ValidatedTopologyEpoch == validated && slices.Equal(v.LastAssignmentConfigs, settings) {
		return false
	}
	v.MetadataHash, v.ValidatedTopologyEpoch, v.LastAssignmentConfigs = l.hash, validated, slices.Clone(settings)
	return true
}

// updateTarget computes the target for the group's epoch. If that must wait, it returns the name of the
// delay, and else "".
func (g *Group) updateTarget(s *Step, c *Client) (delay string) {
	switch sinceLast := int64(s.Wall - g.targetAt); {
	case g.stored.Epoch == g.targetEpoch:
		return ""
	case s.Now < g.delayedUntil:
		return "initial rebalance delay"
	case sinceLast >= 0 && sinceLast < s.AssignmentInterval.Milliseconds():
		return "assignment interval"
	case !g.taskMemory.cover(s.Now, c, g.layout):
		return "limit on the broker's memory for groups"
	}
	p := newPlan(s, g.topology, g.layout.tasks, g.sortedMembers())
	p.assignOwners()
	p.holdBackMoves()
	p.assignStandbys()
	for _, w := range p.workers {
		w.next.sort()
		if !w.hasTarget || !w.target.equal(w.next) {
			w.target, w.hasTarget = w.next, true
			g.changed.mark(targetRecord, w.id)
			g.updateEndpoint(w.member)
		}
		w.timeWarmups(s.Now)
	}
	g.targetEpoch, g.targetAt = g.stored.Epoch, s.Wall
	g.changed.mark(targetEpochRecord, "")
	return ""
}

// timeWarmups notes when each warm-up of a member's target began.
func (m *member) timeWarmups(now time.Duration) {
	before := m.warmingSince
	m.warmingSince = nil
	for _, h := range m.target {
		if h.role != warmup {
			continue
		}
		if m.warmingSince == nil {
			m.warmingSince = map[task]time.Duration{}
		}
		since, isKnown := before[h.task]
		if !isKnown {
			since = now
		}
		m.warmingSince[h.task] = since
	}
	maps.DeleteFunc(m.leadersEnds, func(t task, _ wire.Offset) bool {
		h, has := m.target.find(t)
		return !has || h.isActive()
	})
}
