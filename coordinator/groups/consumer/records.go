package consumer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Record is a record of __consumer_offsets. Its value has version 0.
type Record struct {
	Key   record.Key
	Value record.Data // nil: the record deletes the key
}

// recordKind is a kind of record of a group, in the order in which Kafka writes them. It writes
// tombstones in the reverse order.
type recordKind uint8

const (
	groupRecord recordKind = iota
	memberRecord
	regexRecord
	targetEpochRecord
	targetRecord
	assignmentRecord
)

// change names a record: by the id of a member, by a regular expression, or by its kind alone.
type change struct {
	kind recordKind
	name string
}

// changes has the records that differ from those that were taken last.
type changes map[change]bool

func (c changes) mark(kind recordKind, name string) { c[change{kind, name}] = true }

func (c changes) markMember(id string) {
	for _, kind := range []recordKind{memberRecord, targetRecord, assignmentRecord} {
		c.mark(kind, id)
	}
}

// HasRecords reports whether the group has changed since the last call of TakeRecords.
func (g *Group) HasRecords() bool { return len(g.changed) > 0 }

// TakeRecords returns the records of all changes since its last call. They must be written together,
// and only after the earlier ones are committed. Tombstones come first: a partition that a removed
// member had may have a new owner.
func (g *Group) TakeRecords() []Record {
	var tombstones, values []Record
	for _, c := range slices.SortedFunc(maps.Keys(g.changed), func(a, b change) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name)) }) {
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

// markAll makes the next TakeRecords return all records of the group.
func (g *Group) markAll() {
	g.changed.mark(groupRecord, "")
	g.changed.mark(targetEpochRecord, "")
	for id := range g.members {
		g.changed.markMember(id)
	}
	for regex := range g.resolved {
		g.changed.mark(regexRecord, regex)
	}
}

// Tombstones returns the records that delete the group. The group is not used afterwards.
func (g *Group) Tombstones() (out []Record) {
	g.markAll()
	for _, r := range g.TakeRecords() {
		out = append(out, Record{Key: r.Key})
	}
	order := func(r Record) int { return slices.Index([]int16{8, 7, 6, 5, 16, 3}, r.Key.RecordType()) }
	slices.SortStableFunc(out, func(a, b Record) int { return order(a) - order(b) })
	return out
}

// record returns the present content of a record.
func (g *Group) record(c change) (r Record) {
	m := g.members[c.name]
	switch c.kind {
	case groupRecord:
		return Record{&record.ConsumerGroupMetadataKey{GroupID: g.id}, &record.ConsumerGroupMetadataValue{Epoch: g.epoch, MetadataHash: g.metadataHash}}
	case targetEpochRecord:
		return Record{&record.ConsumerGroupTargetAssignmentMetadataKey{GroupID: g.id}, &record.ConsumerGroupTargetAssignmentMetadataValue{AssignmentEpoch: g.targetEpoch, AssignmentTimestamp: int64(g.targetAt)}}
	case regexRecord:
		if r.Key = (&record.ConsumerGroupRegularExpressionKey{GroupID: g.id, RegularExpression: c.name}); g.resolved[c.name] != nil {
			r.Value = g.resolved[c.name]
		}
	case memberRecord:
		if r.Key = (&record.ConsumerGroupMemberMetadataKey{GroupID: g.id, MemberID: c.name}); m != nil {
			r.Value = new(m.description)
		}
	case targetRecord:
		if r.Key = (&record.ConsumerGroupTargetAssignmentMemberKey{GroupID: g.id, MemberID: c.name}); m != nil && m.hasTarget {
			v := &record.ConsumerGroupTargetAssignmentMemberValue{}
			for topic, numbers := range byTopic(m.target) {
				v.TopicPartitions = append(v.TopicPartitions, record.ConsumerGroupTargetAssignmentMemberValueTopicPartition{TopicID: topic, Partitions: numbers})
			}
			r.Value = v
		}
	case assignmentRecord:
		if r.Key = (&record.ConsumerGroupCurrentMemberAssignmentKey{GroupID: g.id, MemberID: c.name}); m != nil {
			r.Value = &record.ConsumerGroupCurrentMemberAssignmentValue{
				MemberEpoch: m.epoch, PreviousMemberEpoch: m.previousEpoch, State: int8(m.state), AssignedPartitions: m.assigned.stored(), PartitionsPendingRevocation: m.revoking.stored(),
			}
		}
	}
	return r
}

type storedHoldings = []record.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions

func (h holdings) stored() (out storedHoldings) {
	for topic, numbers := range byTopic(h.sorted()) {
		t := record.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions{TopicID: topic, Partitions: numbers}
		for _, p := range numbers {
			t.AssignmentEpochs = append(t.AssignmentEpochs, h[partition{Topic: topic, Partition: p}])
		}
		out = append(out, t)
	}
	return out
}

// loadHoldings is the reverse of stored. Records from before KIP-1251 have only the member's epoch.
func loadHoldings(list storedHoldings, memberEpoch int32) holdings {
	h := holdings{}
	for _, t := range list {
		for i, p := range t.Partitions {
			epoch := max(memberEpoch, 0)
			if len(t.AssignmentEpochs) == len(t.Partitions) {
				epoch = t.AssignmentEpochs[i]
			}
			h[partition{Topic: t.TopicID, Partition: p}] = epoch
		}
	}
	return h
}

// RecordTypes are the types of the records of consumer groups. Each key begins with the group's id.
var RecordTypes = []uint16{3, 5, 6, 7, 8, 16}

// Loader builds a group from the latest record of each of its keys. Their order does not matter, so
// it makes no difference what compaction has removed.
type Loader struct {
	group   *Group
	members map[string]*member
}

// NewLoader returns a loader for the group with an id.
func NewLoader(id string) *Loader { return &Loader{newGroup(id), map[string]*member{}} }

// Add adds a record that is no tombstone. The loader keeps the value.
func (l *Loader) Add(r Record) {
	g := l.group
	switch k := r.Key.(type) {
	case *record.ConsumerGroupMetadataKey:
		v := r.Value.(*record.ConsumerGroupMetadataValue)
		g.epoch, g.metadataHash = v.Epoch, v.MetadataHash
	case *record.ConsumerGroupTargetAssignmentMetadataKey:
		v := r.Value.(*record.ConsumerGroupTargetAssignmentMetadataValue)
		g.targetEpoch, g.targetAt = v.AssignmentEpoch, wire.Timestamp(v.AssignmentTimestamp)
	case *record.ConsumerGroupRegularExpressionKey:
		g.resolved[k.RegularExpression] = r.Value.(*record.ConsumerGroupRegularExpressionValue)
	case *record.ConsumerGroupMemberMetadataKey:
		m := l.member(k.MemberID)
		m.description = *r.Value.(*record.ConsumerGroupMemberMetadataValue)
		m.description.SubscribedTopicNames = sortedOnce(m.description.SubscribedTopicNames)
		if c := m.description.ClassicMemberMetadata; c != nil && len(c.SupportedProtocols) == 0 { // the default of the field
			m.description.ClassicMemberMetadata = nil
		}
	case *record.ConsumerGroupTargetAssignmentMemberKey:
		m := l.member(k.MemberID)
		for _, t := range r.Value.(*record.ConsumerGroupTargetAssignmentMemberValue).TopicPartitions {
			for _, p := range t.Partitions {
				m.target = append(m.target, partition{Topic: t.TopicID, Partition: p})
			}
		}
		slices.SortFunc(m.target, assignor.Compare)
		m.hasTarget = true
	case *record.ConsumerGroupCurrentMemberAssignmentKey:
		m, v := l.member(k.MemberID), r.Value.(*record.ConsumerGroupCurrentMemberAssignmentValue)
		m.epoch, m.previousEpoch, m.state = v.MemberEpoch, v.PreviousMemberEpoch, memberState(v.State)
		m.assigned, m.revoking = loadHoldings(v.AssignedPartitions, v.MemberEpoch), loadHoldings(v.PartitionsPendingRevocation, v.MemberEpoch)
	}
}

func (l *Loader) member(id string) *member {
	if l.members[id] == nil {
		l.members[id] = newMember(id)
	}
	return l.members[id]
}

// Finish returns the group. The sessions of its members begin now.
func (l *Loader) Finish(s *Step) *Group {
	g := l.group
	for _, m := range l.members {
		g.add(m)
		g.renewSession(s, m)
		if m.state == unrevoked {
			g.startDeadline(s, m)
		}
	}
	for regex := range g.resolved {
		g.forgetUnusedRegex(regex)
	}
	return g
}
