package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// idleInterval is how often a node looks whether it is the controller.
	idleInterval = time.Second
	// sweepDelay is how long a horizon has been in the bucket before a sweep uses it. A restore of an
	// older point that has just begun has that much time.
	sweepDelay    = time.Hour
	sweepInterval = 24 * time.Hour
	// slowPoint is how long a point may take if several of its steps reach their timeouts.
	slowPoint = 5 * pinLimit
	// retryInterval is the longest time between two points while they fail.
	retryInterval = time.Minute
	// listedPoints is how many names of old points the controller lists at once.
	listedPoints = 1000
)

// controller is the part of the backup that works during one term of this node as the controller.
type controller struct {
	*Service
	term   wire.Term
	duties duties

	bucket    *bucket.Bucket
	claimed   bucket.Descriptor // zero: it was not read in this term
	rows      map[wire.TopicIDPartition]bucket.Row
	rowsOf    bucket.PointName   // the point that rows is of
	isAdopted bool               // rows are not those of that point
	oldPoints []bucket.PointName // the first ones after the horizon

	sweepHorizon bucket.PointName
	sweepRoots   []bucket.PointName // of the points since sweepHorizon was chosen
	sweepAt      time.Time
	sweeping     sync.Mutex // is held during a sweep
	stopSweep    func()     // ends the last sweep; nil: none has begun
	lastSweep    sweep
	swept        outcome // guarded by sweeping

	sampling     sync.Mutex // is held during a sample
	mustAudit    bool
	audited      outcome                      // guarded by sampling
	failedSample *sample                      // guarded by sampling; nil: none
	found        atomic.Pointer[bucket.Check] // that has found losses
	losses       *bucket.Losses               // that the next point does without; nil: none
}

// takePoints takes a point in each interval while this node is the controller, until ctx ends.
func (s *Service) takePoints(ctx context.Context) {
	var c *controller
	var background sync.WaitGroup
	defer background.Wait()
	var dueAt time.Time
	for timer := time.NewTimer(0); ; {
		var o *order
		select {
		case <-ctx.Done():
			return
		case o = <-s.orders:
		case <-timer.C:
		}
		m := s.Controller.Image()
		if o == nil && s.address() == "" && len(m.Config(notes)) == 0 {
			timer.Reset(s.interval) // only the note of another node's backup would make work
			continue
		}
		status, err := s.Controller.Quorum()
		if err != nil || !s.Controller.IsActive() || m.Level() < metadata.LevelOfBackups {
			o.finish(nil, metadataError{quorum.ErrNotLeader})
			c.endDuties()
			c = nil
			timer.Reset(idleInterval)
			continue
		}
		if c == nil || c.term != status.Term {
			c.endDuties()
			c = &controller{Service: s, term: status.Term, duties: s.startDuties(ctx)}
		}
		begin := time.Now()
		if o == nil && begin.Before(dueAt) && c.rows != nil && noteResources(m, savingPrefix) == nil {
			timer.Reset(min(time.Until(dueAt), savingInterval))
			continue
		}
		c.duties.points.Expect(slowPoint)
		p, err := c.takePoint(ctx, o)
		c.duties.points.Rest()
		o.finish(p, err)
		switch {
		case errors.As(err, new(refusalError)):
			continue
		case err != nil:
			c.noteProblem(ctx, err)
		default:
			horizon, isDue := c.dueSweep(p)
			c.lastSweep.addRoots(p.Roots)
			if isDue && horizon.Number > 1 {
				c.startSweep(ctx, background.Go, horizon, c.sweepRoots)
			} else {
				c.retrySweep(ctx, background.Go)
			}
			c.startSample(ctx, background.Go, p, isDue)
		}
		dueAt = begin.Add(s.interval)
		if err != nil {
			dueAt = begin.Add(min(s.interval, retryInterval))
		}
		c.duties.points.Report("", err)
		timer.Reset(min(s.interval, savingInterval) - time.Since(begin))
	}
}

// noteProblem commits why no point was taken, for the health of the cluster.
func (c *controller) noteProblem(ctx context.Context, problem error) {
	if ctx.Err() != nil {
		return
	}
	if problem == errNoBucket {
		problem = fmt.Errorf("the controller is broker %d, and %w", c.Settings.Broker, problem)
	}
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	// If this fails, another controller takes over.
	_ = c.Controller.Change(bounded, func(m *metadata.Image) []metadata.Record {
		noted, err := readState(m)
		switch {
		case err != nil:
			return nil // each broker finds this problem in its own metadata
		case c.address() == config.NoBucket && !hasOnlyCopy(m, noted.last) && notesOfPoints.Check(m) == nil:
			records := removeNotes(m, pointKey, writtenKey, problemKey, damageKey, tieringKey, takeOverKey)
			for _, r := range slices.Concat(noteResources(m, savingPrefix), noteResources(m, deletedPrefix)) {
				records = append(records, removeResource(m, r)...)
			}
			return records
		case c.address() == "" && m.Config(notes)[pointKey] == "", noted.problem == problem.Error():
			return nil
		}
		c.Log.Error("could not take a point of the backup", "error", problem)
		return setNote(m, problemKey, problem.Error())
	})
}

// isAbsent reports whether the bucket has answered, and lacks an object.
func isAbsent(err error) bool {
	return errors.Is(err, bucket.ErrNoBackup) || errors.Is(err, bucket.ErrMissing)
}

// claim makes sure that only this cluster writes to the bucket, and that the bucket has the last
// committed point. It returns that point, which is empty if the backup begins.
func (c *controller) claim(ctx context.Context, last committed) (*bucket.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*requestLimit)
	defer cancel()
	if c.claimed.ID == 0 || !slices.Contains(c.claimed.Keys, c.bucket.Keys[0].ID) {
		if err := c.claimDescriptor(ctx, last); err != nil {
			return nil, err
		}
	}
	parent := &bucket.Point{}
	if last.Bucket == c.claimed.ID {
		parent = last.Point
	}
	names, err := c.bucket.ListPoints(ctx, parent.Name.Number, 2)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(names, func(n bucket.PointName) bool { return n != parent.Name }); i >= 0 {
		if c.stopSweep != nil {
			c.stopSweep()
		}
		return nil, fmt.Errorf("%s has point %d of %s, which this cluster does not know. A copy of the cluster writes there or has taken it over, or this one has gone back to older metadata, or has ended its backup before. "+
			"Nothing is written or deleted there any more: give the nodes another prefix, or if no other cluster needs it, go on there with 'kraftgo bucket adopt'", c.bucket.Address, names[i].Number, names[i].At().Format(time.RFC3339))
	}
	if len(names) > 0 || parent.Name.Number == 0 {
		return parent, nil
	}
	// The point was committed, and not written yet. But the bucket may also have been emptied.
	if err := c.claimDescriptor(ctx, last); err != nil || c.claimed.ID != last.Bucket {
		return nil, errors.Join(err, errors.New("the bucket lacks the last point"))
	}
	return parent, c.putPoint(ctx, parent)
}

// claimDescriptor reads the descriptor, or writes the first one into an empty bucket.
func (c *controller) claimDescriptor(ctx context.Context, last committed) error {
	c.claimed = bucket.Descriptor{}
	cluster, b := c.Controller.Image().ClusterID(), c.bucket
	d, err := b.Descriptor(ctx)
	switch isOther := errors.Is(err, bucket.ErrNoBackup) || err == nil && d.ID != last.Bucket; {
	case isOther && hasOnlyCopy(c.Controller.Image(), last):
		return onlyCopyError(last.Address, fmt.Errorf("the controller does not find that backup at %s", b.Address))
	case errors.Is(err, bucket.ErrNoBackup) && last.Address == b.Address:
		return fmt.Errorf("%w. The backup was there: mount its disk, or give the nodes another prefix to begin a new one", err)
	case errors.Is(err, bucket.ErrNoBackup):
		for name, err := range b.Store.List(ctx, "", "") {
			if err == nil {
				err = fmt.Errorf("%s is not empty, and has no backup: it has %s. Give the nodes a prefix of their own", b.Address, name)
			}
			return err
		}
		d = bucket.Descriptor{Cluster: cluster, ID: bucket.NewID()}
	case err != nil:
		return err
	case d.Cluster != cluster:
		return fmt.Errorf("%s has the backup of cluster %s, and this is %s: give the nodes a prefix of their own", b.Address, d.Cluster, cluster)
	}
	if !slices.Contains(d.Keys, b.Keys[0].ID) {
		if err := b.PutDescriptor(ctx, d); err != nil {
			return err
		}
		d.Keys = append(d.Keys, b.Keys[0].ID)
	}
	c.claimed = d
	return nil
}

// loadRows makes rows those of a point.
func (c *controller) loadRows(ctx context.Context, p *bucket.Point) error {
	if c.rows != nil && c.rowsOf == p.Name {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pinLimit)
	defer cancel()
	var rows []bucket.Row
	var err error
	if p.Name.Number != 0 {
		err = bucket.Reread(lossReadings, func() (err error) {
			rows, err = c.bucket.Table(ctx, p)
			return err
		})
	}
	if bucket.IsLost(err) {
		c.noteLosses(&bucket.Losses{First: err}) // without rows, all logs are uploaded again
		if p.Tiered > 0 {                        // a partition without a leader must keep its pieces
			if rows, err = c.earlierRows(ctx, p); err == nil {
				c.adoptRows(p, rows)
			}
			return err
		}
	} else if err != nil {
		return fmt.Errorf("read the last point: %w", err)
	}
	c.keepRows(p, rows)
	return nil
}

func (c *controller) keepRows(p *bucket.Point, rows []bucket.Row) {
	c.rows, c.rowsOf, c.isAdopted = make(map[wire.TopicIDPartition]bucket.Row, len(rows)), p.Name, false
	for _, r := range rows {
		c.rows[r.Partition] = r
	}
}

// nextHorizon returns the horizon of the point after parent. If the old points cannot be listed, it stays.
func (c *controller) nextHorizon(ctx context.Context, parent *bucket.Point, now time.Time) bucket.PointName {
	if now.Sub(parent.Horizon.At()).Abs() < c.window {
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
		if horizon := bucket.NextHorizon(&past, c.oldPoints[:1], now, c.window); horizon != past.Horizon {
			return horizon
		}
	}
	return bucket.NextHorizon(parent, c.oldPoints, now, c.window)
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
	c.lastSweep = sweep{horizon: horizon}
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
		deleted, err := b.Sweep(bounded, horizon, roots...)
		if !errors.Is(bounded.Err(), context.Canceled) {
			c.noteSweep(err)
		}
		if err != nil && ctx.Err() == nil {
			c.Log.Warn("could not delete the old objects of the backup", "deleted", deleted, "error", err)
		} else if deleted > 0 {
			c.Log.Info("deleted the old objects of the backup", "deleted", deleted, "oldest_point", horizon.Number)
		}
	})
}
