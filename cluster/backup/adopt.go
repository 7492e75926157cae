package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/bucket"
)

// adopt is claim for a bucket with points that this cluster does not know. It returns the newest of them, and loads the rows
// to go on from. The next point stops the cluster that has written them. restored is the point from which this cluster was
// made with a take-over, or nil.
func (c *controller) adopt(ctx context.Context, last committed, restored *bucket.Point) (*bucket.Point, error) {
	bounded, cancel := context.WithTimeout(ctx, pinLimit)
	defer cancel()
	b, cluster, known := c.bucket, c.Controller.Image().ClusterID(), restored
	d, err := b.Descriptor(bounded)
	switch {
	case err != nil:
		return nil, err
	case restored != nil:
		d.Cluster = cluster
		if err := b.PutDescriptor(bounded, d); err != nil {
			return nil, err
		}
	case d.Cluster != cluster:
		return nil, refusalError{fmt.Errorf("%s has the backup of cluster %s, and this is %s, so it cannot be adopted", b.Address, d.Cluster, cluster)}
	case last.Bucket == d.ID:
		known = last.Point
	default:
		known = &bucket.Point{}
	}
	if err := c.claimDescriptor(bounded, last); err != nil {
		return nil, err
	}
	names, err := b.ListPoints(bounded, known.Name.Number, 0)
	if err != nil {
		return nil, err
	}
	if names = slices.DeleteFunc(names, func(n bucket.PointName) bool { return restored == nil && n == known.Name }); len(names) == 0 {
		if restored != nil {
			return nil, fmt.Errorf("%s lists no point from the restored one on", b.Address)
		}
		return nil, refusalError{errors.New("the bucket has no point that this cluster does not know, so there is nothing to adopt")}
	}
	newest, err := b.Point(bounded, names[len(names)-1])
	if err != nil {
		return nil, err
	}
	if restored == nil {
		restored = newest
	}
	rows, err := b.Table(bounded, restored)
	if err != nil {
		return nil, err
	}
	c.adoptRows(newest, rows)
	c.Log.Warn("this cluster goes on with the backup of another history, and stops any other cluster that writes there", "bucket", b.Address, "after_point", newest.Name.Number)
	return newest, nil
}

// adoptRows goes on after a point from rows that are not its own. Their packs are found through a point's parents, so
// the leaders pack these records again.
func (c *controller) adoptRows(parent *bucket.Point, rows []bucket.Row) {
	for i := range rows {
		if r := &rows[i]; r.PacksFrom != 0 {
			r.End, r.PacksFrom = r.Chain.End, 0
		}
	}
	c.keepRows(parent, rows)
	c.isAdopted = true
}

// earlierRows returns the rows of the newest kept point whose table is not lost, or none.
func (c *controller) earlierRows(ctx context.Context, p *bucket.Point) (_ []bucket.Row, err error) {
	for lost, horizon := p.Table, p.Horizon.Number; p.Parent.Number >= max(horizon, 1); {
		if p, err = c.bucket.Point(ctx, p.Parent); err == nil && p.Table != lost {
			var rows []bucket.Row
			if rows, err = c.bucket.Table(ctx, p); err == nil {
				return rows, nil
			}
			lost = p.Table
		}
		if err != nil && !bucket.IsLost(err) {
			return nil, err
		} else if p == nil {
			break
		}
	}
	return nil, nil
}
