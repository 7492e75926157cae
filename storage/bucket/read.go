package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// readers is how many objects are read at a time. Each takes a buffer.
const readers = 4

// transfers is that number for the records of a restore, which may all be of one partition.
const transfers = 8

// Log is a partition that is to be read from a point.
type Log struct {
	Row *Row
	// From is the offset below which no batch is wanted.
	From wire.Offset
	// Visit gets the batches in their order, checked. The first may begin below the row's start. It must
	// not keep them. The calls for different logs may run at the same time.
	Visit func(batches []byte) error
	// Skip is called by [Bucket.ReadAround] in the place of Visit for the offsets [from, to), whose batches are
	// lost. nil: that is an error.
	Skip func(from, to wire.Offset) error
}

// Progress is how many bytes of objects a reading needs, and how many it has read.
type Progress struct{ Done, Total int64 }

// logReading is the state of a [Log] while it is read.
type logReading struct {
	Log
	need
	pieces []Piece
	at     wire.Offset // all below it was read, or is not wanted
	loss   error       // of the last of its pieces that was lost
}

// reading is the state of one call of [Bucket.Read] or [Bucket.ReadAround].
type reading struct {
	*Bucket
	point    *Point
	isStrict bool
	lists    ListReader
	advance  func(Ref)
	packLoss error // of the last pack or point that was lost; the packs set it in their turns

	mu     sync.Mutex
	losses []error
}

// Read reads logs of a point: first their pieces, and then the packs. If it returns nil, each has got all its
// batches. It calls report, which may be nil, after each object, one call at a time.
func (b *Bucket) Read(ctx context.Context, p *Point, logs []Log, report func(Progress)) error {
	r := reading{Bucket: b, point: p, isStrict: true}
	return r.run(ctx, logs, report)
}

// ReadAround is like [Bucket.Read], but fails for a lost object only if a log without Skip lacks offsets.
// It returns an error for each lost object that it has met, by their names. The bucket should be a retrying one.
func (b *Bucket) ReadAround(ctx context.Context, p *Point, logs []Log, report func(Progress)) (losses []error, _ error) {
	r := reading{Bucket: b, point: p}
	err := r.run(ctx, logs, report)
	slices.SortFunc(r.losses, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return slices.CompactFunc(r.losses, func(a, b error) bool { return a.Error() == b.Error() }), err
}

func (r *reading) run(ctx context.Context, logs []Log, report func(Progress)) error {
	var all []*logReading
	packed := map[uint64]*logReading{}
	packsFrom := r.point.Name.Number
	for _, log := range logs {
		need, ok := needOf(log.Row, log.From)
		if !ok {
			continue
		}
		l := &logReading{Log: log, need: need, at: need.from}
		all = append(all, l)
		if need.packsFrom != 0 {
			packed[log.Row.Chain.ID] = l
			packsFrom = min(packsFrom, need.packsFrom)
		}
	}
	var packs []Ref
	err := eachUpTo(ctx, transfers, all, r.findPieces)
	if err == nil && len(packed) > 0 {
		packs, err = r.findPacks(ctx, max(packsFrom, 1))
	}
	if err != nil {
		return err
	}
	r.advance = newProgress(all, packs, report)
	if err := r.readPieces(ctx, all); err != nil {
		return err
	}
	if err := r.readPacks(ctx, packs, packed, 2*len(logs) <= r.point.Partitions); err != nil {
		return err
	}
	for _, l := range all {
		if err := r.skipTo(l, l.Row.End.Offset); err != nil {
			return err
		}
		if l.at != l.Row.End.Offset {
			return fmt.Errorf("%s: %w: a log ends at offset %d, and its row says %d", r.point.Table.name(tablesFolder), ErrDamaged, l.at, l.Row.End.Offset)
		}
	}
	return nil
}

// bear notes the error of reading an object, and returns nil if the reading goes on without that object.
func (r *reading) bear(ctx context.Context, loss error) error {
	if r.isStrict {
		return loss
	}
	if err := r.checkSkippable(ctx, loss); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.losses = append(r.losses, loss)
	return nil
}

// skipTo passes over the offsets that a log lacks below one, if a lost object explains that.
func (r *reading) skipTo(l *logReading, to wire.Offset) error {
	loss := cmp.Or(l.loss, r.packLoss)
	switch {
	case to <= l.at, loss == nil:
		return nil
	case l.Skip == nil:
		return loss
	}
	from := l.at
	l.at = to
	return l.Skip(from, to)
}

// findPieces sets the pieces of a log.
func (r *reading) findPieces(ctx context.Context, l *logReading) (err error) {
	chain := l.Row.Chain
	chain.Start = l.from
	switch {
	case !l.hasPieces:
		return nil
	case r.isStrict, l.Skip == nil:
		l.pieces, err = r.Pieces(ctx, &chain)
		return err
	}
	search := Search{
		Index: func(p Piece) (*Index, error) { return r.lists.ReadIndex(ctx, r.Bucket, p) },
		Visit: func(p Piece) bool {
			l.pieces = append(l.pieces, p)
			return true
		},
	}
	for from := l.from; ; {
		err := search.Run(&chain, from)
		lost, ok := errors.AsType[*PieceError](err)
		if !ok {
			return err
		}
		if err := r.bear(ctx, lost); err != nil {
			return err
		}
		l.loss = lost
		from = lost.To
	}
}

func eachAtOnce[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	return eachUpTo(ctx, readers, all, do)
}

// eachUpTo calls do for all, up to limit at a time, and begins the calls in their order.
func eachUpTo[T any](ctx context.Context, limit int, all []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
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

// queued is the place of an object among those that are downloaded together, and must be used in order.
type queued struct {
	before chan struct{} // is closed when the object before it was used; nil: there is none
	done   chan struct{}
}

func (q queued) next() queued { return queued{q.done, make(chan struct{})} }

// inTurn calls use after the objects before this one were used. After an error, no later one is.
func (q queued) inTurn(ctx context.Context, use func() error) error {
	if q.before != nil {
		select {
		case <-q.before:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := use(); err != nil {
		return err
	}
	close(q.done)
	return nil
}

// readPieces passes the pieces to their logs. The logs take turns, so that several are written at a time, and
// a large one has all transfers when the others are complete.
func (r *reading) readPieces(ctx context.Context, logs []*logReading) error {
	type task struct {
		queued
		log   *logReading
		index int
	}
	var tasks []task
	for _, l := range logs {
		var place queued
		for i := range l.pieces {
			place = place.next()
			tasks = append(tasks, task{place, l, i})
		}
	}
	slices.SortStableFunc(tasks, func(a, b task) int { return cmp.Compare(a.index, b.index) })
	return eachUpTo(ctx, transfers, tasks, func(ctx context.Context, t task) error {
		buffer := buffers.Get().(*[]byte)
		defer buffers.Put(buffer)
		p := t.log.pieces[t.index]
		x, batches, err := r.readPiece(ctx, p, maxObjectBytes, *buffer)
		return t.inTurn(ctx, func() error {
			if err != nil && t.log.Skip == nil {
				return err
			}
			defer r.advance(p.Ref)
			if err != nil {
				t.log.loss = err
				return r.bear(ctx, err)
			}
			if err := r.skipTo(t.log, p.From); err != nil {
				return err
			}
			isCut := x.Own.To > p.To
			if isCut {
				batches = batchesBelow(batches, p.To)
			}
			return t.log.pass(p.Name(), p.From, p.To, isCut, batches)
		})
	})
}

// readPacks passes the parts of packs to the logs of their chains. It reads some packs ahead. If the logs are few, it
// reads of each pack only as much as they need.
func (r *reading) readPacks(ctx context.Context, packs []Ref, logs map[uint64]*logReading, areFew bool) error {
	var isWanted func(uint64) bool
	if areFew {
		isWanted = func(chain uint64) bool { return logs[chain] != nil }
	}
	type task struct {
		queued
		ref Ref
	}
	var tasks []task
	var place queued
	for _, ref := range packs {
		place = place.next()
		tasks = append(tasks, task{place, ref})
	}
	return eachUpTo(ctx, transfers, tasks, func(ctx context.Context, t task) error {
		buffer := buffers.Get().(*[]byte)
		defer buffers.Put(buffer)
		parts, batches, loss := r.readPack(ctx, t.ref, isWanted, *buffer)
		if loss != nil {
			err := r.bear(ctx, loss)
			if err == nil && errors.Is(loss, ErrDamaged) {
				parts, batches, err = r.salvagePack(ctx, t.ref)
			}
			if err != nil {
				return err
			}
		}
		return t.inTurn(ctx, func() error {
			r.packLoss = cmp.Or(loss, r.packLoss)
			return r.passPack(t.ref, parts, batches, logs)
		})
	})
}

func (r *reading) passPack(ref Ref, parts []packPart, batches []byte, logs map[uint64]*logReading) error {
	for _, part := range parts {
		if l := logs[part.chain]; l != nil && ref.Number >= l.packsFrom {
			if err := r.skipTo(l, part.from); err != nil {
				return err
			}
			if err := l.pass(ref.name(packsFolder), part.from, part.to, false, batches[:part.size]); err != nil {
				return err
			}
		}
		batches = batches[part.size:]
	}
	r.advance(ref)
	return nil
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
