package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// A tier can have no gaps. So a take-over that skips a lost piece ends the tier before it, and loads
// all later records, with the gap among them.

// maxBytesAfterGap bounds what a partition loads for that. An older lost piece stays in the tier, where
// it is as unreadable as it was in the original cluster.
const maxBytesAfterGap = 1 << 30

// seedPastDamage is [seedOf] for a chain that may have lost pieces. isListed has the bucket's pieces.
func (w *gapWriter) seedPastDamage(ctx context.Context, b *bucket.Bucket, isListed map[string]bool) (*storage.Seed, error) {
	c := &w.row.Chain
	if !w.row.IsTiered || c.IsOfCompacted {
		return nil, nil
	}
	pieces, err := presentPiecesOf(ctx, b, c, isListed)
	if err != nil {
		return nil, err
	}
	kept, unreadable := endTierBeforeGap(c, pieces)
	for _, last := range slices.Backward(kept) {
		row := *w.row
		row.Chain.Head, row.Chain.End.Offset, row.Chain.Bytes = last.Ref, last.To, last.BytesTo
		seed, err := seedOf(ctx, b, &row)
		if bucket.IsLost(err) { // a listing does not show changed bytes
			continue
		}
		for _, gap := range unreadable {
			if seed != nil && wire.Offset(gap.Last) < seed.End {
				gap.Topic, gap.Partition = w.loss.Topic, w.loss.Partition
				w.loss.Unreadable = append(w.loss.Unreadable, gap)
			}
		}
		return seed, err
	}
	return nil, nil
}

// endTierBeforeGap returns those of the present pieces that may stay in the tier, and the gaps between them.
func endTierBeforeGap(c *bucket.Chain, pieces []bucket.Piece) (kept []bucket.Piece, unreadable []backupstatus.Gap) {
	next := c.Start
	for i, p := range pieces {
		if p.From > next {
			if c.Bytes-p.BytesFrom <= maxBytesAfterGap {
				return pieces[:i], unreadable
			}
			unreadable = append(unreadable, backupstatus.Gap{First: int64(next), Last: int64(p.From - 1)})
		}
		next = p.To
	}
	return pieces, unreadable
}

// presentPiecesOf returns the pieces of a chain that are not missing, in ascending order.
func presentPiecesOf(ctx context.Context, b *bucket.Bucket, c *bucket.Chain, isListed map[string]bool) (pieces []bucket.Piece, failure error) {
	var lists bucket.ListReader
	search := bucket.Search{
		Index: func(p bucket.Piece) (*bucket.Index, error) { return lists.ReadIndex(ctx, b, p) },
		Visit: func(p bucket.Piece) bool {
			var err error
			if !isListed[p.Name()] {
				_, err = b.ReadIndex(ctx, p)
			}
			if err == nil {
				pieces = append(pieces, p)
			} else if !bucket.IsLost(err) {
				failure = err
			}
			return failure == nil
		},
	}
	for from := c.Start; ; {
		err := search.Run(c, from)
		lost, ok := errors.AsType[*bucket.PieceError](err)
		if !ok || !bucket.IsLost(err) {
			return pieces, errors.Join(err, failure)
		}
		from = lost.To
	}
}
