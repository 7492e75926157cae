package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// changelogEndsInterval is the least time between two lookups of the ends of a group's changelogs.
	changelogEndsInterval = time.Second
	// pausePerChangelog is added for each partition, since a group with standbys needs lookups for as long as it runs.
	pausePerChangelog = time.Millisecond
)

// lookUpChangelogEnds starts to ask the leaders for the ends that the members of a group do not know,
// if that is due. Another goroutine waits for the leaders.
func (s *groupShard) lookUpChangelogEnds(g *streamsGroup) {
	if s.c.opts.LogEnds == nil || g.isLookingUp || s.now().Now < g.nextLookup {
		return
	}
	g.isLookingUp = true
	changelogs := g.ChangelogsWithoutEnd(g.topics())
	partitions := make([]wire.TopicIDPartition, len(changelogs))
	for i, changelog := range changelogs {
		partitions[i] = changelog.TopicIDPartition
	}
	pause := changelogEndsInterval + time.Duration(len(changelogs))*pausePerChangelog
	s.c.running.Go(func() {
		logEnds := s.c.opts.LogEnds(s.c.closing, partitions)
		s.Post(func() {
			g.isLookingUp, g.nextLookup = false, s.now().Now+pause
			g.NoteChangelogEnds(g.topics(), s.endsOfCopies(g, changelogs, logEnds))
		})
	})
}

// endsOfCopies returns up to where a copy of a task reads each changelog, as far as that is known.
func (s *groupShard) endsOfCopies(g *streamsGroup, changelogs []streams.Changelog, logEnds map[wire.TopicIDPartition]wire.Offset) map[streams.Changelog]wire.Offset {
	topics := g.topics()
	ends := make(map[streams.Changelog]wire.Offset, len(changelogs))
	for _, changelog := range changelogs {
		end, isKnown := logEnds[changelog.TopicIDPartition]
		if isKnown && changelog.IsSource {
			var committed wire.Offset
			committed, isKnown = s.committedOrZero(g.ID(), topics.Name(changelog.Topic), changelog.Partition)
			end = min(end, committed) // a log that retention has emptied counts as 0
		}
		if isKnown {
			ends[changelog] = end
		}
	}
	return ends
}

// committedOrZero returns a group's offset, or 0 if it has none. ok is false if that cannot be read now.
func (s *groupShard) committedOrZero(group, topic string, partition wire.Partition) (_ wire.Offset, ok bool) {
	store, ok := s.Store()
	if !ok {
		return 0, false
	}
	value, err := store.Get(offsetKey(group, topic, partition))
	if err != nil {
		return 0, false
	}
	p, _, err := s.fetchedOffset(topic, partition, value, false)
	return max(p.CommittedOffset, 0), err == nil
}
