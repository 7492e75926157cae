package bucket

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

const (
	// fanOut is how many pieces of one level the list in a piece has at most.
	fanOut = 64
	// rootLevel is the level of an entry that stands for a whole chain.
	rootLevel = 63
)

// Piece names the batches of a chain from one offset up to another. The object may have further ones, which
// belong to a history that the chain has left.
type Piece struct {
	Ref      Ref
	From, To wire.Offset
	// The chain has had BytesFrom bytes before the piece, and BytesTo with it.
	BytesFrom, BytesTo int64
	// Newest is the largest timestamp. AgesFrom is that too, or the time of the upload if there is none.
	Newest, AgesFrom wire.Timestamp

	// In the list of a later piece, an entry above level 0 stands for all pieces from the offset covers up to this
	// one, which its own list has. Newest and AgesFrom are then those of all of them.
	covers wire.Offset
	level  int
	isCut  bool // the objects have batches past To, for which Newest may stand
}

// IsWholeFrom reports whether all batches of the piece, or of the run of pieces, are the chain's, and at or past an offset.
func (p Piece) IsWholeFrom(o wire.Offset) bool { return !p.isCut && p.covers >= o }

// Name returns the name of the piece's object.
func (p Piece) Name() string { return p.Ref.name(piecesFolder) }

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = wire.AppendVarlong(b, n)
	}
	return b
}

func (p Piece) appendRange(b []byte) []byte {
	return appendNumbers(b, int64(p.From), int64(p.To), p.BytesFrom, p.BytesTo, int64(p.Newest), int64(p.AgesFrom))
}

func readRange(r *wire.Reader, ref Ref) Piece {
	p := Piece{Ref: ref, From: readOffset(r), To: readOffset(r), BytesFrom: r.Varlong(), BytesTo: r.Varlong(), Newest: wire.Timestamp(r.Varlong()), AgesFrom: wire.Timestamp(r.Varlong())}
	p.covers = p.From
	return p
}

// root returns the entry that stands for all pieces of the chain.
func (c *Chain) root() Piece {
	return Piece{Ref: c.Head, From: c.Start, To: c.End.Offset, BytesTo: c.Bytes, Newest: math.MaxInt64, AgesFrom: math.MaxInt64, covers: c.Start, level: rootLevel, isCut: true}
}

// entries returns the list of a piece and the piece itself, as far as they have offsets between two.
func (x *Index) entries(past, upTo wire.Offset) (list []Piece) {
	for _, p := range append(slices.Clip(x.earlier), x.Own) {
		if p.To, p.isCut = min(p.To, upTo), p.isCut || p.To > upTo; p.To > past && p.covers < upTo {
			list = append(list, p)
		}
	}
	return list
}

// listAfter returns the list for the piece that follows this one, in a chain with a start and an end.
func (x *Index) listAfter(start, end wire.Offset) []Piece {
	list := x.entries(start, end)
	for n := len(list); n >= fanOut && list[n-fanOut].level == list[n-1].level; n = len(list) {
		last := list[n-1]
		for _, p := range list[n-fanOut:] {
			last.Newest, last.AgesFrom, last.isCut = max(last.Newest, p.Newest), max(last.AgesFrom, p.AgesFrom), last.isCut || p.isCut
		}
		last.covers, last.level = list[n-fanOut].covers, last.level+1
		list = append(list[:n-fanOut], last)
	}
	return list
}

// Search finds pieces of a chain. A million pieces take four reads of an index. It ends with a [PieceError] at
// an index that cannot be read. With the indexes of a [ListReader], it visits the pieces before a lost one first.
type Search struct {
	Index func(Piece) (*Index, error)
	// Skips reports whether a piece, or a run of pieces, is of no interest. It may be nil.
	Skips func(Piece) bool
	// Visit gets the other pieces in ascending order, until it returns false.
	Visit func(Piece) bool
}

// Run searches the pieces that have records of a chain from an offset on.
func (s *Search) Run(c *Chain, from wire.Offset) error {
	if from = max(from, c.Start); c.Head.Number == 0 || from >= c.End.Offset {
		return nil
	}
	_, err := s.descend(c.root(), from)
	return err
}

func (s *Search) descend(run Piece, from wire.Offset) (goesOn bool, _ error) {
	x, err := s.Index(run)
	if detour, ok := errors.AsType[*detourError](err); ok {
		earlier := detour.earlier
		earlier.To = min(earlier.To, run.To)
		earlier.covers = max(earlier.covers, run.covers)
		if earlier.To > max(from, earlier.covers) {
			if goesOn, err := s.descend(earlier, from); !goesOn {
				return false, err
			}
		}
	}
	if err != nil {
		return false, &PieceError{run.To, err}
	}
	for _, p := range x.entries(max(from, run.covers), run.To) {
		switch {
		case s.Skips != nil && s.Skips(p):
		case p.level > 0:
			if goesOn, err := s.descend(p, max(from, run.covers)); !goesOn {
				return false, err
			}
		case !s.Visit(p):
			return false, nil
		}
	}
	return true, nil
}

// PieceError is the error of reading the index that lists the pieces of a chain below an offset.
type PieceError struct {
	To  wire.Offset
	Err error
}

func (e *PieceError) Error() string { return e.Err.Error() }
func (e *PieceError) Unwrap() error { return e.Err }

// Pieces returns the pieces of a chain that have records from its start on, in ascending order.
func (b *Bucket) Pieces(ctx context.Context, c *Chain) ([]Piece, error) {
	return b.pieces(ctx, c, func(Piece) {})
}

// pieces is Pieces. It passes those whose index it reads to onIndex, since such a piece may have no record of the chain.
func (b *Bucket) pieces(ctx context.Context, c *Chain, onIndex func(Piece)) (list []Piece, _ error) {
	s := Search{
		Index: func(p Piece) (*Index, error) { onIndex(p); return b.ReadIndex(ctx, p) },
		Visit: func(p Piece) bool { list = append(list, p); return true },
	}
	if err := s.Run(c, c.Start); err != nil {
		return nil, err
	}
	for i, p := range list {
		if i == 0 && p.From > c.Start || i > 0 && p.From != list[i-1].To {
			return nil, &PieceError{p.From, fmt.Errorf("%s: %w: the pieces of its log have a gap before offset %d", p.Name(), ErrDamaged, p.From)}
		}
	}
	return list, nil
}
