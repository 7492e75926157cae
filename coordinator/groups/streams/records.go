package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// recordKind is a kind of record of a group, in the order in which Kafka writes them. It writes
// tombstones in the reverse order.
type recordKind uint8

const (
	memberRecord recordKind = iota
	topologyRecord
	groupRecord
	targetRecord
	targetEpochRecord
	assignmentRecord
)

// RecordTypes are the types of the records of streams groups. Each key begins with the group's id.
var RecordTypes = []uint16{17, 19, 20, 21, 22, 23}

// change names a record: by the id of a member, or by its kind alone.
type change struct {
	kind   recordKind
	member string
}

// changes has the records that differ from those that were taken last.
type changes map[change]bool

func (c changes) mark(kind recordKind, member string) { c[change{kind, member}] = true }

func (c changes) markMember(id string) {
	for _, kind := range []recordKind{memberRecord, targetRecord, assignmentRecord} {
		c.mark(kind, id)
	}
}

// HasRecords reports whether the group has changed since the last call of TakeRecords.
func (g *Group) HasRecords() bool { return len(g.changed) > 0 }

// TakeRecords returns the records of all changes since its last call. They must be written together,
// and only after the earlier ones are committed.
func (g *Group) TakeRecords() []consumer.Record {
	var tombstones, values []consumer.Record
	for _, c := range slices.SortedFunc(maps.Keys(g.changed), func(a, b change) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.member, b.member)) }) {
		if r := g.record(c); r.Value == nil {
			tombstones = append(tombstones, r)
		} else {
			values = append(values, r)
		}
	}
	g.changed = changes{}
	slices.Reverse(tombstones)
	return append(tombstones, values...)
}

// Tombstones returns the records that delete the group. The group is not used afterwards.
func (g *Group) Tombstones() (out []consumer.Record) {
	for _, kind := range []recordKind{topologyRecord, groupRecord, targetEpochRecord} {
		g.changed.mark(kind, "")
	}
	for id := range g.members {
		g.changed.markMember(id)
	}
	for _, r := range g.TakeRecords() {
		out = append(out, consumer.Record{Key: r.Key})
	}
	order := func(r consumer.Record) int { return slices.Index([]int16{22, 21, 20, 19, 17, 23}, r.Key.RecordType()) }
	slices.SortStableFunc(out, func(a, b consumer.Record) int { return order(a) - order(b) })
	return out
}

// record returns the present content of a record.
func (g *Group) record(c change) (r consumer.Record) {
	m := g.members[c.member]
	switch c.kind {
	case groupRecord:
		r.Key, r.Value = &record.StreamsGroupMetadataKey{GroupID: g.id}, new(g.stored)
	case targetEpochRecord:
		r.Key = &record.StreamsGroupTargetAssignmentMetadataKey{GroupID: g.id}
		r.Value = &record.StreamsGroupTargetAssignmentMetadataValue{AssignmentEpoch: g.targetEpoch, AssignmentTimestamp: int64(g.targetAt)}
	case topologyRecord:
		if r.Key = (&record.StreamsGroupTopologyKey{GroupID: g.id}); g.topology != nil {
			r.Value = &g.topology.StreamsGroupTopologyValue
		}
	case memberRecord:
		if r.Key = (&record.StreamsGroupMemberMetadataKey{GroupID: g.id, MemberID: c.member}); m != nil {
			r.Value = new(m.description)
		}
	case targetRecord:
		if r.Key = (&record.StreamsGroupTargetAssignmentMemberKey{GroupID: g.id, MemberID: c.member}); m != nil && m.hasTarget {
			type ids = record.StreamsGroupTargetAssignmentMemberValueTaskIDs
			r.Value = &record.StreamsGroupTargetAssignmentMemberValue{
				ActiveTasks: idsOf[ids](g.topology, m.target, active), StandbyTasks: idsOf[ids](g.topology, m.target, standby), WarmupTasks: idsOf[ids](g.topology, m.target, warmup),
			}
		}
	case assignmentRecord:
		if r.Key = (&record.StreamsGroupCurrentMemberAssignmentKey{GroupID: g.id, MemberID: c.member}); m != nil {
			v := &record.StreamsGroupCurrentMemberAssignmentValue{MemberEpoch: m.epoch, PreviousMemberEpoch: m.previousEpoch, State: int8(m.state)}
			assigned, revoking := listsOf(v)
			for role := range roles {
				*assigned[role], *revoking[role] = g.storedTasks(m.assigned, role), g.storedTasks(m.revoking, role)
			}
			r.Value = v
		}
	}
	return r
}

type storedTasks = []record.StreamsGroupCurrentMemberAssignmentValueTaskIDs

// listsOf returns the lists of a member's record, by role.
func listsOf(v *record.StreamsGroupCurrentMemberAssignmentValue) (assigned, revoking [roles]*storedTasks) {
	return [...]*storedTasks{&v.ActiveTasks, &v.StandbyTasks, &v.WarmupTasks},
		[...]*storedTasks{&v.ActiveTasksPendingRevocation, &v.StandbyTasksPendingRevocation, &v.WarmupTasksPendingRevocation}
}

func (g *Group) storedTasks(list holdings, r role) (out storedTasks) {
	last := -1
	for _, h := range list {
		if h.role != r {
			continue
		}
		if i := h.task.subtopology(); i != last {
			last, out = i, append(out, record.StreamsGroupCurrentMemberAssignmentValueTaskIDs{SubtopologyID: g.topology.Subtopologies[i].SubtopologyID})
		}
		ids := &out[len(out)-1]
		if ids.Partitions = append(ids.Partitions, h.task.partition()); r == active {
			ids.AssignmentEpochs = append(ids.AssignmentEpochs, h.epoch)
		}
	}
	return out
}

// loadTasks is the reverse of storedTasks. Tasks without epochs have the member's epoch.
func (g *Group) loadTasks(lists [roles]*storedTasks, memberEpoch int32) (out holdings) {
	for r, list := range lists {
		for _, ids := range *list {
			i, isKnown := g.topology.indexOf[ids.SubtopologyID]
			for j := 0; isKnown && j < len(ids.Partitions); j++ {
				h := holding{task: taskOf(i, ids.Partitions[j]), role: role(r)}
				if h.isActive() && len(ids.AssignmentEpochs) == len(ids.Partitions) {
					h.epoch = ids.AssignmentEpochs[j]
				} else if h.isActive() {
					h.epoch = max(memberEpoch, 0)
				}
				out = append(out, h)
			}
		}
	}
	out.sort()
	return out
}

// Load builds a group from the latest record of each of its keys, without tombstones. Their order does not
// matter, so it makes no difference what compaction has removed. The sessions of the members begin now.
func Load(s *Step, id string, records []consumer.Record) *Group {
	g := newGroup(id)
	for _, r := range records {
		switch v := r.Value.(type) {
		case *record.StreamsGroupMetadataValue:
			g.stored = *v
		case *record.StreamsGroupTargetAssignmentMetadataValue:
			g.targetEpoch, g.targetAt = v.AssignmentEpoch, wire.Timestamp(v.AssignmentTimestamp)
		case *record.StreamsGroupTopologyValue:
			g.topology = newTopology(*v)
		}
	}
	members := map[string]*member{}
	find := func(id string) *member {
		if members[id] == nil {
			members[id] = newMember(id)
		}
		return members[id]
	}
	for _, r := range records {
		switch k := r.Key.(type) {
		case *record.StreamsGroupMemberMetadataKey:
			find(k.MemberID).description = *r.Value.(*record.StreamsGroupMemberMetadataValue)
		case *record.StreamsGroupTargetAssignmentMemberKey:
			if m, v := find(k.MemberID), r.Value.(*record.StreamsGroupTargetAssignmentMemberValue); g.topology != nil {
				m.target, m.hasTarget = holdingsOf(g.topology, v.ActiveTasks, v.StandbyTasks, v.WarmupTasks), true
			}
		case *record.StreamsGroupCurrentMemberAssignmentKey:
			if m, v := find(k.MemberID), r.Value.(*record.StreamsGroupCurrentMemberAssignmentValue); g.topology != nil {
				assigned, revoking := listsOf(v)
				m.epoch, m.previousEpoch, m.state = v.MemberEpoch, v.PreviousMemberEpoch, memberState(v.State)
				m.assigned, m.revoking = g.loadTasks(assigned, v.MemberEpoch), g.loadTasks(revoking, v.MemberEpoch)
			}
		}
	}
	isDamaged := g.stored.Epoch < g.targetEpoch
	for id, m := range members {
		// If a record is damaged, the member joins again, and brings its description and the topology.
		if g.topology == nil || m.description.RebalanceTimeoutMs == -1 {
			g.changed.markMember(id)
			isDamaged = true
			continue
		}
		isDamaged = isDamaged || !m.hasTarget && g.stored.Epoch == g.targetEpoch
		m.isReportLost = len(m.assigned) > 0
		m.timeWarmups(s.Now)
		g.taskMemory.addLoaded(m.target)
		g.add(m)
		if g.renewSession(s, m); m.state == unrevoked {
			g.startDeadline(s, m)
		}
	}
	if isDamaged {
		g.stored.Epoch = max(g.stored.Epoch, g.targetEpoch)
		g.raiseEpoch()
	}
	return g
}
