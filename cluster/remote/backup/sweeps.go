package backup

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
)

// nextHorizon returns the horizon of the point after parent. If the old points cannot be listed, it stays.
func (c *controller) nextHorizon(ctx context.Context, parent *bucket.Point, now time.Time) bucket.PointName {
	if now.Sub(parent.Horizon.At()).Abs() < c.keptWindow {
		return parent.Horizon
	}
	c.oldPoints = slices.DeleteFunc(c.oldPoints, func(n bucket.PointName) bool { return n.Number <= parent.Horizon.Number })
	if len(c.oldPoints) < 2 {
		ctx, cancel := context.WithTimeout(ctx, requestLimit)
		defer cancel()
		c.oldPoints, _ = c.bucket.ListPoints(ctx, parent.Horizon.Number+1, listedPoints)
	}
	if len(c.oldPoints) > 0 && c.oldPoints[0].Number > parent.Horizon.Number+1 && c.followsGap(ctx, c.oldPoints[0]) {
		past := *parent
		past.Horizon.Number = c.oldPoints[0].Number - 1
		if horizon := bucket.NextHorizon(&past, c.oldPoints[:1], now, c.keptWindow); horizon != past.Horizon {
			return horizon
		}
	}
	horizon := bucket.NextHorizon(parent, c.oldPoints, now, c.keptWindow)
	// The horizon may pass only a few points by the clock alone, so it can be far behind.
	isBehind := now.Sub(horizon.At()) > c.keptWindow+c.keptWindow/horizonSlack+c.interval
	if isBehind && horizon != parent.Horizon && time.Now().After(c.nextProofAt) {
		c.nextProofAt = time.Now().Add(min(sweepDelay, c.keptWindow/horizonSlack))
		if proven := c.provenHorizon(ctx, parent, now); proven.Number > horizon.Number {
			return proven
		}
	}
	return horizon
}

// horizonSlack gives the part of the window by which the horizon may lag before the controller lists
// the points of a whole window to move it further.
const horizonSlack = 16

// provenHorizon returns [bucket.ProvenHorizon], or the parent's horizon if the points cannot be listed.
func (c *controller) provenHorizon(ctx context.Context, parent *bucket.Point, now time.Time) bucket.PointName {
	ctx, cancel := context.WithTimeout(ctx, 3*requestLimit)
	defer cancel()
	// More points are needed if the interval was shorter than it is now.
	for count := 2 + int64((c.keptWindow+c.keptWindow/horizonSlack)/c.interval); ; count *= 4 {
		from := max(parent.Name.Number-count, parent.Horizon.Number)
		recent, err := c.bucket.ListPoints(ctx, from, 0)
		if err != nil {
			return parent.Horizon
		}
		horizon, isProven := bucket.ProvenHorizon(parent, recent, now, c.keptWindow, c.interval)
		if isProven || from == parent.Horizon.Number {
			return horizon
		}
	}
}

// followsGap reports whether the parent of a point is gone. That a listing lacks it is no proof.
func (c *controller) followsGap(ctx context.Context, name bucket.PointName) bool {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	p, err := c.bucket.Point(ctx, name)
	if err != nil {
		return false
	}
	_, err = c.bucket.Point(ctx, p.Parent)
	return errors.Is(err, bucket.ErrMissing)
}

// dueSweep is called after each point. It returns the horizon of a sweep that is to begin now.
func (c *controller) dueSweep(p *bucket.Point) (horizon bucket.PointName, isDue bool) {
	delay, now := min(sweepDelay, c.window/4), time.Now()
	if c.sweepHorizon.Number == 0 {
		c.sweepRoots = nil
	}
	for _, root := range p.Roots {
		if !slices.Contains(c.sweepRoots, root) {
			c.sweepRoots = append(c.sweepRoots, root)
		}
	}
	switch {
	case c.sweepHorizon.Number == 0 && now.After(c.sweepAt):
		c.sweepHorizon, c.sweepAt = p.Horizon, now.Add(delay)
	case c.sweepHorizon.Number != 0 && now.After(c.sweepAt):
		horizon = c.sweepHorizon
		c.sweepHorizon, c.sweepAt = bucket.PointName{}, now.Add(min(sweepInterval, c.window/2)-delay)
	}
	return horizon, horizon.Number > 0
}

// startSweep deletes old objects in the background, unless the last sweep still runs.
func (c *controller) startSweep(ctx context.Context, spawn func(func()), horizon bucket.PointName, roots []bucket.PointName) {
	if !c.sweeping.TryLock() {
		return
	}
	// A sweep that only lacked time goes on, or that of a very large bucket would never end.
	goesOn := horizon == c.lastSweep.horizon || errors.Is(c.swept.err, context.DeadlineExceeded)
	if c.unfinished == nil || !goesOn {
		c.lastSweep = sweep{horizon: horizon}
		c.unfinished = bucket.NewSweep(horizon)
	}
	horizon = c.lastSweep.horizon
	c.lastSweep.addRoots(roots)
	b, roots := c.bucket, slices.Clone(c.lastSweep.roots)
	limit := min(sweepInterval, max(c.window, time.Minute))
	bounded, cancel := context.WithTimeout(ctx, limit)
	c.stopSweep = cancel
	spawn(func() {
		defer c.sweeping.Unlock()
		defer cancel()
		c.duties.sweeps.Expect(limit)
		defer c.duties.sweeps.Rest()
		result, err := c.unfinished.Run(bounded, b, roots)
		isStopped := errors.Is(bounded.Err(), context.Canceled)
		if !isStopped {
			c.noteSweep(result, err)
		}
		if isStopped || c.swept.err == nil {
			c.unfinished = nil
		}
		deleted := result.Deleted
		if err != nil && ctx.Err() == nil {
			c.Log.Warn("could not delete the old objects of the backup", "deleted", deleted, "error", err)
		} else if deleted > 0 {
			c.Log.Info("deleted the old objects of the backup", "deleted", deleted, "oldest_point", horizon.Number)
		}
	})
}
