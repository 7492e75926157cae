package groups

import "time"

// changelogEndsInterval is the least time between two lookups of the ends of a group's changelogs.
const changelogEndsInterval = time.Second

// lookUpChangelogEnds starts to ask the leaders for the ends that the members of a group do not know,
// if that is due. Another goroutine waits for the leaders.
func (s *groupShard) lookUpChangelogEnds(g *streamsGroup) {
	if s.c.opts.LogEnds == nil || g.isLookingUp || s.now().Now < g.nextLookup {
		return
	}
	g.isLookingUp = true
	partitions := g.ChangelogsWithoutEnd(g.topics())
	s.c.running.Go(func() {
		ends := s.c.opts.LogEnds(s.c.closing, partitions)
		s.Post(func() {
			g.isLookingUp, g.nextLookup = false, s.now().Now+changelogEndsInterval
			g.NoteChangelogEnds(g.topics(), ends)
		})
	})
}
