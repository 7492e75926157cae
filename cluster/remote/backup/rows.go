package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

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
		rows, err = c.bucket.Table(ctx, p)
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
	c.forgotten = bucket.PointName{}
	for _, r := range rows {
		c.rows[r.Partition] = r
	}
}

// adoptRows goes on after a point from rows that are not its own, and have no packs.
func (c *controller) adoptRows(parent *bucket.Point, rows []bucket.Row) {
	c.keepRows(parent, rows)
	c.isAdopted = true
}

// earlierRows returns rows to go on from, by the newest kept point whose table is not lost, or none.
func (c *controller) earlierRows(ctx context.Context, newest *bucket.Point) (_ []bucket.Row, err error) {
	mayBeForeign := false
	for p := newest; p.Parent.Number >= max(newest.Horizon.Number, 1); {
		lost := p.Table
		mayBeForeign = mayBeForeign || slices.Contains(newest.Roots, p.Name) // each adoption makes a root
		if p, err = c.bucket.Point(ctx, p.Parent); bucket.IsLost(err) {
			break
		} else if err != nil {
			return nil, err
		}
		if p.Table == lost {
			continue
		}
		switch rows, err := c.bucket.Table(ctx, p); {
		case bucket.IsLost(err):
		case err != nil:
			return nil, err
		case mayBeForeign:
			return adoptedRows(nil, rows, bucket.NewID), nil
		default:
			return adoptedRows(rows, nil, bucket.NewID), nil
		}
	}
	return nil, nil
}
