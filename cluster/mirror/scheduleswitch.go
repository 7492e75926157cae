package mirror

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file has what a cut-over or failover does for schedule topics.
//
// The source of one is a producer of its target, and a mirror only reads. So a cut-over waits until the operator
// has paused it there. An outbox that is left needs no wait: both copies are complete, and the first leader
// here delivers the outbox only if it does not find it in the target.

// minScheduleQuiet is more than a paused source takes to confirm its last delivery. If that step came after
// the cut-over, it would count as a late record, and the mirror could not be reversed.
const minScheduleQuiet = 2 * time.Second

// withPartners returns the names of topics of a mirror, with their targets and all schedule topics of these.
func withPartners(m *metadata.Image, mirror string, names []string) []string {
	all := slices.Clone(names)
	add := func(name string) {
		if _, isOwn := topicOf(m, mirror, name); isOwn && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	for _, name := range names {
		if target := control.TargetOf(m, name); target != "" {
			name = target
			add(target)
		}
		for _, s := range control.SchedulesOf(m, name) {
			add(s.Name)
		}
	}
	return all
}

// schedules returns the schedule topics among those that are to become writable.
func (a *attempt) schedules() []topic {
	m := a.service.image()
	return slices.DeleteFunc(slices.Clone(a.topics), func(t topic) bool { return control.TargetOf(m, t.Name) == "" })
}

// refuseDelivering refuses unless each schedule topic is paused by the settings of the source, and is one here.
func (a *attempt) refuseDelivering(theirs map[string]sourceSettings) bool {
	m := a.service.image()
	for _, t := range a.topics {
		switch settings, isSchedule := theirs[t.Name]; {
		case !isSchedule:
		case control.TargetOf(m, t.Name) != settings.target(): // an older release has created the copy
			a.refuse(fmt.Sprintf("%s is a schedule topic for %s at the source, and not here: delete it here, so that it is copied again", t.Name, settings.target()))
		case strings.TrimSpace(settings[config.ScheduleState].value) != config.SchedulePaused:
			a.refuseInUse(fmt.Sprintf("the source still delivers the timers of %s: run 'kraftgo topic alter %s --config kraftgo.schedule.state=paused' there, "+
				"and the cut-over resumes it here", t.Name, escape.Argument(t.Name)))
		}
	}
	return a.refuse()
}

// hasPausedSchedules is refuseDelivering with the settings that the source has now.
func (a *attempt) hasPausedSchedules(src *source) bool {
	theirs, err := src.settingsOfSchedules(a.ctx, namesOf(a.topics))
	return a.check(err) && a.refuseDelivering(theirs)
}

// stateAfterCutOver returns the state in which the copy of a schedule topic becomes writable.
func stateAfterCutOver(m *metadata.Image, t topic) string {
	state := control.ScheduleStateOf(m, t.Name)
	before := control.MirrorNote(m, t.Name)[stateBeforePauseKey]
	switch target := m.Topic(control.TargetOf(m, t.Name)); {
	case state != config.SchedulePaused:
		return state
	case before != config.ScheduleActive && before != config.ScheduleDraining:
		// It was never seen to deliver. It may be a restored one, which has timers that were delivered already.
		return config.SchedulePaused
	case target == nil || len(target.Partitions) < len(t.Partitions):
		return config.SchedulePaused
	case len(target.Partitions) > len(t.Partitions):
		return config.ScheduleDraining
	}
	return before
}

// resumeRecords plans that a topic which is cut over delivers its timers, if it has any.
func resumeRecords(m *metadata.Image, t topic) []metadata.Record {
	if control.TargetOf(m, t.Name) == "" {
		return nil
	}
	return stateRecords(m, t.Name, stateAfterCutOver(m, t))
}

func (a *attempt) warnOfPause(t topic) {
	a.warn("the schedule topic %s stays paused, as it is at the source; 'kraftgo topic alter %s --config kraftgo.schedule.state=active' here lets it deliver",
		t.Name, escape.Argument(t.Name))
}

// warnOfPausedSchedules names the schedule topics that a cut-over does not resume.
func (a *attempt) warnOfPausedSchedules() {
	for _, t := range a.schedules() {
		if stateAfterCutOver(a.service.image(), t) == config.SchedulePaused {
			a.warnOfPause(t)
		}
	}
}

// warnOfRepeatedTimers says what each schedule topic does after a failover.
func (a *attempt) warnOfRepeatedTimers() {
	for _, t := range a.schedules() {
		if control.ScheduleStateOf(a.service.image(), t.Name) == config.SchedulePaused {
			a.warnOfPause(t)
		} else {
			a.warn("the schedule topic %s delivers here, also timers that the source has delivered or canceled after the end of the copy; if the source still runs, pause it there", t.Name)
		}
	}
}
