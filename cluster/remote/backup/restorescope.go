package backup

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// restoreScope says what the restore of a cluster may leave out. With the zero value, that is nothing.
type restoreScope struct {
	// Topics and Excluded are names, in which * stands for any text. No Topics means all.
	Topics      []string `json:"topics,omitempty"`
	Excluded    []string `json:"excluded,omitempty"`
	SkipsDamage bool     `json:"skipsDamage,omitempty"`
}

func readScope(s control.Settings) restoreScope {
	return restoreScope{
		Topics:      config.SplitList(s.StaticText(config.RestoreTopics)),
		Excluded:    config.SplitList(s.StaticText(config.RestoreExcludeTopics)),
		SkipsDamage: strings.EqualFold(s.StaticText(config.RestoreSkipDamage), "true"),
	}
}

func matchesAny(topic string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, topic) // check refuses a pattern that matches nothing
		return matches
	})
}

// needsRecords reports whether a topic gets its records. The others are made too, empty at their ends, so
// that no client creates them with other settings and uses their offsets again.
func (s restoreScope) needsRecords(topic string) bool {
	switch {
	case control.InternalTopic(topic): // the groups, transactions and schemas of the chosen topics are there
		return true
	case matchesAny(topic, s.Excluded...):
		return false
	}
	return len(s.Topics) == 0 || matchesAny(topic, s.Topics...)
}

// check returns an error if the scope does not fit the metadata of a point, or a take-over.
func (s restoreScope) check(portable []metadata.Record, takesOver bool) error {
	patterns := slices.Concat(s.Topics, s.Excluded)
	if takesOver && len(patterns) > 0 {
		return errors.New("a restore with --topics or --exclude-topics cannot take over, since the backup would then lose what the restore leaves out. " +
			"Leave --take-over out, and give --bucket with another prefix")
	}
	for _, pattern := range patterns {
		isMatched := slices.ContainsFunc(portable, func(r metadata.Record) bool {
			t, ok := r.(*metadata.TopicRecord)
			return ok && !control.InternalTopic(t.Name) && matchesAny(t.Name, pattern)
		})
		switch {
		case control.InternalTopic(pattern):
			return fmt.Errorf("topic %s is always restored: leave its name out. --skip-damage goes on past corruption in it", pattern)
		case !isMatched:
			return fmt.Errorf("the point has no topic %.250q: correct the name, in which * stands for any text, or choose a time at which it existed with --at", pattern)
		}
	}
	return nil
}

// emptyTopics returns the topics of a point that get no records.
func (s restoreScope) emptyTopics(portable []metadata.Record) (names []string) {
	for _, r := range portable {
		if t, ok := r.(*metadata.TopicRecord); ok && !s.needsRecords(t.Name) {
			names = append(names, t.Name)
		}
	}
	return names
}
