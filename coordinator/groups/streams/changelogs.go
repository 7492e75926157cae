package streams

import (
	"math"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
)

// The Java client learns the end of a changelog only with a record that it reads from it. If a task has a
// changelog without a new record, the client never reports an end for this task, and its warm-up would
// last until the time limit. For such tasks the caller asks the leaders of the changelogs.

// unknownOffset is what a client reports for an offset that it does not know.
const unknownOffset = math.MaxInt64

// lacksEnds reports whether a member runs a warm-up task of which it does not know the end.
func (m *member) lacksEnds() bool {
	for t := range m.warmingSince {
		if m.endOffsets[t] == unknownOffset {
			return true
		}
	}
	return false
}

// ChangelogsWithoutEnd returns the partitions whose ends [Group.NoteChangelogEnds] needs.
func (g *Group) ChangelogsWithoutEnd(topics consumer.Topics) (partitions []wire.TopicIDPartition) {
	for _, m := range g.members {
		for t := range m.warmingSince {
			if m.endOffsets[t] == unknownOffset {
				partitions = append(partitions, g.changelogsOf(t, topics)...)
			}
		}
	}
	return partitions
}

// NoteChangelogEnds replaces the ends that the leaders have reported. A task of which a partition is
// missing has no such end. The next heartbeat of a member that has caught up ends its warm-up.
func (g *Group) NoteChangelogEnds(topics consumer.Topics, ends map[wire.TopicIDPartition]wire.Offset) {
	for _, m := range g.members {
		m.leadersEnds = nil
		for t := range m.warmingSince {
			sum, isComplete := wire.Offset(0), true
			for _, p := range g.changelogsOf(t, topics) {
				end, isKnown := ends[p]
				sum, isComplete = sum+end, isComplete && isKnown
			}
			if !isComplete {
				continue
			}
			if m.leadersEnds == nil {
				m.leadersEnds = map[task]wire.Offset{}
			}
			m.leadersEnds[t] = sum
		}
	}
}

// changelogsOf returns the partitions that have the state of a task. A missing topic has the id zero.
func (g *Group) changelogsOf(t task, topics consumer.Topics) (partitions []wire.TopicIDPartition) {
	for _, changelog := range g.topology.Subtopologies[t.subtopology()].StateChangelogTopics {
		topic, _ := topics.Topic(changelog.Name)
		partitions = append(partitions, wire.TopicIDPartition{Topic: topic.ID, Partition: t.partition()})
	}
	return partitions
}
