package backup

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// publishInterval is the least time between two commits that only note a further sound check.
const publishInterval = 10 * time.Second

// sweepReport is what the last sweep has to tell an operator. See [backupstatus.Maintenance].
type sweepReport struct{ problem, held string }

// publishCheck commits the results of the check of a point and of the last sweep, so that each
// broker can report them.
func (c *controller) publishCheck(ctx context.Context, name bucket.PointName, isSound bool, problem string) {
	plan := func(m *metadata.Image) []metadata.Record {
		w, err := writtenNote.Read(m, "")
		if err != nil || w.Name.Number == 0 {
			return nil
		}
		next := backupstatus.Maintenance{Checked: w.Upkeep.Checked, CheckProblem: problem}
		if report := c.sweepReport.Load(); report != nil {
			next.SweepProblem, next.SweepHeld = report.problem, report.held
		}
		if isSound && (next != w.Upkeep || name.At().Sub(next.Checked.Time).Abs() >= publishInterval) {
			next.Checked = describePoint(name)
		}
		if next == w.Upkeep {
			return nil
		}
		w.Upkeep = next
		return setNote(m, writtenKey, w)
	}
	if plan(c.Controller.Image()) == nil {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	_ = c.Controller.Change(bounded, plan) // the next check tries again
}

// upkeepOf returns what the note says about the backup with an id.
func (w written) upkeepOf(id uint64) backupstatus.Maintenance {
	if w.Bucket != id {
		return backupstatus.Maintenance{}
	}
	return w.Upkeep
}
