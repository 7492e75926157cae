package consumer

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// The driver matches regular expressions against all topics, outside of the group. Until it has,
// a member gets only the partitions of the topics that it names.

// Regexes returns the regular expressions to which members subscribe, sorted.
func (g *Group) Regexes() []string { return slices.Sorted(maps.Keys(g.regexUsers)) }

// HasRegexes reports whether a member subscribes to a regular expression.
func (g *Group) HasRegexes() bool { return len(g.regexUsers) > 0 }

// HasUnresolved reports whether a regular expression was never matched.
func (g *Group) HasUnresolved() bool { return len(g.resolved) < len(g.regexUsers) }

// Resolve sets the topics that regular expressions match, each list sorted. The parameter version
// is that of the topics.
func (g *Group) Resolve(matches map[string][]string, version int64, now wire.Timestamp) {
	hasChanged := false
	for regex, topics := range matches {
		if old := g.resolved[regex]; g.regexUsers[regex] == 0 || old != nil && slices.Equal(old.Topics, topics) {
			continue
		}
		g.resolved[regex] = &record.ConsumerGroupRegularExpressionValue{Topics: topics, Version: version, Timestamp: int64(now)}
		g.changed.mark(regexRecord, regex)
		// Also without a match: the member's target may have the topics of its former expression.
		hasChanged = hasChanged || len(topics) > 0 || g.targetEpoch > 1
	}
	if hasChanged {
		g.raiseEpoch()
	}
}

// forgetUnusedRegex forgets what a regular expression matches if no member subscribes to it.
func (g *Group) forgetUnusedRegex(regex string) {
	if g.resolved[regex] != nil && g.regexUsers[regex] == 0 {
		delete(g.resolved, regex)
		g.changed.mark(regexRecord, regex)
	}
}
