package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// This file decides which schedule topics a mirror copies, and follows their states. The log of one says
// which timers its target has got, so it is never copied without that target.

// target returns the target of a schedule topic, or "".
func (s sourceSettings) target() string { return strings.TrimSpace(s[config.ScheduleTarget].value) }

// settingsOfSchedules returns the settings of those of some topics that are schedule topics. It asks the
// source only about names that such a topic can have.
func (s *source) settingsOfSchedules(ctx context.Context, names []string) (map[string]sourceSettings, error) {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, config.SchedulePrefix) })
	// A topic whose settings are denied is not created either, and that is reported.
	all, _, err := s.settings(ctx, names)
	maps.DeleteFunc(all, func(_ string, theirs sourceSettings) bool { return theirs.target() == "" })
	return all, err
}

// newSchedules returns the target of each schedule topic of the source that a mirror does not have.
func (s *source) newSchedules(ctx context.Context, m *metadata.Image, mirror string, all sourceTopics) (map[string]string, error) {
	var names []string
	for name := range all {
		if _, isOwn := topicOf(m, mirror, name); !isOwn {
			names = append(names, name)
		}
	}
	settings, err := s.settingsOfSchedules(ctx, names)
	targets := map[string]string{}
	for name, theirs := range settings {
		targets[name] = theirs.target()
	}
	return targets, err
}

func isReadOnlyCopy(m *metadata.Image, mirror, name string) bool {
	return control.MirrorOf(m, name) == mirror
}

// comesWithTarget reports whether a topic is a schedule topic that is taken because its target is. A
// cut-over of the target alone would leave the timers behind.
func (s *selection) comesWithTarget(m *metadata.Image, mirror string, topics choice, name string) bool {
	target := s.targets[name]
	return target != "" && !topics.isExcluded(name) && (topics.takes(target) || isReadOnlyCopy(m, mirror, target))
}

func hasName(topics []*sourceTopic, name string) bool {
	return slices.ContainsFunc(topics, func(t *sourceTopic) bool { return t.name == name })
}

func (s *selection) takes(name string) bool {
	return hasName(s.fresh, name) || hasName(s.returning, name)
}

func (s *selection) drop(name string) {
	isIt := func(t *sourceTopic) bool { return t.name == name }
	s.fresh = slices.DeleteFunc(s.fresh, isIt)
	s.returning = slices.DeleteFunc(s.returning, isIt)
}

// pairSchedules drops the schedule topics that cannot be copied. If their targets are, it adds problems,
// which keep these from being cut over.
func (s *selection) pairSchedules(m *metadata.Image, mirror string, topics choice, all sourceTopics) {
	for _, name := range slices.Sorted(maps.Keys(s.targets)) {
		target := s.targets[name]
		hasTarget := s.takes(target) || isReadOnlyCopy(m, mirror, target)
		switch isTaken := s.takes(name); {
		case isTaken && !hasTarget && hasName(s.incomplete, target):
			s.drop(name)
			s.incomplete = append(s.incomplete, all[name])
		case isTaken && !hasTarget:
			s.drop(name)
			s.omit(name, "it is a schedule topic, and the mirror does not copy its target "+target)
		case isTaken && !m.IsOpen(metadata.GateSchedules):
			s.drop(name)
			s.omit(name, "it is a schedule topic: "+(&metadata.LevelTooLowError{Needs: metadata.GateSchedules.Level(), Finalized: m.Level()}).Error())
		case hasTarget && topics.isExcluded(name):
			s.omit(name, "it is excluded, so its timers for "+target+" stay at the source")
			continue
		}
		i := slices.IndexFunc(s.notCarried, func(o mirrors.Omitted) bool { return o.Name == name })
		if hasTarget && i >= 0 {
			text := fmt.Sprintf("the timers for topic %s are not copied, since %s is left out: %s. To go on without them, name it in --exclude", target, name, s.notCarried[i].Reason)
			s.problems = append(s.problems, problem{text: text, topic: target})
		}
	}
}

// inCreationOrder returns the fresh topics in two groups, since a schedule topic needs the copy of its target.
func (s *selection) inCreationOrder() [][]*sourceTopic {
	var ordinary, schedules []*sourceTopic
	for _, t := range s.fresh {
		if s.targets[t.name] == "" {
			ordinary = append(ordinary, t)
		} else {
			schedules = append(schedules, t)
		}
	}
	return [][]*sourceTopic{ordinary, schedules}
}

// mayBeginCopy reports whether the copy of a topic with a target, which may be "", can begin now. If not,
// a later selection takes it, or says why it does not.
func mayBeginCopy(m *metadata.Image, mirror, target string) bool {
	if target == "" {
		return true
	}
	t, isOwn := topicOf(m, mirror, target)
	return isOwn && t.isFollowing() && m.IsOpen(metadata.GateSchedules)
}

func stateRecords(m *metadata.Image, schedule, state string) []metadata.Record {
	if state == config.ScheduleActive {
		state = "" // the default
	}
	return setValues(m, metadata.Resource{Type: metadata.ResourceTopic, Name: schedule}, map[string]string{config.ScheduleState: state})
}

// drainRecords plans that the copied schedule topics of a target let it grow. Since it has grown at the source,
// none is active there. But that change may not be copied yet, or the source may have deleted the topic.
func drainRecords(m *metadata.Image, mirror, target string) (records []metadata.Record) {
	for _, s := range control.SchedulesOf(m, target) {
		if isReadOnlyCopy(m, mirror, s.Name) && control.ScheduleStateOf(m, s.Name) == config.ScheduleActive {
			records = append(records, stateRecords(m, s.Name, config.ScheduleDraining)...)
		}
	}
	return records
}

// pauseNoteRecords plans the note of the state that a copy leaves, if its next settings pause it. A cut-over
// returns to that state.
func pauseNoteRecords(m *metadata.Image, name string, next map[string]string) []metadata.Record {
	state := control.ScheduleStateOf(m, name)
	if state == config.SchedulePaused || strings.TrimSpace(next[config.ScheduleState]) != config.SchedulePaused {
		return nil
	}
	return setValues(m, noteResource(name), map[string]string{stateBeforePauseKey: state})
}
