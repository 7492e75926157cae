package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

const (
	// Each sample reads the beginning of an object, and one in wholeSamples all of it.
	wholeSamples = 16
	// recheckPause is the time after which a check that has failed is repeated, if no point comes sooner.
	recheckPause = 30 * time.Second
	// An audit works for one interval after each point, but for no less and no more than this.
	minAuditTime, maxAuditTime = time.Minute, time.Hour
)

// checker is the state of the checks, which read back what a restore from nothing would need.
type checker struct {
	mustAudit      atomic.Bool
	mustClaimAgain atomic.Bool // the descriptor is lost

	running      sync.Mutex // is held during a check, and guards the rest
	samples      int        // so far
	failedSample *sample    // nil: none
	checked      outcome
	audit        *bucket.Audit // nil: none is under way
	audited      outcome
}

// sample is the choice of an object to read back. The same sample reads the same objects.
type sample struct {
	point   *bucket.Point
	rows    []bucket.Row
	older   int64 // the number of the point that is read in the place of point; 0: none
	seed    uint64
	isWhole bool
}

// startSample checks the newest point in the background, unless the last check still runs. If an
// object is lost, or with isAudit, an audit begins. The next point does without the lost objects.
func (c *controller) startSample(ctx context.Context, spawn func(func()), p *bucket.Point, isAudit bool) {
	if isAudit {
		c.checks.mustAudit.Store(true)
	}
	if c.found.Load() != nil || !c.checks.running.TryLock() {
		return
	}
	b, id := c.bucket, c.claimed.ID
	rows := slices.Collect(maps.Values(c.rows))
	lastTryAt := time.Now().Add(c.interval - 2*recheckPause)
	spawn(func() {
		defer c.checks.running.Unlock()
		for c.check(ctx, b, id, p, rows) != nil {
			isTooLate := time.Now().After(lastTryAt) || c.found.Load() != nil
			if isTooLate || !backoff.Sleep(ctx, recheckPause) || !c.Controller.IsActive() {
				return
			}
		}
	})
}

// check makes one check of the backup with an id, and reports its result. A loss is no error.
func (c *controller) check(ctx context.Context, b *bucket.Bucket, id uint64, p *bucket.Point, rows []bucket.Row) error {
	c.duties.samples.Expect(slowPoint)
	defer c.duties.samples.Rest()
	var found findings
	err := c.readDescriptor(ctx, b, id)
	if err == nil {
		essentials := newCheck(b, p, nil)
		err = essentials.ReadEssentials(ctx)
		found.add(essentials)
		err = cmp.Or(err, c.readSamples(ctx, b, p, rows, &found))
		c.continueAudit(ctx, b, p, rows, &found)
	}
	if ctx.Err() != nil {
		return nil
	}
	if len(found) > 0 {
		c.found.Store(&found)
	}
	if err != nil && c.checks.checked.err == nil {
		c.Log.Warn("could not read a sample of the backup", "error", err)
	}
	c.checks.checked.note(err)
	c.duties.samples.Report("", err)
	err = cmp.Or(err, c.checks.audited.err)
	problem := cmp.Or(c.checks.checked.lastingProblem(c.interval), c.checks.audited.lastingProblem(c.interval))
	c.publishCheck(ctx, p.Name, err == nil && len(found) == 0, problem)
	return err
}

func (c *controller) readDescriptor(ctx context.Context, b *bucket.Bucket, id uint64) error {
	d, err := b.Descriptor(ctx)
	lacksKeyMarker := err == nil && !slices.Contains(d.Keys, b.Keys[0].ID)
	if isDescriptorLost(err) || lacksKeyMarker {
		c.checks.mustClaimAgain.Store(true)
	}
	if err == nil && d.ID != id {
		return fmt.Errorf("%s has the kraftgo.json of another backup: bring this one's back, or delete that object", b.Address)
	}
	return err
}

// readSamples reads a new sample. It also repeats one that has failed, since the success of
// another object says nothing about that.
func (c *controller) readSamples(ctx context.Context, b *bucket.Bucket, p *bucket.Point, rows []bucket.Row, found *findings) (err error) {
	oldest := c.oldestSoundPoint(p)
	fresh := &sample{point: p, rows: rows, seed: rand.Uint64(), isWhole: rand.IntN(wholeSamples) == 0}
	c.checks.samples++
	if c.checks.samples%3 == 0 && oldest < p.Name.Number {
		// Half of these are of the oldest point, which a lifecycle rule would hit first.
		fresh.older = oldest + rand.Int64N(p.Name.Number-oldest)*rand.Int64N(2)
	}
	samples := []*sample{fresh}
	if failed := c.checks.failedSample; failed != nil {
		if failed.point.Name.Number < oldest {
			failed.point, failed.rows = p, rows
		}
		if failed.older != 0 {
			failed.older = max(failed.older, oldest)
		}
		samples = append(samples, failed)
	}
	c.checks.failedSample = nil
	for _, s := range samples {
		check := newCheck(b, s.point, s.rows)
		var failure error
		if s.older != 0 {
			failure = check.SampleOlder(ctx, s.older, s.seed, s.isWhole)
		} else {
			failure = check.Sample(ctx, s.seed, s.isWhole)
		}
		found.add(check)
		if failure != nil {
			c.checks.failedSample, err = s, failure
		}
	}
	return err
}

// oldestSoundPoint returns the number of the oldest kept point that no known loss affects.
func (c *controller) oldestSoundPoint(p *bucket.Point) int64 {
	damage, _ := damageNote.Read(c.Controller.Image(), "") // no point is taken while it is unreadable
	if damage == nil {
		return p.Horizon.Number
	}
	return max(p.Horizon.Number, damage.UpTo+1)
}

// continueAudit begins an audit if one is due, and works on it for a limited time.
func (c *controller) continueAudit(ctx context.Context, b *bucket.Bucket, p *bucket.Point, rows []bucket.Row, found *findings) {
	k := &c.checks
	if len(*found) > 0 { // objects are seldom lost alone
		k.mustAudit.Store(true)
	}
	isAdvancing := k.audit != nil && k.audited.err == nil
	isOutdated := k.audit != nil && k.audit.Point.Name.Number < p.Horizon.Number
	switch {
	case isOutdated, !isAdvancing && k.mustAudit.Swap(false):
		k.audit = bucket.NewAudit(p, rows)
	case !isAdvancing && !k.audited.isRetryDue():
		return
	}
	limit := min(max(c.interval, minAuditTime), maxAuditTime)
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c.duties.samples.Expect(limit)
	check := newCheck(b, k.audit.Point, nil)
	err := k.audit.Run(bounded, check)
	found.add(check)
	switch {
	case err == nil:
		k.audit = nil
	case bounded.Err() != nil:
		err = nil // it goes on after the next point
	}
	k.audited.note(err)
	c.duties.samples.Report("the search for lost objects", err)
}
