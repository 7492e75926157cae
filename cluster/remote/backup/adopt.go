package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// takeOver is claim for a cluster that was restored from a point with a take-over. It returns the newest point, and
// loads the rows of the restored one. The next point stops the original.
func (c *controller) takeOver(ctx context.Context, last, note committed) (*bucket.Point, error) {
	restored := note.Point
	ctx, cancel := context.WithTimeout(ctx, pinLimit)
	defer cancel()
	d, err := c.bucket.Descriptor(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.ownDescriptor(ctx, d, last); err != nil {
		return nil, err
	}
	names, err := c.bucket.ListPoints(ctx, restored.Name.Number, 0)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s lists no point from the restored one on", c.bucket.Address)
	}
	newest, err := c.bucket.ParentAfter(ctx, names)
	if err != nil {
		return nil, err
	}
	rows, err := c.bucket.Table(ctx, restored)
	if err != nil {
		return nil, err
	}
	for i := range rows {
		rows[i] = withoutPacks(rows[i])
	}
	if note.SkipsDamage {
		// A log has other batches in a gap than its chain. So leaders begin new chains, with their tiers.
		rows = adoptedRows(nil, rows, bucket.NewID)
	}
	c.goOnAfter(newest, rows)
	return newest, nil
}

// adopt is claim for a bucket with points that this cluster does not know. It returns the newest of them, and loads the rows
// to go on from. The next point stops the cluster that has written them.
func (c *controller) adopt(ctx context.Context, last committed, isForced bool) (*bucket.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, slowPoint)
	defer cancel()
	m := c.Controller.Image()
	d, err := c.bucket.Descriptor(ctx)
	if err != nil {
		return nil, err
	}
	known, isTakenOver := last.Point, d.Cluster != m.ClusterID()
	if last.Bucket != d.ID {
		if isTakenOver {
			return nil, refusalError{fmt.Errorf("%s has the backup of cluster %s, and this is %s, so it cannot be adopted", c.bucket.Address, d.Cluster, m.ClusterID())}
		}
		known = &bucket.Point{}
	}
	newest, err := c.newestUnknown(ctx, known)
	switch {
	case err != nil:
		return nil, err
	case newest == known && !isTakenOver:
		return nil, refusalError{errors.New("the bucket has no point that this cluster does not know, so there is nothing to adopt")}
	case isTakenOver && !isForced:
		return nil, refusalError{takenOverError(c.bucket.Address, d.Cluster, newest.Name)}
	}
	own, err := c.keptRows(ctx, known, newest)
	if err != nil {
		return nil, err
	}
	foreign, err := c.keptRows(ctx, newest, newest)
	if err != nil {
		return nil, err
	}
	if isTakenOver {
		if err := c.checkTiersExist(ctx, m, own); err != nil {
			return nil, refusalError{err}
		}
	}
	if err := c.ownDescriptor(ctx, d, last); err != nil {
		return nil, err
	}
	if mutant.AdoptOtherHistory.On() {
		own = foreign
	}
	c.goOnAfter(newest, adoptedRows(own, foreign, bucket.NewID))
	if isRecoveredSince(m, last) && !isTakenOver {
		c.forgotten = newest.Name
	}
	return withOwnPast(newest, known), nil
}

// newestUnknown returns the newest point that is not known, or else that one.
func (c *controller) newestUnknown(ctx context.Context, known *bucket.Point) (*bucket.Point, error) {
	names, err := c.bucket.ListPoints(ctx, known.Name.Number, 0)
	names = slices.DeleteFunc(names, func(n bucket.PointName) bool { return n == known.Name })
	if err != nil || len(names) == 0 {
		return known, err
	}
	return c.bucket.Point(ctx, names[len(names)-1])
}

// keptRows returns the rows of a point, or none if they are lost, or a sweep may have taken their objects.
func (c *controller) keptRows(ctx context.Context, p, newest *bucket.Point) ([]bucket.Row, error) {
	if p.Name.Number == 0 || !isKept(p, newest) {
		return nil, nil
	}
	rows, err := c.bucket.Table(ctx, p)
	if bucket.IsLost(err) {
		return nil, nil
	}
	return rows, err
}

// ownDescriptor claims a descriptor, which may have named another cluster so far. It must replace the
// object, since that is where owners of every release look before they adopt or recover.
func (c *controller) ownDescriptor(ctx context.Context, d bucket.Descriptor, last committed) error {
	if cluster := c.Controller.Image().ClusterID(); d.Cluster != cluster {
		owner := d.Cluster
		d.Cluster = cluster
		err := c.bucket.PutDescriptor(ctx, d)
		if errors.Is(err, store.ErrImmutable) {
			return fmt.Errorf("the take-over is refused, since cluster %s cannot be stopped from writing there: %w. "+
				"It goes on once that object can be replaced. Otherwise restore without --take-over, and give the nodes another prefix", owner, err)
		}
		if err != nil {
			return err
		}
	}
	return c.claimDescriptor(ctx, last)
}

// withOwnPast returns the parent of the next point after an adoption. The other history may have removed marks and
// keys that this one needs, and may have used the names of its marks for other points.
func withOwnPast(newest, known *bucket.Point) *bucket.Point {
	parent := *newest
	parent.Keys = slices.Compact(slices.Sorted(slices.Values(slices.Concat(newest.Keys, known.Keys))))
	parent.Marks = slices.DeleteFunc(slices.Clone(known.Marks), func(m bucket.MarkedPoint) bool { return m.Point.Number < newest.Horizon.Number })
	for _, foreign := range newest.Marks {
		if !slices.ContainsFunc(parent.Marks, func(m bucket.MarkedPoint) bool { return m.Mark == foreign.Mark }) {
			parent.Marks = append(parent.Marks, foreign)
		}
	}
	slices.SortFunc(parent.Marks, func(a, b bucket.MarkedPoint) int { return cmp.Compare(a.Point.Number, b.Point.Number) })
	return &parent
}

func (c *controller) goOnAfter(parent *bucket.Point, rows []bucket.Row) {
	c.adoptRows(parent, rows)
	c.Log.Warn("this cluster goes on with the backup of another history, and stops any other cluster that writes there", "bucket", c.bucket.Address, "after_point", parent.Name.Number)
}
