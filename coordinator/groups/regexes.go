package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
)

// minResolveInterval is the least time between two matchings for a group because topics have changed.
const minResolveInterval = time.Second

// resolveRegexes starts to match the regular expressions of a group against all topics, if that is
// due. As in Kafka, the rights are those of the member whose heartbeat starts it. Another goroutine
// does the work, which grows with the number of topics.
func (s *groupShard) resolveRegexes(g *consumerGroup, mayDescribe func(topic string) bool) {
	if g.isResolving || !g.HasRegexes() {
		return
	}
	topics, age := s.c.opts.Topics(), s.now().Now-g.resolvedAt
	hasNewTopics := topics.Version() != g.resolvedVersion && (age >= minResolveInterval || g.resolvedAt == 0)
	if !g.HasUnresolved() && !hasNewTopics && age < s.c.config().Consumers.RegexRefresh {
		return
	}
	g.isResolving = true
	regexes := g.Regexes()
	s.c.running.Go(func() {
		select {
		case s.c.resolving <- struct{}{}:
			defer func() { <-s.c.resolving }()
		case <-s.c.closing.Done():
			return
		}
		matches := s.c.matchTopics(regexes, topics, mayDescribe)
		s.Post(func() {
			now := s.now()
			g.isResolving, g.resolvedAt, g.resolvedVersion = false, now.Now, topics.Version()
			if s.groups[g.ID()] == g && matches != nil {
				g.Resolve(matches, topics.Version(), now.Wall)
				s.afterChanges(g, func(wire.ErrorCode) {})
			}
		})
	})
}

// matchTopics returns the topics that each regular expression matches, and that a client may
// describe. If mayDescribe is nil, it may describe all. The result is nil if the coordinator closes.
func (c *Coordinator) matchTopics(regexes []string, topics Topics, mayDescribe func(string) bool) map[string][]string {
	matches := make(map[string][]string, len(regexes))
	for _, text := range regexes {
		matches[text] = nil
		regex, err := consumer.Compile(text)
		if err != nil { // only in a record that Kafka wrote
			c.opts.Log.Warn("a regular expression of a group is not valid, and matches no topic", "expression", text, "error", err)
			continue
		}
		for name := range topics.Names() {
			if c.closing.Err() != nil {
				return nil
			}
			if regex.MatchString(name) && (mayDescribe == nil || mayDescribe(name)) {
				matches[text] = append(matches[text], name)
			}
		}
	}
	return matches
}
