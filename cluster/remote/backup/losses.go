package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

func newCheck(b *bucket.Bucket, p *bucket.Point, rows []bucket.Row) *bucket.Check {
	return &bucket.Check{Bucket: b, Point: p, Rows: rows, Limit: pinLimit}
}

// findings has the checks that have found losses.
type findings []*bucket.Check

func (f *findings) add(check *bucket.Check) {
	if check.Losses.First != nil {
		*f = append(*f, check)
	}
}

// takeLosses makes the next point do without the objects that checks have found lost.
func (c *controller) takeLosses(parent *bucket.Point) {
	found := c.found.Load()
	if found == nil {
		return
	}
	for _, check := range *found {
		if check.Point.Name.Number >= parent.Horizon.Number { // a sweep deletes what older ones need
			c.noteLosses(&check.Losses)
		}
	}
	if c.losses == nil {
		c.found.Store(nil)
	}
}

func (c *controller) noteLosses(l *bucket.Losses) {
	if c.losses == nil {
		c.losses = &bucket.Losses{}
		c.Log.Error("the bucket has lost an object, so older points may not be restorable. What the cluster still has is uploaded again", "error", l.First)
	}
	c.losses.Add(l)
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

// noteSetback is called if the bucket does not list the committed point. If it lacks a point that
// it once had, it has gone back in time, and the next point must not build on its newest objects.
func (c *controller) noteSetback(ctx context.Context, parent *bucket.Point) error {
	w, err := writtenNote.Read(c.Controller.Image(), "")
	if err != nil || w.Bucket != c.claimed.ID || w.Name.Number < parent.Horizon.Number {
		return err
	}
	_, err = c.bucket.Point(ctx, w.Name)
	if !errors.Is(err, bucket.ErrMissing) {
		return nil // the checks report a point that cannot be read
	}
	c.noteLosses(&bucket.Losses{First: fmt.Errorf("its newest objects are gone: %w", err)})
	// A second audit finds what this one has no time for, and the lost pieces that no point has yet.
	c.checks.mustAudit.Store(true)
	if err := c.loadRows(ctx, parent); err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	check := newCheck(c.bucket, parent, nil)
	if err := bucket.NewAudit(parent, slices.Collect(maps.Values(c.rows))).Run(bounded, check); err != nil {
		check.Losses.PacksThrough = parent.Name.Number // any pack may be gone
	}
	c.noteLosses(&check.Losses)
	return nil
}

func isDescriptorLost(err error) bool {
	return errors.Is(err, bucket.ErrNoBackup) || bucket.IsLost(err)
}

// mendedDescriptor reads the descriptor. If that is lost, and the newest point in the bucket is
// this cluster's, it writes it again. knownKeys are those that it had; nil: they are not known.
func (c *controller) mendedDescriptor(ctx context.Context, last committed, knownKeys []string) (d bucket.Descriptor, _ error) {
	b := c.bucket
	d, loss := b.Descriptor(ctx)
	if !isDescriptorLost(loss) || last.Point == nil {
		return d, loss
	}
	// The committed point may not be written yet. A directory that is not mounted has neither.
	names, err := b.ListPoints(ctx, last.Point.Parent.Number, 3)
	if err != nil {
		return d, err
	}
	isForeign := func(n bucket.PointName) bool { return n != last.Point.Name && n != last.Point.Parent }
	if len(names) == 0 || slices.ContainsFunc(names, isForeign) {
		return d, loss
	}
	if _, err := b.Point(ctx, names[len(names)-1]); err != nil { // this node may have a wrong key
		return d, err
	}
	// The store may have come back since the first reading.
	if d, err := b.Descriptor(ctx); !isDescriptorLost(err) {
		return d, err
	}
	keys := slices.Concat(knownKeys, last.Point.Keys)
	if knownKeys == nil {
		for _, k := range b.Keys {
			keys = append(keys, k.ID)
		}
	}
	slices.Sort(keys)
	d = bucket.Descriptor{Cluster: c.Controller.Image().ClusterID(), ID: last.Bucket, Keys: slices.Compact(keys)}
	c.Log.Error("the bucket has lost its descriptor, which is written again. Find out what deletes or changes objects there", "error", loss)
	c.checks.mustAudit.Store(true)
	return d, b.PutDescriptor(ctx, d)
}
