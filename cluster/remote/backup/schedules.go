package backup

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// This file has what a restore does for schedule topics. Their logs say which timers were delivered, so they
// fit only a target from the same consistent point. That is why nothing restored delivers before it is resumed.

// planSchedule pauses a restored schedule topic, and finds the schedule topics of a restored target. It is
// called before the requested settings replace those that the topic had.
func (r *topicRestore) planSchedule(m *metadata.Image, requested map[string]string) error {
	for _, s := range control.SchedulesOf(m, r.Name) {
		if len(r.Schedules) < maxListed {
			r.Schedules = append(r.Schedules, s.Name)
		}
	}
	target := strings.TrimSpace(r.Settings[config.ScheduleTarget])
	newTarget, hasNewTarget := requested[config.ScheduleTarget]
	if target == "" && hasNewTarget {
		return fmt.Errorf("topic %s was no schedule topic, so its records are no timers: leave %s out", r.From, config.ScheduleTarget)
	}
	if target == "" {
		return nil
	}
	if _, ok := requested[config.ScheduleDelay]; ok {
		return fmt.Errorf("another %s would change when the restored timers are due: leave it out", config.ScheduleDelay)
	}
	if state, ok := requested[config.ScheduleState]; ok && strings.TrimSpace(state) != config.SchedulePaused {
		return nil
	}
	r.PausedTarget = target
	if hasNewTarget {
		r.PausedTarget = strings.TrimSpace(newTarget)
	}
	if strings.TrimSpace(r.Settings[config.ScheduleState]) != config.SchedulePaused {
		if r.Changed == nil {
			r.Changed = map[string]string{}
		}
		r.Changed[config.ScheduleState] = config.SchedulePaused
	}
	r.Settings[config.ScheduleState] = config.SchedulePaused
	return nil
}

// pointSchedule is a schedule topic in the metadata of a point.
type pointSchedule struct {
	name, target string
	isKeptOut    bool // of the backup
}

// schedulesIn returns the schedule topics of a point, by name.
func schedulesIn(portable []metadata.Record) (list []pointSchedule) {
	targets := map[string]string{}
	isKeptOut := map[string]bool{}
	for _, r := range portable {
		c, ok := r.(*metadata.ConfigRecord)
		if !ok || c.Resource.Type != metadata.ResourceTopic {
			continue
		}
		switch value := strings.TrimSpace(*c.Value); c.Name {
		case config.ScheduleTarget:
			targets[c.Resource.Name] = value
		case config.BackupEnable:
			isKeptOut[c.Resource.Name] = strings.EqualFold(value, "false")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(targets)) {
		list = append(list, pointSchedule{name: name, target: targets[name], isKeptOut: isKeptOut[name]})
	}
	return list
}

// addSchedules makes the scope have the schedule topics of its topics, whose timers would be lost otherwise.
// One that is excluded stays so.
func (s *restoreScope) addSchedules(schedules []pointSchedule) {
	for _, t := range schedules {
		if s.needsRecords(t.target) && !s.needsRecords(t.name) && !matchesAny(t.name, s.Excluded...) {
			s.Topics = append(s.Topics, t.name)
		}
	}
}

// warnOfSchedules logs the schedule topics that the restore of a cluster cannot make deliver exactly once.
func warnOfSchedules(log *slog.Logger, schedules []pointSchedule, scope restoreScope, isExact bool) {
	var empty, restored []string
	for _, t := range schedules {
		if t.isKeptOut || !scope.needsRecords(t.name) {
			empty = append(empty, t.name)
		} else {
			restored = append(restored, t.name)
		}
	}
	warn := func(topics []string, text string) {
		if len(topics) > 0 {
			log.Warn(text, "count", len(topics), "topics", strings.Join(topics[:min(len(topics), maxListed)], ","))
		}
	}
	warn(empty, "schedule topics are restored without their timers, since they were not chosen or had "+config.BackupEnable+"=false")
	if !isExact {
		warn(restored, "the point is inconsistent, so schedule topics may lose timers or deliver them twice; a consistent one can be chosen with --point")
	}
	if scope.SkipsDamage {
		warn(restored, "a schedule topic with a gap loses the timers in it, and may deliver earlier ones that were delivered or canceled; check "+lossesFileName+" before you resume them")
	}
}
