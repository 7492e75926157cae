package bucket

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// readers is how many objects are read at a time. Each takes a buffer.
const readers = 4

// Log is a partition that is to be read from a point.
type Log struct {
	Row *Row
	// From is the offset below which no batch is wanted.
	From wire.Offset
	// Visit gets the batches in their order, checked. The first may begin below the row's start. It must
	// not keep them. The calls for different logs may run at the same time.
	Visit func(batches []byte) error
}

// Progress is how many bytes of objects a reading needs, and how many it has read.
type Progress struct{ Done, Total int64 }

// logReading is the state of a [Log] while it is read.
type logReading struct {
	Log
	pieces []Piece
	at     wire.Offset // all below it was read, or is not wanted
}

// Read reads logs of a point: first their pieces, and then the packs. If it returns nil, each has got all its
// batches. It calls report, which may be nil, after each object, one call at a time.
func (b *Bucket) Read(ctx context.Context, p *Point, logs []Log, report func(Progress)) error {
	var all []*logReading
	packed, packsFrom := map[uint64]*logReading{}, p.Name.Number
	for _, l := range logs {
		r := &logReading{Log: l, at: max(l.From, l.Row.Chain.Start)}
		if l.Row.Chain.ID == 0 || r.at >= l.Row.End.Offset {
			continue
		}
		if all = append(all, r); l.Row.PacksFrom != 0 {
			packed[l.Row.Chain.ID], packsFrom = r, min(packsFrom, l.Row.PacksFrom)
		}
	}
	var packs []Ref
	err := eachAtOnce(ctx, all, func(ctx context.Context, r *logReading) (err error) {
		chain := r.Row.Chain
		chain.Start = r.at
		r.pieces, err = b.Pieces(ctx, &chain)
		return err
	})
	if err == nil && len(packed) > 0 {
		packs, _, err = b.packsOf(ctx, p, packsFrom)
	}
	if err != nil {
		return err
	}
	advance := newProgress(all, packs, report)
	if err := eachAtOnce(ctx, all, func(ctx context.Context, r *logReading) error { return b.readPieces(ctx, r, advance) }); err != nil {
		return err
	}
	if err := b.readPacks(ctx, packs, packed, 2*len(logs) <= p.Partitions, advance); err != nil {
		return err
	}
	for _, r := range all {
		if r.at != r.Row.End.Offset {
			return fmt.Errorf("%s: %w: a log ends at offset %d, and its row says %d", p.Table.name(tablesFolder), ErrDamaged, r.at, r.Row.End.Offset)
		}
	}
	return nil
}

func eachAtOnce[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for _, x := range all {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return do(ctx, x)
		})
	}
	return group.Wait()
}

// newProgress returns the function that is called with each object that was read.
func newProgress(logs []*logReading, packs []Ref, report func(Progress)) func(Ref) {
	var mu sync.Mutex
	var p Progress
	for _, r := range logs {
		for _, piece := range r.pieces {
			p.Total += piece.Ref.Size
		}
	}
	for _, ref := range packs {
		p.Total += ref.Size
	}
	return func(ref Ref) {
		mu.Lock()
		defer mu.Unlock()
		if p.Done += ref.Size; report != nil {
			report(p)
		}
	}
}

func (b *Bucket) readPieces(ctx context.Context, r *logReading, advance func(Ref)) error {
	if len(r.pieces) == 0 {
		return nil
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	for _, p := range r.pieces {
		x, batches, err := b.readPiece(ctx, p, maxObjectBytes, *buffer)
		if err != nil {
			return err
		}
		if x.Own.To > p.To {
			batches = batchesBelow(batches, p.To)
		}
		if err := r.pass(p.Name(), p.From, p.To, x.Own.To > p.To, batches); err != nil {
			return err
		}
		advance(p.Ref)
	}
	return nil
}

// readPacks passes the parts of packs to the logs of their chains. It reads some packs ahead. If the logs are few, it
// reads of each pack only as much as they need.
func (b *Bucket) readPacks(ctx context.Context, packs []Ref, logs map[uint64]*logReading, areFew bool, advance func(Ref)) error {
	var isWanted func(uint64) bool
	if areFew {
		isWanted = func(chain uint64) bool { return logs[chain] != nil }
	}
	type turn struct {
		ref        Ref
		mine, next chan struct{}
	}
	turns, mine := make([]turn, len(packs)), make(chan struct{})
	close(mine)
	for i, ref := range packs {
		turns[i] = turn{ref, mine, make(chan struct{})}
		mine = turns[i].next
	}
	return eachAtOnce(ctx, turns, func(ctx context.Context, t turn) error {
		buffer := buffers.Get().(*[]byte)
		defer buffers.Put(buffer)
		parts, batches, err := b.readPack(ctx, t.ref, isWanted, *buffer)
		if err != nil {
			return err
		}
		select {
		case <-t.mine:
		case <-ctx.Done():
			return ctx.Err()
		}
		for _, part := range parts {
			if r := logs[part.chain]; r != nil && t.ref.Number >= r.Row.PacksFrom {
				if err := r.pass(t.ref.name(packsFolder), part.from, part.to, false, batches[:part.size]); err != nil {
					return err
				}
			}
			batches = batches[part.size:]
		}
		advance(t.ref)
		close(t.next)
		return nil
	})
}

// pass checks the batches that an object has for the offsets [from, to), and visits those that are wanted. If the
// object was cut at to, that offset may lie in a gap.
func (r *logReading) pass(object string, from, to wire.Offset, isCut bool, batches []byte) error {
	if to <= r.at {
		return nil
	}
	if from > r.at {
		return fmt.Errorf("%s: %w: its log lacks the offsets from %d to %d", object, ErrDamaged, r.at, from)
	}
	wanted, end := batches, from
	for rest := batches; len(rest) > 0; {
		h, after, err := batch.Next(rest)
		if err == nil {
			err = h.CheckCRC()
		}
		if err != nil || h.NextOffset() <= end {
			return fmt.Errorf("%s: %w: the batch after offset %d is wrong", object, ErrDamaged, end)
		}
		if end, rest = h.NextOffset(), after; end <= r.at {
			wanted = rest
		}
	}
	if end != to && !isCut {
		return fmt.Errorf("%s: %w: its batches end at offset %d instead of %d", object, ErrDamaged, end, to)
	}
	r.at = to
	return r.Visit(wanted)
}

// batchesBelow returns the first batches, up to the one that reaches past an offset or is damaged.
func batchesBelow(batches []byte, end wire.Offset) []byte {
	for rest := batches; ; {
		h, after, err := batch.Next(rest)
		if err != nil || h.NextOffset() > end {
			return batches[:len(batches)-len(rest)]
		}
		rest = after
	}
}
