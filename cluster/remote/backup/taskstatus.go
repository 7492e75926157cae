package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// taskWorkers has the workers of one term of the controller.
type taskWorkers struct{ points, samples, sweeps *background.Worker }

// startDuties returns no workers on a node without a bucket, which only keeps the backup's notes.
func (s *Service) startDuties(ctx context.Context) taskWorkers {
	if !s.hasBucket() {
		return taskWorkers{}
	}
	return taskWorkers{s.Duties.Start(ctx, background.Points, ""), s.Duties.Start(ctx, background.Samples, ""), s.Duties.Start(ctx, background.Sweeps, "")}
}

// endDuties is called at the end of the term. c may be nil.
func (c *controller) endDuties() {
	if c != nil {
		c.duties.points.End()
		c.duties.samples.End()
		c.duties.sweeps.End()
	}
}

// outcome is the result of the last sweep, check or audit. One that has failed is repeated after a
// later point. That point proves that the bucket is still this cluster's.
type outcome struct {
	err             error
	backoff         background.Backoff
	failures        int       // in a row
	firstAt, lastAt time.Time // of these
}

func (o *outcome) note(err error) {
	if err == nil {
		*o = outcome{}
		return
	}
	o.err = err
	o.lastAt = time.Now()
	if o.failures == 0 {
		o.firstAt = o.lastAt
	}
	o.failures++
	o.backoff.Fail(o.lastAt)
}

// lastingProblem returns the error after three failures in a row that span a minute, or ten
// intervals between points if that is less. Otherwise it returns "", since buckets fail now and then.
func (o *outcome) lastingProblem(interval time.Duration) string {
	if o.failures < 3 || o.lastAt.Sub(o.firstAt) < min(time.Minute, 10*interval) {
		return ""
	}
	return o.err.Error()
}

func (o *outcome) isRetryDue() bool { return o.err != nil && o.backoff.IsDue(time.Now()) }

// sweep is what a sweep keeps: all that its horizon and the roots after it name.
type sweep struct {
	horizon bucket.PointName
	roots   []bucket.PointName
}

// addRoots must get the roots of each point since the horizon was chosen.
func (s *sweep) addRoots(roots []bucket.PointName) {
	for _, root := range roots {
		if root.Number > s.horizon.Number && !slices.Contains(s.roots, root) {
			s.roots = append(s.roots, root)
		}
	}
}

// noteSweep takes the result of a sweep. A loss of objects that the health tells already is no
// failure here: an operator can do nothing until the horizon has passed the damaged points.
func (c *controller) noteSweep(result bucket.SweepResult, err error) {
	m := c.Controller.Image()
	if bucket.IsLost(err) && m.Config(notes)[damageKey] != "" {
		c.swept = outcome{}
		c.duties.sweeps.Forget("")
	} else {
		c.swept.note(err)
		c.duties.sweeps.Report("", err)
	}
	report := &sweepReport{problem: c.swept.lastingProblem(c.interval)}
	if result.Held > 0 && bucket.IsLost(result.WhyHeld) {
		partition := "a deleted topic"
		if t := m.TopicByID(result.HeldBy.Topic); t != nil {
			partition = fmt.Sprintf("%s:%d", t.Name, result.HeldBy.Partition)
		}
		report.held = fmt.Sprintf("old pieces stay in the bucket (%d), since a lost list of %s may name them (%v)", result.Held, partition, result.WhyHeld)
	}
	c.sweepReport.Store(report)
}

// retrySweep repeats the last sweep if that has failed.
func (c *controller) retrySweep(ctx context.Context, spawn func(func())) {
	if !c.sweeping.TryLock() {
		return
	}
	last := c.swept
	c.sweeping.Unlock()
	switch {
	case !last.isRetryDue():
	case !bucket.IsLost(last.err):
		c.startSweep(ctx, spawn, c.lastSweep.horizon, c.lastSweep.roots)
	case c.sweepHorizon.Number == 0: // the horizon cannot be read, so the next one is chosen now
		c.sweepAt = time.Now()
	}
}
