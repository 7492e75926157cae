package consumer

import (
	"maps"

	"github.com/kraftgo/kraftgo/wire/message"
)

// Describe returns the group for a ConsumerGroupDescribe response.
func (g *Group) Describe(s *Step) message.ConsumerGroupDescribeResponseGroup {
	a := message.ConsumerGroupDescribeResponseGroup{GroupID: g.id, GroupState: g.State(), GroupEpoch: g.epoch, AssignmentEpoch: g.targetEpoch, AssignorName: g.Assignor(s.Assignors)}
	named := func(list []partition) (out message.ConsumerGroupDescribeResponseAssignment) {
		for topic, numbers := range byTopic(list) {
			if name := s.Topics.Name(topic); name != "" {
				out.TopicPartitions = append(out.TopicPartitions, message.ConsumerGroupDescribeResponseTopicPartitions{TopicID: topic, TopicName: name, Partitions: numbers})
			}
		}
		return out
	}
	for _, m := range g.sortedMembers() {
		d := &m.description
		out := message.ConsumerGroupDescribeResponseMember{
			MemberID: m.id, InstanceID: d.InstanceID, RackID: d.RackID, MemberEpoch: m.epoch, ClientID: d.ClientID, ClientHost: d.ClientHost,
			SubscribedTopicNames: d.SubscribedTopicNames, SubscribedTopicRegex: new(m.regex()), Assignment: named(m.owned()), TargetAssignment: named(m.target), MemberType: 1,
		}
		if m.isClassic() {
			out.MemberType = 0
		}
		a.Members = append(a.Members, out)
	}
	return a
}

// owned returns the partitions that a member may be using: also those that it must give up.
func (m *member) owned() []partition {
	all := make(holdings, len(m.assigned)+len(m.revoking))
	maps.Copy(all, m.assigned)
	maps.Copy(all, m.revoking)
	return all.sorted()
}

// Assignments returns what each member is assigned, in the encoding of the classic protocol.
func (g *Group) Assignments(topics Topics) (all [][]byte) {
	for _, m := range g.members {
		if len(m.assigned) > 0 {
			all = append(all, encodeAssignment(m.assigned.sorted(), topics, 0))
		}
	}
	return all
}

// HoldingUp returns how many members have not reached the epoch of the target: they have not asked
// since, or must still give up partitions.
func (g *Group) HoldingUp() (n int) {
	for _, m := range g.members {
		if m.epoch < g.targetEpoch && m.epoch != StaticLeaveEpoch {
			n++
		}
	}
	return n
}
