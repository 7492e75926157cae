package bucket

import (
	"context"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// fanOut is how many pieces of one level the list in a piece has at most.
const fanOut = 64

// Piece names the batches of a chain from one offset up to another.
type Piece struct {
	Ref      Ref
	From, To wire.Offset
	// covers is the offset from which the entry stands for all pieces up to this one, in the list of a
	// later piece. It stands for fanOut entries of the level below, which this piece's own list has.
	covers wire.Offset
	level  int
}

// pieceIndex is the beginning of a piece.
type pieceIndex struct {
	chain    uint64
	from, to wire.Offset
	earlier  []Piece // ascending, and without a gap up to from
}

// maxIndexBytes bounds the index of a piece, so that it is in the first block.
const maxIndexBytes = blockBytes

func (x *pieceIndex) appendTo(b []byte) []byte {
	b = wire.AppendVarlong(wire.AppendVarlong(wire.AppendInt64(b, int64(x.chain)), int64(x.from)), int64(x.to))
	b = wire.AppendArrayLength(b, len(x.earlier), true)
	for _, p := range x.earlier {
		b = p.Ref.appendTo(b)
		for _, n := range [...]int64{int64(p.From), int64(p.To), int64(p.covers), int64(p.level)} {
			b = wire.AppendVarlong(b, n)
		}
	}
	return b
}

// readPiece returns the index of a piece, and the batches that are among its first atLeast bytes.
func (b *Bucket) readPiece(ctx context.Context, chain uint64, ref Ref, to wire.Offset, atLeast int, buffer []byte) (x pieceIndex, batches []byte, err error) {
	plain, err := b.get(ctx, piecesFolder, ref, atLeast, buffer)
	if err != nil {
		return x, nil, err
	}
	r := wire.NewReader(plain)
	x = pieceIndex{chain: uint64(r.Int64()), from: readOffset(&r), to: readOffset(&r)}
	for n := r.ArrayLength(true, false, 5); n > 0 && r.Err() == nil; n-- {
		x.earlier = append(x.earlier, Piece{Ref: readRef(&r), From: readOffset(&r), To: readOffset(&r), covers: readOffset(&r), level: int(r.Varlong())})
	}
	if r.Err() != nil || x.chain != chain || x.to != to || slices.ContainsFunc(x.earlier, func(p Piece) bool { return p.To > x.from || p.To <= p.From }) {
		return x, nil, fmt.Errorf("%s: %w: it is not the piece that ends at offset %d of its log", ref.name(piecesFolder), ErrDamaged, to)
	}
	return x, plain[r.Offset():], nil
}

// listAfter returns the list for the piece that follows the one with this index. It leaves out pieces that end
// at or below start.
func (x *pieceIndex) listAfter(ref Ref, start wire.Offset) []Piece {
	list := append(x.earlier, Piece{Ref: ref, From: x.from, To: x.to, covers: x.from})
	for n := len(list); n >= fanOut && list[n-fanOut].level == list[n-1].level; n = len(list) {
		last := list[n-1]
		last.covers, last.level = list[n-fanOut].covers, last.level+1
		list = append(list[:n-fanOut], last)
	}
	return slices.DeleteFunc(list, func(p Piece) bool { return p.To <= start })
}

// Fill appends batches that continue a copy at a mark to b, about limit bytes of them, and returns the new mark.
type Fill func(b []byte, limit int, at Mark) ([]byte, Mark, error)

// Extend writes a piece for the point with a number, and returns the chain with that piece. If fill
// has no batch, the chain stays as it is. The chain must have pieces, or never have had one.
func (b *Bucket) Extend(ctx context.Context, c Chain, number int64, fill Fill) (Chain, error) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	x := pieceIndex{chain: c.ID, from: c.End.Offset}
	if c.Head.Number != 0 {
		head, _, err := b.readPiece(ctx, c.ID, c.Head, c.End.Offset, maxIndexBytes, *buffer)
		if err != nil {
			return c, err
		}
		x.earlier = head.listAfter(c.Head, c.Start)
	}
	batches, end, err := fill((*buffer)[:0], b.TargetBytes, c.End)
	if err != nil || len(batches) == 0 {
		return c, err
	}
	x.to = end.Offset
	size := len(batches)
	head, err := b.put(ctx, piecesFolder, number, slices.Insert(batches, 0, x.appendTo(nil)...))
	if err != nil {
		return c, err
	}
	c.Head, c.End, c.Bytes = head, end, c.Bytes+int64(size)
	return c, nil
}

// Pieces returns the pieces of a chain that have records from its start on, in ascending order.
func (b *Bucket) Pieces(ctx context.Context, c *Chain) ([]Piece, error) {
	if !c.HasPieces() {
		return nil, nil
	}
	list, err := b.appendPieces(ctx, nil, c, Piece{Ref: c.Head, To: c.End.Offset}, c.Start)
	for i, p := range list {
		if i == 0 && p.From > c.Start || i > 0 && p.From != list[i-1].To {
			return nil, fmt.Errorf("%s: %w: the pieces of its log have a gap before offset %d", p.Ref.name(piecesFolder), ErrDamaged, p.From)
		}
	}
	return list, err
}

// appendPieces appends last and the pieces before it that end past an offset.
func (b *Bucket) appendPieces(ctx context.Context, list []Piece, c *Chain, last Piece, past wire.Offset) ([]Piece, error) {
	x, _, err := b.readPiece(ctx, c.ID, last.Ref, last.To, maxIndexBytes, nil)
	if err != nil {
		return nil, err
	}
	for _, p := range x.earlier {
		switch {
		case p.To <= past:
		case p.level == 0:
			list = append(list, p)
		default:
			if list, err = b.appendPieces(ctx, list, c, p, max(past, p.covers)); err != nil {
				return nil, err
			}
		}
	}
	return append(list, Piece{Ref: last.Ref, From: x.from, To: x.to}), nil
}
