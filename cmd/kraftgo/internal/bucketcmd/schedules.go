package bucketcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// noteSchedules says what the restore of a schedule topic or of a target means for the timers. isAsDeleted says
// that the topic has all that it had at its deletion.
func noteSchedules(c *cli.Context, r *backupstatus.TopicRestore, isAsDeleted bool) {
	resume := func(topic string) string {
		return "'kraftgo topic alter " + escape.Argument(topic) + " --config kraftgo.schedule.state=active'"
	}
	if r.PausedTarget != "" {
		output.PrintNote(c, "the schedule topic is paused; %s lets it deliver to %s", resume(r.Topic), r.PausedTarget)
		if !isAsDeleted {
			output.PrintNote(c, "it then also delivers the timers that were delivered or canceled after that point. To deliver none twice, restore %s from the same consistent point first", r.PausedTarget)
		}
	}
	for _, schedule := range r.Schedules {
		output.PrintNote(c, "the schedule topic %s has this target; if it is paused, %s resumes it", schedule, resume(schedule))
		if !isAsDeleted {
			output.PrintNote(c, "%s does not repeat what it has delivered after that point, unless it is restored from the same point", schedule)
		}
	}
}
