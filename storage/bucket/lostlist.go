package bucket

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// A lost piece takes its list of the earlier pieces with it. This file finds these in other ways.
//
// Offsets, epochs and the chain's id do not show that a piece belongs to a chain: deposed leaders and
// abandoned histories leave pieces that have the same, and other records. Only two things count: the link
// in the lost piece's own name, and the table of the point before the one that first named it.

const (
	// linkBits is how many of the lowest bits of a linked id are not random. The lowest is 0, which no other id has.
	linkBits = 36
	// maxDetours bounds the memory of a ListReader, and detourLife is how long it keeps a result.
	maxDetours = 4096
	detourLife = 10 * time.Minute
)

// linkedID returns the id of a piece that follows the whole of another one. It takes its high bits from
// random, so that two successors of one piece have different names.
func linkedID(random uint64, before Ref) uint64 {
	salt := random >> linkBits << linkBits
	var text []byte
	for _, n := range [...]int64{int64(salt), before.Number, int64(before.ID)} {
		text = wire.AppendInt64(text, n)
	}
	sum := sha256.Sum256(text)
	link := binary.BigEndian.Uint64(sum[:]) >> (64 - linkBits)
	return salt | link&^1
}

func (r Ref) isLinked() bool { return r.ID&1 == 0 }

// detourError is the error for a lost piece whose earlier pieces were found. A [Search] goes on with these.
type detourError struct {
	error
	earlier Piece // stands for all pieces up to it
}

func (e *detourError) Unwrap() error { return e.error }

// ListReader reads the indexes for a [Search] in which a lost piece hides no other. The zero value is ready,
// and any goroutine may use it.
type ListReader struct {
	mu      sync.Mutex // is not held while the bucket is called
	detours map[Ref]detour
}

// detour is the result of the search for the pieces before a lost one, which may take many requests.
type detour struct {
	earlier Piece // the zero value: none was found
	foundAt time.Time
}

// ReadIndex is like [Bucket.ReadIndex]. Its error for a lost piece leads a search to the earlier ones.
func (l *ListReader) ReadIndex(ctx context.Context, b *Bucket, p Piece) (*Index, error) {
	x, loss := b.ReadIndex(ctx, p)
	if !IsLost(loss) || p.level == 0 {
		return x, loss
	}
	earlier, err := l.findEarlier(ctx, b, p)
	switch {
	case err != nil: // not a loss, since it is not known yet how much is lost
		return nil, fmt.Errorf("%v, and the search for the pieces before it has failed: %w", loss, err)
	case earlier.Ref.Number == 0:
		return nil, loss
	}
	return nil, &detourError{loss, earlier}
}

func (l *ListReader) findEarlier(ctx context.Context, b *Bucket, lost Piece) (Piece, error) {
	l.mu.Lock()
	known, ok := l.detours[lost.Ref]
	l.mu.Unlock()
	if ok && time.Since(known.foundAt) < detourLife {
		return known.earlier, nil
	}
	earlier, err := b.earlierByLink(ctx, lost)
	if err == nil && earlier.Ref.Number == 0 {
		earlier, err = b.earlierByTable(ctx, lost)
	}
	if err != nil {
		return Piece{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.detours == nil || len(l.detours) >= maxDetours {
		l.detours = map[Ref]detour{}
	}
	l.detours[lost.Ref] = detour{earlier, time.Now()}
	return earlier, nil
}

// earlierByLink returns the piece to which the name of a lost one links, or the zero value. It lists the
// pieces of ever older points, since most pieces soon get their successor.
func (b *Bucket) earlierByLink(ctx context.Context, lost Piece) (Piece, error) {
	if !lost.Ref.isLinked() {
		return Piece{}, nil
	}
	// A leader numbers its pieces by the last point that it has heard of, so the earlier one may be one ahead.
	below := lost.Ref.Number + 2
	for span := int64(4); below > 0; span *= 4 {
		from := max(below-span, 0)
		refs, err := transfer(ctx, b, func() ([]Ref, error) { return b.listLinked(ctx, lost.Ref, from, below) })
		if err != nil {
			return Piece{}, err
		}
		for _, ref := range refs {
			own, err := b.describeListed(ctx, ref)
			if err != nil && !IsLost(err) {
				return Piece{}, err
			}
			if err == nil && adjoins(own, lost) {
				chain := Chain{Head: own.Ref, End: EmptyAt(own.To), Bytes: own.BytesTo}
				return chain.root(), nil
			}
		}
		below = from
	}
	return Piece{}, nil
}

// listLinked returns the pieces with numbers in [from, below) to which the id of another one links.
func (b *Bucket) listLinked(ctx context.Context, later Ref, from, below int64) (refs []Ref, _ error) {
	for name, err := range b.Store.List(ctx, piecesFolder, fmt.Sprintf("%s%012d", piecesFolder, from)) {
		if err != nil {
			return nil, err
		}
		ref, ok := parseRef(piecesFolder, name)
		if ok && ref.Number >= below {
			break
		}
		if ok && linkedID(later.ID, ref) == later.ID {
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

// describeListed returns the range of a piece of which only the name is known, and not the size.
func (b *Bucket) describeListed(ctx context.Context, ref Ref) (Piece, error) {
	sealed, err := transfer(ctx, b, func() ([]byte, error) { return b.getSealed(ctx, ref.name(piecesFolder), maxObjectBytes, nil) })
	if err != nil {
		return Piece{}, err
	}
	ref.Size = int64(len(sealed))
	x, err := b.ReadIndex(ctx, Piece{Ref: ref})
	if err != nil {
		return Piece{}, err
	}
	return x.Own, nil
}

// adjoins reports whether a piece ends where a lost one begins. Among millions of names, one could fit a link by chance.
func adjoins(before, lost Piece) bool {
	if lost.level < rootLevel {
		return before.To == lost.From && before.BytesTo == lost.BytesFrom
	}
	// Of the newest piece of a chain, only the end and the size are known.
	between := lost.BytesTo - before.BytesTo
	return before.To < lost.To && between >= 0 && between < lost.Ref.Size
}

// earlierByTable returns the newest piece that a chain had in the last point before it got a lost one, or the
// zero value. It is for pieces without a link, and for several lost ones in a row.
func (b *Bucket) earlierByTable(ctx context.Context, lost Piece) (Piece, error) {
	// A piece is first named by the point with its number, or by the next one.
	names, err := transfer(ctx, b, func() ([]PointName, error) { return b.ListPoints(ctx, lost.Ref.Number, 2) })
	if err != nil {
		return Piece{}, err
	}
	for _, name := range names {
		if name.Number > lost.Ref.Number+1 {
			break
		}
		earlier, err := b.earlierInParent(ctx, name, lost)
		if err != nil && !IsLost(err) || earlier.Ref.Number != 0 {
			return earlier, err
		}
	}
	return Piece{}, nil
}

// earlierInParent is earlierByTable for one point that may be the first to name the lost piece.
func (b *Bucket) earlierInParent(ctx context.Context, name PointName, lost Piece) (Piece, error) {
	p, chains, err := b.chainsOf(ctx, name)
	// The chains of a root need not continue those of its parent, even if they have their ids.
	if err != nil || p.Parent.Number == 0 || slices.Contains(p.Roots, p.Name) {
		return Piece{}, err
	}
	_, before, err := b.chainsOf(ctx, p.Parent)
	if err != nil {
		return Piece{}, err
	}
	for id, chain := range chains {
		old, ok := before[id]
		if !ok || old.Head == lost.Ref || old.End.Offset >= lost.To || chain.End.Offset < lost.To {
			continue
		}
		isNamed, err := b.namesPiece(ctx, &chain, lost)
		if err != nil {
			return Piece{}, err
		}
		if isNamed {
			return old.root(), nil
		}
	}
	return Piece{}, nil
}

// chainsOf returns a point, and its chains with pieces by their ids.
func (b *Bucket) chainsOf(ctx context.Context, name PointName) (*Point, map[uint64]Chain, error) {
	p, err := b.Point(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	rows, err := b.Table(ctx, p)
	chains := map[uint64]Chain{}
	for _, row := range rows {
		for _, c := range []Chain{row.Chain, row.Next} {
			if c.HasPieces() {
				chains[c.ID] = c
			}
		}
	}
	return p, chains, err
}

// namesPiece reports whether the readable lists of a chain lead to a piece.
func (b *Bucket) namesPiece(ctx context.Context, c *Chain, wanted Piece) (isNamed bool, _ error) {
	s := Search{
		Index: func(p Piece) (*Index, error) {
			isNamed = isNamed || p.Ref == wanted.Ref
			return b.ReadIndex(ctx, p)
		},
		Visit: func(p Piece) bool {
			isNamed = isNamed || p.Ref == wanted.Ref
			return false
		},
	}
	if err := s.Run(c, wanted.To-1); err != nil && !IsLost(err) {
		return false, err
	}
	return isNamed, nil
}
