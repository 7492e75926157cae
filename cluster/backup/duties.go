package backup

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/duty"
)

// duties has the workers of one term of the controller.
type duties struct{ points, samples, sweeps *duty.Worker }

// startDuties returns no workers on a node without a bucket, which only keeps the backup's notes.
func (s *Service) startDuties(ctx context.Context) duties {
	if !s.hasBucket() {
		return duties{}
	}
	return duties{s.Duties.Start(ctx, duty.Points, ""), s.Duties.Start(ctx, duty.Samples, ""), s.Duties.Start(ctx, duty.Sweeps, "")}
}

// endDuties is called at the end of the term. c may be nil.
func (c *controller) endDuties() {
	if c != nil {
		c.duties.points.End()
		c.duties.samples.End()
		c.duties.sweeps.End()
	}
}

// outcome is the result of the last sweep or audit. These are a day apart, so one that has failed is
// repeated after a later point. That point proves that the bucket is still this cluster's.
type outcome struct {
	err     error
	backoff duty.Backoff
}

func (o *outcome) note(err error) {
	o.err = err
	if err == nil {
		o.backoff = duty.Backoff{}
	} else {
		o.backoff.Fail(time.Now())
	}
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
func (c *controller) noteSweep(err error) {
	if bucket.IsLost(err) && c.Controller.Image().Config(notes)[damageKey] != "" {
		c.swept = outcome{}
		c.duties.sweeps.Forget("")
		return
	}
	c.swept.note(err)
	c.duties.sweeps.Report("", err)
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
