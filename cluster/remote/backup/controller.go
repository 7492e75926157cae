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
	duties taskWorkers

	bucket    *bucket.Bucket
	claimed   bucket.Descriptor // zero: it was not read in this term
	rows      map[wire.TopicIDPartition]bucket.Row
	rowsOf    bucket.PointName   // the point that rows is of
	isAdopted bool               // rows are not those of that point
	oldPoints []bucket.PointName // the first ones after the horizon
	// nextProofAt is when provenHorizon may list the points again.
	nextProofAt time.Time

	forgotten  bucket.PointName // that the next point adopts after a recovery; zero: none
	keptWindow time.Duration    // of the cluster, for the next point

	sweepHorizon bucket.PointName
	sweepRoots   []bucket.PointName // of the points since sweepHorizon was chosen
	sweepAt      time.Time
	sweeping     sync.Mutex // is held during a sweep
	stopSweep    func()     // ends the last sweep; nil: none has begun
	lastSweep    sweep
	swept        outcome       // guarded by sweeping
	unfinished   *bucket.Sweep // of lastSweep, if it has failed; guarded by sweeping
	sweepReport  atomic.Pointer[sweepReport]

	checks checker
	found  atomic.Pointer[findings] // that no point has dealt with yet
	losses *bucket.Losses           // that the next point does without; nil: none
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
		if err != nil || !s.Controller.IsActive() {
			o.finish(nil, metadataError{quorum.ErrNotLeader})
			c.endDuties()
			c = nil
			s.watchFirstPoint(ctx, m, status.Leader)
			timer.Reset(idleInterval)
			continue
		}
		if c == nil || c.term != status.Term {
			c.endDuties()
			s.startProblem.Store(nil)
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
	m := c.Controller.Image()
	mayEnd := c.address() == config.NoBucket
	if last, err := pointNote.Read(m, ""); err == nil && mayEnd && last.Point != nil {
		if err := c.checkBrokersLeave(ctx, m, last); err != nil {
			mayEnd, problem = false, err
		}
	}
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	// If this fails, another controller takes over.
	_ = c.Controller.Change(bounded, func(m *metadata.Image) []metadata.Record {
		noted, err := readState(m)
		switch {
		case err != nil:
			return nil // each broker finds this problem in its own metadata
		case mayEnd && !hasOnlyCopy(m, noted.last) && notesOfPoints.Check(m) == nil:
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
