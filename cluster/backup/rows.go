package backup

import (
	"context"
	"fmt"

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
