package streams

import (
	"iter"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
)

// The Java client learns the end of a changelog only with a record that it reads from it. If a task has a
// changelog without a new record, the client never reports an end for this task. Its warm-up would last until
// the time limit, and its standby would never count as recent. For such tasks the caller looks the ends up.

// unknownOffset is what a client reports for an offset that it does not know.
const unknownOffset = math.MaxInt64

// Changelog is a partition with state of a task.
type Changelog struct {
	wire.TopicIDPartition // a missing topic has the id zero
	// IsSource says that the partition is also an input of the task. A copy of the state then ends
	// at the group's committed offset, since the active task has yet to process the records behind it.
	IsSource bool
}

// copiesWithoutEnd returns the standby and warm-up tasks of which a member does not know the end.
func (m *member) copiesWithoutEnd() iter.Seq[task] {
	return func(yield func(task) bool) {
		for _, h := range m.target {
			if !h.isActive() && m.endOffsets[h.task] == unknownOffset && !yield(h.task) {
				return
			}
		}
	}
}

func (m *member) lacksEnds() bool {
	for range m.copiesWithoutEnd() {
		return true
	}
	return false
}

// ChangelogsWithoutEnd returns the partitions whose ends [Group.NoteChangelogEnds] needs.
func (g *Group) ChangelogsWithoutEnd(topics consumer.Topics) (changelogs []Changelog) {
	for _, m := range g.members {
		for t := range m.copiesWithoutEnd() {
			changelogs = append(changelogs, g.changelogsOf(t, topics)...)
		}
	}
	return changelogs
}

// NoteChangelogEnds replaces the ends that were looked up. A task of which a partition is
// missing has no such end. The next heartbeat of a member that has caught up ends its warm-up.
func (g *Group) NoteChangelogEnds(topics consumer.Topics, ends map[Changelog]wire.Offset) {
	for _, m := range g.members {
		m.leadersEnds = nil
		for t := range m.copiesWithoutEnd() {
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

func (g *Group) changelogsOf(t task, topics consumer.Topics) (changelogs []Changelog) {
	for _, changelog := range g.topology.Subtopologies[t.subtopology()].StateChangelogTopics {
		topic, _ := topics.Topic(changelog.Name)
		_, isSource := slices.BinarySearch(g.topology.readers[changelog.Name], t.subtopology())
		changelogs = append(changelogs, Changelog{wire.TopicIDPartition{Topic: topic.ID, Partition: t.partition()}, isSource})
	}
	return changelogs
}
