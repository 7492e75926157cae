// Package sharegroup has the members of a share group (KIP-932), and their assignments. It is pure.
// Several members may have the same partition, so none has to give one up before another gets it.
// Each record is complete in itself, and any mix of old and new ones can be loaded.
package sharegroup

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Step has what a group needs from outside for one step.
type Step struct {
	consumer.Step // its assignors are not used
	// MaxPairs asks that each partition gets as many members as possible, with up to about so many pairs of a member
	// and a partition. With 0 it gets as few as possible.
	MaxPairs int
}

const never = time.Duration(math.MaxInt64)

type assignment = []record.ShareMemberValueAssigned

type member struct {
	record.ShareMemberValue // its topics are sorted
	target                  assignment
	memory                  classic.Memory
	sessionEnd              time.Duration
}

func (m *member) setMemory(next classic.Memory) {
	if m.memory != nil {
		m.memory.Release()
	}
	m.memory = next
}

// Group is one group.
type Group struct {
	id string
	record.ShareGroupValue
	members     map[string]*member
	subscribers map[string]int // by topic

	topicsVersion int64 // for which MetadataHash was computed; -1: it is due
	hasTargets    bool  // false after loading
	isWide        bool  // the targets were made with Step.MaxPairs
	pairs         int   // of a member and a partition in the targets
	assignedAt    time.Duration
	nextWake      time.Duration

	isChanged      bool
	changedMembers map[string]bool
}

// New returns a group without members. It has not been written yet.
func New(id string) *Group {
	return &Group{
		id: id, ShareGroupValue: record.ShareGroupValue{Epoch: 1, AssignmentEpoch: 1}, members: map[string]*member{}, subscribers: map[string]int{},
		topicsVersion: -1, assignedAt: math.MinInt64, nextWake: never, isChanged: true, changedMembers: map[string]bool{},
	}
}

// ID returns the group's id.
func (g *Group) ID() string { return g.id }

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// Pairs returns how many partitions all members had together after the last assignment.
func (g *Group) Pairs() int { return g.pairs }

// State returns Kafka's name of the group's state.
func (g *Group) State() string {
	if len(g.members) == 0 {
		return "Empty"
	}
	return "Stable"
}

// Topics returns the topics to which any member subscribes, sorted.
func (g *Group) Topics() []string { return slices.Sorted(maps.Keys(g.subscribers)) }

// Subscribed reports whether a member subscribes to a topic.
func (g *Group) Subscribed(topic string) bool { return g.subscribers[topic] > 0 }

func (g *Group) subscribe(m *member, topics []string) {
	for _, name := range m.SubscribedTopicNames {
		if g.subscribers[name]--; g.subscribers[name] == 0 {
			delete(g.subscribers, name)
		}
	}
	m.SubscribedTopicNames = topics
	for _, name := range topics {
		g.subscribers[name]++
	}
}

// RaiseEpoch makes a new assignment due.
func (g *Group) RaiseEpoch() {
	g.Epoch++
	g.topicsVersion, g.isChanged = -1, true
}

func (g *Group) remove(id string) {
	g.subscribe(g.members[id], nil)
	g.members[id].setMemory(nil)
	delete(g.members, id)
	g.changedMembers[id] = true
	if g.RaiseEpoch(); len(g.members) == 0 {
		g.AssignmentEpoch, g.pairs = g.Epoch, 0
	}
}

func (g *Group) renewSession(s *Step, m *member) {
	m.sessionEnd = s.Now + s.SessionTimeout
	g.nextWake = min(g.nextWake, m.sessionEnd)
}

// NextDue returns when [Group.Wake] must be called next, and whether it must be.
func (g *Group) NextDue() (time.Duration, bool) { return g.nextWake, g.nextWake != never }

// Wake removes the members whose session has ended, and returns their ids.
func (g *Group) Wake(now time.Duration) (removed []string) {
	g.nextWake = never
	for id, m := range g.members {
		if m.sessionEnd <= now {
			removed = append(removed, id)
			g.remove(id)
		} else {
			g.nextWake = min(g.nextWake, m.sessionEnd)
		}
	}
	return removed
}

// Stop releases the memory of the members. The group is not used afterwards.
func (g *Group) Stop() {
	for _, m := range g.members {
		m.setMemory(nil)
	}
}

// TakeRecords returns the records of all changes since the last call.
func (g *Group) TakeRecords() (records []consumer.Record) {
	if g.isChanged {
		records = append(records, consumer.Record{Key: &record.ShareGroupKey{GroupID: g.id}, Value: &g.ShareGroupValue})
	}
	for _, id := range slices.Sorted(maps.Keys(g.changedMembers)) {
		r := consumer.Record{Key: &record.ShareMemberKey{GroupID: g.id, MemberID: id}}
		if m := g.members[id]; m != nil {
			r.Value = &m.ShareMemberValue
		}
		records = append(records, r)
	}
	g.isChanged = false
	clear(g.changedMembers)
	return records
}

// Load adds a stored record to a new group. The record of the group comes before those of its members.
func (g *Group) Load(s *Step, r consumer.Record) {
	switch v := r.Value.(type) {
	case *record.ShareGroupValue:
		g.ShareGroupValue, g.isChanged = *v, false
	case *record.ShareMemberValue:
		m := &member{ShareMemberValue: *v, target: v.Assigned}
		m.SubscribedTopicNames = nil
		g.subscribe(m, v.SubscribedTopicNames)
		g.members[r.Key.(*record.ShareMemberKey).MemberID] = m
		g.renewSession(s, m)
		if m.Epoch > g.AssignmentEpoch { // a write of the group has failed, and one of the member has not
			g.Epoch, g.AssignmentEpoch, g.isChanged = max(g.Epoch, m.Epoch), m.Epoch, true
		}
	}
}

// Describe returns the group's part of a ShareGroupDescribe response.
func (g *Group) Describe(topics consumer.Topics) message.ShareGroupDescribeResponseGroup {
	a := message.ShareGroupDescribeResponseGroup{GroupID: g.id, GroupState: g.State(), GroupEpoch: g.Epoch, AssignmentEpoch: g.AssignmentEpoch, AssignorName: "simple"}
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		out := message.ShareGroupDescribeResponseMember{
			MemberID: id, RackID: m.RackID, MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopicNames: m.SubscribedTopicNames,
		}
		for _, t := range m.Assigned {
			if name := topics.Name(t.TopicID); name != "" {
				out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions, message.ShareGroupDescribeResponseTopicPartitions{TopicID: t.TopicID, TopicName: name, Partitions: t.Partitions})
			}
		}
		a.Members = append(a.Members, out)
	}
	return a
}

func partitionsOf(a assignment, topic wire.TopicID) []wire.Partition {
	if i, ok := slices.BinarySearchFunc(a, topic, func(t record.ShareMemberValueAssigned, id wire.TopicID) int { return compareIDs(t.TopicID, id) }); ok {
		return a[i].Partitions
	}
	return nil
}
