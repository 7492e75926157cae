package streams

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Assignor is the name of the only assignor.
const Assignor = "sticky"

// Describe returns the group for a StreamsGroupDescribe response.
func (g *Group) Describe(topics consumer.Topics) message.StreamsGroupDescribeResponseGroup {
	a := message.StreamsGroupDescribeResponseGroup{GroupID: g.id, GroupState: g.State(), GroupEpoch: g.stored.Epoch, AssignmentEpoch: g.targetEpoch, AssignorName: new(Assignor)}
	if g.topology == nil {
		return a
	}
	a.Topology = g.describeTopology(topics)
	for _, m := range g.sortedMembers() {
		d := &m.description
		out := message.StreamsGroupDescribeResponseMember{
			MemberID: m.id, MemberEpoch: m.epoch, InstanceID: d.InstanceID, RackID: d.RackID, ClientID: d.ClientID, ClientHost: d.ClientHost,
			TopologyEpoch: d.TopologyEpoch, ProcessID: d.ProcessID, TaskOffsets: g.describeOffsets(m.offsets), TaskEndOffsets: g.describeOffsets(m.endOffsets),
			Assignment: g.describeTasks(m.owned()), TargetAssignment: g.describeTasks(m.target),
		}
		if d.UserEndpoint != nil {
			out.UserEndpoint = new(message.StreamsGroupDescribeResponseEndpoint(*d.UserEndpoint))
		}
		for _, tag := range d.ClientTags {
			out.ClientTags = append(out.ClientTags, message.StreamsGroupDescribeResponseKeyValue(tag))
		}
		a.Members = append(a.Members, out)
	}
	return a
}

// describeTopology returns the topology. If it is ready, its internal topics have their partition counts.
func (g *Group) describeTopology(topics consumer.Topics) *message.StreamsGroupDescribeResponseTopology {
	l := g.currentLayout(topics)
	convert := func(list []topicInfo) (out []message.StreamsGroupDescribeResponseTopicInfo) {
		for _, t := range list {
			info := message.StreamsGroupDescribeResponseTopicInfo{Name: t.Name, Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
			if l.problem == nil {
				info.Partitions = int32(l.partitions[t.Name])
			}
			for _, c := range t.TopicConfigs {
				info.TopicConfigs = append(info.TopicConfigs, message.StreamsGroupDescribeResponseKeyValue(c))
			}
			out = append(out, info)
		}
		return out
	}
	out := &message.StreamsGroupDescribeResponseTopology{Epoch: g.topology.Epoch, Subtopologies: []message.StreamsGroupDescribeResponseSubtopology{}}
	for _, sub := range g.topology.Subtopologies {
		out.Subtopologies = append(out.Subtopologies, message.StreamsGroupDescribeResponseSubtopology{
			SubtopologyID: sub.SubtopologyID, SourceTopics: slices.Sorted(slices.Values(sub.SourceTopics)), RepartitionSinkTopics: slices.Sorted(slices.Values(sub.RepartitionSinkTopics)),
			StateChangelogTopics: convert(sub.StateChangelogTopics), RepartitionSourceTopics: convert(sub.RepartitionSourceTopics),
		})
	}
	return out
}

func (g *Group) describeTasks(list holdings) message.StreamsGroupDescribeResponseAssignment {
	type ids = message.StreamsGroupDescribeResponseTaskIDs
	return message.StreamsGroupDescribeResponseAssignment{
		ActiveTasks: idsOf[ids](g.topology, list, active), StandbyTasks: idsOf[ids](g.topology, list, standby), WarmupTasks: idsOf[ids](g.topology, list, warmup),
	}
}

func (g *Group) describeOffsets(offsets map[task]wire.Offset) (out []message.StreamsGroupDescribeResponseTaskOffset) {
	for _, t := range slices.Sorted(maps.Keys(offsets)) {
		out = append(out, message.StreamsGroupDescribeResponseTaskOffset{SubtopologyID: g.topology.Subtopologies[t.subtopology()].SubtopologyID, Partition: t.partition(), Offset: offsets[t]})
	}
	return out
}

// owned returns the tasks that a member may be running: also those that it must give up.
func (m *member) owned() holdings {
	all := slices.Concat(m.assigned, m.revoking)
	all.sort()
	return slices.CompactFunc(all, func(a, b holding) bool { return a.task == b.task })
}

// Assignments returns the partitions of each member's active tasks, in the encoding of the classic protocol.
func (g *Group) Assignments(topics consumer.Topics) (all [][]byte) {
	for _, m := range g.members {
		g.currentLayout(topics)
		var a record.ConsumerProtocolAssignment
		for _, t := range g.partitionsOf(m.assigned, active) {
			a.AssignedPartitions = append(a.AssignedPartitions, record.ConsumerProtocolAssignmentAssignedPartition(t))
		}
		if a.AssignedPartitions != nil {
			all = append(all, record.Append(nil, &a, 0))
		}
	}
	return all
}

// HoldingUp returns how many members have not reached the epoch of the target: they have not asked
// since, or must still give up tasks.
func (g *Group) HoldingUp() (n int) {
	for _, m := range g.members {
		if m.epoch < g.targetEpoch && !m.isAway() {
			n++
		}
	}
	return n
}
