package bucket

import (
	"context"
	"fmt"
	"slices"

	logformat "github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Index is the beginning of a piece. It never changes.
type Index struct {
	Own Piece
	// EpochBefore is the leader epoch of the record before the piece, if its chain has one.
	EpochBefore wire.LeaderEpoch
	// Oldest is the timestamp of the first batch.
	Oldest wire.Timestamp
	// Aborted has the transactions with a batch in the piece that were known to be aborted when it was written.
	// All transactions that begin below Stable had ended by then.
	Aborted []logformat.AbortedEntry
	Stable  wire.Offset

	chain   uint64  // for which the piece was written
	earlier []Piece // ascending, and without a gap up to Own.From
}

// Bytes returns about how much memory the index takes.
func (x *Index) Bytes() int { return 200 + 100*len(x.earlier) + 32*len(x.Aborted) }

func (x *Index) appendTo(b []byte) []byte {
	body := x.Own.appendRange(wire.AppendInt64(nil, int64(x.chain)))
	body = appendNumbers(body, int64(x.EpochBefore), int64(x.Oldest), int64(x.Stable))
	body = wire.AppendArrayLength(body, len(x.earlier), true)
	for _, p := range x.earlier {
		body = appendNumbers(p.appendRange(p.Ref.appendTo(body)), int64(p.covers), int64(p.level), flag(p.isCut))
	}
	body = wire.AppendArrayLength(body, len(x.Aborted), true)
	for _, a := range x.Aborted {
		body = appendNumbers(body, int64(a.ProducerID), int64(a.First-x.Own.From), int64(a.Last-a.First))
	}
	return append(wire.AppendInt32(b, int32(len(body))), body...)
}

func decodeIndex(body []byte, ref Ref) (x *Index, ok bool) {
	r := wire.NewReader(body)
	x = &Index{chain: uint64(r.Int64()), Own: readRange(&r, ref), EpochBefore: readEpoch(&r), Oldest: wire.Timestamp(r.Varlong()), Stable: readOffset(&r)}
	for n := r.ArrayLength(true, false, 9); n > 0 && r.Err() == nil; n-- {
		p := readRange(&r, readRef(&r))
		p.covers, p.level, p.isCut = readOffset(&r), int(r.Varlong()), r.Varlong() != 0
		x.earlier = append(x.earlier, p)
	}
	for n := r.ArrayLength(true, false, 3); n > 0 && r.Err() == nil; n-- {
		a := logformat.AbortedEntry{ProducerID: wire.ProducerID(r.Varlong()), First: x.Own.From + readOffset(&r)}
		a.Last = a.First + readOffset(&r)
		x.Aborted = append(x.Aborted, a)
	}
	return x, r.Err() == nil && !slices.ContainsFunc(x.earlier, func(p Piece) bool { return p.To > x.Own.From || p.To <= p.covers })
}

// readPiece returns the index of a piece, and the batches that are among its first atLeast bytes.
func (b *Bucket) readPiece(ctx context.Context, p Piece, atLeast int, buffer []byte) (*Index, []byte, error) {
	plain, err := b.get(ctx, piecesFolder, p.Ref, atLeast, buffer)
	if err != nil {
		return nil, nil, err
	}
	r := wire.NewReader(plain)
	end := 4 + int(r.Int32())
	if end > max(len(plain), atLeast) {
		return b.readPiece(ctx, p, end, buffer)
	}
	if r.Err() == nil && end >= 4 && end <= len(plain) {
		if x, ok := decodeIndex(plain[4:end], p.Ref); ok && x.Own.To >= p.To {
			return x, plain[end:], nil
		}
	}
	return nil, nil, fmt.Errorf("%s: %w: it is not the piece that reaches offset %d of its log", p.Name(), ErrDamaged, p.To)
}

// ReadIndex reads only the beginning of a piece.
func (b *Bucket) ReadIndex(ctx context.Context, p Piece) (*Index, error) {
	x, _, err := b.readPiece(ctx, p, blockBytes, nil)
	return x, err
}

// SmallPieceBytes is the size up to which [Bucket.ReadPiece] takes only as much memory as the piece has.
const SmallPieceBytes = 2 << 20

// ReadPiece reads a whole piece, and passes its batches to use, which must not keep them. They may go on past p.To.
func (b *Bucket) ReadPiece(ctx context.Context, p Piece, use func(x *Index, batches []byte) error) error {
	buffer := new([]byte)
	if p.Ref.Size > SmallPieceBytes {
		buffer = buffers.Get().(*[]byte)
		defer buffers.Put(buffer)
	}
	x, batches, err := b.readPiece(ctx, p, maxObjectBytes, *buffer)
	if err != nil {
		return err
	}
	return use(x, batches)
}

// Fill appends batches that continue a copy at a mark to b, about limit bytes of them, and returns the new mark.
type Fill func(b []byte, limit int, at Mark) ([]byte, Mark, error)

// Extension is what a new piece is made from.
type Extension struct {
	Fill Fill
	// Transactions returns Aborted and Stable of the [Index] for a range of offsets. nil: the log has no transactions.
	Transactions func(from, to wire.Offset) ([]logformat.AbortedEntry, wire.Offset, error)
	Now          wire.Timestamp
	// ReadsBack says that the piece counts only after it has been read back whole.
	ReadsBack bool
	// OutlivesHead says that the chain goes on even if its newest piece is lost. The new piece then names that one alone, so
	// the earlier ones can be read again if it returns.
	OutlivesHead bool
}

// Extend writes a piece for the point with a number, and returns the chain with that piece. If there is
// no batch, the chain stays as it is. The chain must have pieces, or never have had one.
func (b *Bucket) Extend(ctx context.Context, c Chain, number int64, e Extension) (Chain, error) {
	number = max(number, c.Head.Number) // a sweep relies on this order if a list is lost
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	x := Index{chain: c.ID, EpochBefore: c.End.LastEpoch}
	id := NewID()
	if c.Head.Number != 0 {
		switch head, _, err := b.readPiece(ctx, c.root(), blockBytes, *buffer); {
		case err == nil:
			x.earlier = head.listAfter(c.Start, c.End.Offset)
			if head.Own.To == c.End.Offset { // a link vouches for all records of the earlier piece
				id = linkedID(id, c.Head)
			}
		case IsLost(err) && e.OutlivesHead:
			x.earlier = []Piece{c.root()}
		default:
			return c, err
		}
	}
	batches, end, err := e.Fill((*buffer)[:0], b.TargetBytes, c.End)
	if err != nil || len(batches) == 0 {
		return c, err
	}
	x.describe(batches, &c, end.Offset, e.Now)
	if x.Stable = end.Offset; e.Transactions != nil {
		if x.Aborted, x.Stable, err = e.Transactions(x.Own.From, x.Own.To); err != nil {
			return c, err
		}
	}
	if x.Own.Ref, err = b.putAs(ctx, piecesFolder, Ref{Number: number, ID: id}, slices.Insert(batches, 0, x.appendTo(nil)...)); err != nil {
		return c, err
	}
	if !e.ReadsBack {
		c.UncheckedTo = end.Offset
	} else if _, _, err := b.readPiece(ctx, x.Own, maxObjectBytes, *buffer); err != nil {
		return c, fmt.Errorf("a new piece cannot be read back: %v", err) // not wrapped, since the chain has lost nothing
	}
	c.Head, c.End, c.Bytes = x.Own.Ref, end, x.Own.BytesTo
	return c, nil
}

// describe sets what the index says of the batches that continue a chain up to an offset.
func (x *Index) describe(batches []byte, c *Chain, to wire.Offset, now wire.Timestamp) {
	x.Own = Piece{From: c.End.Offset, To: to, BytesFrom: c.Bytes, BytesTo: c.Bytes + int64(len(batches)), Newest: wire.NoTimestamp}
	x.Oldest = batch.Header(batches).MaxTimestamp()
	for rest := batches; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		x.Own.Newest = max(x.Own.Newest, batch.Header(rest).MaxTimestamp())
	}
	if x.Own.AgesFrom = x.Own.Newest; x.Own.Newest < 0 {
		x.Own.AgesFrom = now
	}
}
