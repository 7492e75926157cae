package backup

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestTheRestoreOfAClusterNamesTheTimersAtRisk(t *testing.T) {
	set := func(topic, name, value string) metadata.Record {
		return &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: topic}, Name: name, Value: &value}
	}
	schedules := schedulesIn([]metadata.Record{
		set("schedule.a", config.ScheduleTarget, "a"), set("a", config.BackupEnable, "false"),
		set("schedule.b", config.ScheduleTarget, "b"), set("schedule.b", config.BackupEnable, "false"),
	})
	for _, c := range []struct {
		scope   restoreScope
		isLoose bool
		want    string // the topics of each warning
	}{
		{want: "[schedule.b]"},
		{scope: restoreScope{Topics: []string{"a"}}, want: "[schedule.b]"},
		{scope: restoreScope{Topics: []string{"b"}}, want: "[schedule.a,schedule.b]"},
		{scope: restoreScope{Topics: []string{"a"}, Excluded: []string{"schedule.*"}}, want: "[schedule.a,schedule.b]"},
		{scope: restoreScope{SkipsDamage: true}, want: "[schedule.b schedule.a]"},
		{isLoose: true, want: "[schedule.b schedule.a]"},
	} {
		var log strings.Builder
		c.scope.addSchedules(schedules)
		warnOfSchedules(slog.New(slog.NewTextHandler(&log, nil)), schedules, c.scope, !c.isLoose)
		var got []string
		for line := range strings.Lines(log.String()) {
			_, topics, _ := strings.Cut(line, " topics=")
			got = append(got, strings.TrimSpace(topics))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%+v: the warnings name %v, want %s", c, got, c.want)
		}
	}
}
