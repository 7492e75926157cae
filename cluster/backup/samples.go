package backup

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

const (
	// lossReadings is how often an object must be missing or damaged to count as lost.
	lossReadings = 3
	// Each sample reads the beginning of an object, and one in wholeSamples all of it.
	wholeSamples = 16
	// auditLimit bounds the search for all lost objects.
	auditLimit = time.Hour
)

// startSample reads an object of the newest point back, unless the last sample still runs. If that object is lost, or
// with isAudit, it looks for all that the point needs. The next point does without the lost ones.
func (c *controller) startSample(ctx context.Context, run func(func()), p *bucket.Point, isAudit bool) {
	if c.mustAudit = c.mustAudit || isAudit; c.found.Load() != nil || !c.sampling.TryLock() {
		return
	}
	b, rows, isAudit := c.bucket, slices.Collect(maps.Values(c.rows)), c.mustAudit || c.audited.isRetryDue()
	c.mustAudit = false
	run(func() {
		defer c.sampling.Unlock()
		ctx, cancel := context.WithTimeout(ctx, auditLimit)
		defer cancel()
		c.duties.samples.Expect(auditLimit)
		defer c.duties.samples.Rest()
		check := &bucket.Check{Bucket: b, Point: p, Rows: rows, Readings: lossReadings, Limit: pinLimit}
		err := c.readSamples(ctx, check)
		if err == nil && (isAudit || check.Losses.First != nil) {
			err = check.Audit(ctx)
			c.noteAudit(ctx, err)
		}
		if check.Losses.First != nil {
			c.found.Store(check)
		} else if err != nil && ctx.Err() == nil {
			c.Log.Warn("could not read a sample of the backup", "error", err)
		}
	})
}

// sample is the choice of an object to read back.
type sample struct {
	seed    uint64
	isWhole bool
}

// readSamples reads a new sample, and returns its error. It also repeats one that has failed, since
// the success of another kind of object says nothing about that.
func (c *controller) readSamples(ctx context.Context, check *bucket.Check) error {
	s := &sample{rand.Uint64(), rand.IntN(wholeSamples) == 0}
	err := check.Sample(ctx, s.seed, s.isWhole)
	result := err
	if c.failedSample != nil {
		s = c.failedSample
		result = check.Sample(ctx, s.seed, s.isWhole)
	}
	c.failedSample = nil
	if result != nil {
		c.failedSample = s
	}
	c.duties.samples.Report("", result)
	return err
}

// noteAudit takes the result of an audit, which the next sample must not hide.
func (c *controller) noteAudit(ctx context.Context, err error) {
	if ctx.Err() != nil { // a sound backup may be too large for auditLimit
		err = nil
	}
	c.audited.note(err)
	c.duties.samples.Report("the search for lost objects", err)
}

// takeLosses makes the next point do without the objects that a sample has found lost.
func (c *controller) takeLosses(parent *bucket.Point) {
	found := c.found.Load()
	switch {
	case found == nil || c.losses != nil:
	case found.Point.Name.Number < parent.Horizon.Number: // a sweep may have deleted them
		c.found.Store(nil)
	default:
		c.noteLosses(&found.Losses)
	}
}

func (c *controller) noteLosses(l *bucket.Losses) {
	c.losses = l
	c.Log.Error("the bucket has lost an object, so older points may not be restorable. What the cluster still has is uploaded again", "error", l.First)
}

// settleDamage returns the change of the note about losses that is committed with a point.
func (c *controller) settleDamage(m *metadata.Image, d *backupstatus.Damage, p *bucket.Point) []metadata.Record {
	if c.losses != nil {
		return setNote(m, damageKey, backupstatus.Damage{Text: c.losses.First.Error(), FoundAt: p.Name.At(), UpTo: p.Parent.Number})
	}
	if d != nil && (d.UpTo < p.Horizon.Number || p.Name.Number == 1) {
		return removeNotes(m, damageKey)
	}
	return nil
}
