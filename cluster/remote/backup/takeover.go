package backup

import (
	"context"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// seedOf returns the state with which a replica of a tiered row begins, so that it loads only the end of the chain; nil: it
// must load all. That end has all transactions that were open at the point.
func seedOf(ctx context.Context, b *bucket.Bucket, row *bucket.Row) (*storage.Seed, error) {
	c := &row.Chain
	if !row.IsTiered || !c.HasPieces() || c.IsOfCompacted {
		return nil, nil
	}
	index := func(p bucket.Piece) (*bucket.Index, error) { return b.ReadIndex(ctx, p) }
	piecesFrom := func(from wire.Offset, most int) (list []bucket.Piece, _ error) {
		err := (&bucket.Search{Index: index, Visit: func(p bucket.Piece) bool { list = append(list, p); return len(list) != most }}).Run(c, from)
		return list, err
	}
	head, err := index(bucket.Piece{Ref: c.Head, To: c.End.Offset})
	if err != nil {
		return nil, err
	}
	tail, err := piecesFrom(min(head.Stable, c.End.Offset-1), 0)
	if err != nil || len(tail) == 0 || tail[0].From <= c.Start {
		return nil, err
	}
	end := tail[0].From
	last, err := piecesFrom(end-1, 1)
	if err != nil || len(last) == 0 {
		return nil, err
	}
	seed := &storage.Seed{Tier: storage.Tier{Start: c.Start, End: end, Place: c.PlaceAt(end, last[0], 0).Encode()}, Compaction: row.End.Compaction}
	// The log must know where an aborted transaction began, also if only its marker is loaded.
	var open []segment.AbortedTransaction
	for i, p := range tail {
		x, err := index(p)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			seed.Epochs = []wire.EpochStart{{Epoch: x.EpochBefore, Start: end - 1}}
		}
		for _, a := range x.Aborted {
			if a.First < end {
				open = append(open, segment.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.First})
			}
		}
	}
	seed.Producers = storage.ProducersWith(open)
	return seed, nil
}

// beginAtTail gives an empty log the tier of a row, if that is tiered.
func (f *filling) beginAtTail(ctx context.Context, b *bucket.Bucket, w *gapWriter) (err error) {
	if w.log.Size() > 0 || w.log.Tiers().Remote() != nil {
		return nil
	}
	var seed *storage.Seed
	if f.skipsDamage {
		seed, err = w.seedPastDamage(ctx, b, f.listedPieces)
	} else {
		seed, err = seedOf(ctx, b, w.row)
	}
	if seed == nil {
		return err
	}
	return ofDisk(storage.Receiver{Log: w.log}.BeginWith(seed))
}
