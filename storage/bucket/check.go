package bucket

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// Losses says what a point has lost. The zero value is no loss. With any other, its table and its metadata may be lost too.
type Losses struct {
	First  error
	Chains map[uint64]wire.Offset // by id, the end of the last lost piece
	// PacksThrough is the highest number of a point whose packs cannot all be read.
	PacksThrough int64
}

// Without returns a row that needs nothing that is lost. A tiered one keeps its chain, since that may have the only
// copy of records, and says how far it is lost. l may be nil.
func (l *Losses) Without(r Row) Row {
	if l == nil {
		return r
	}
	if l.Chains[r.Next.ID] > 0 && !r.IsTiered {
		r.Next = Chain{}
	}
	if r.IsTiered {
		r.Chain.LostTo, r.Next.LostTo = max(r.Chain.LostTo, l.Chains[r.Chain.ID]), max(r.Next.LostTo, l.Chains[r.Next.ID])
	} else if l.Chains[r.Chain.ID] > 0 {
		r.Chain, r.End, r.PacksFrom = Chain{}, EmptyAt(0), 0
	}
	if r.PacksFrom != 0 && r.PacksFrom <= l.PacksThrough {
		r.End, r.PacksFrom = r.Chain.End, 0
	}
	return r
}

// Check looks for the lost objects of a point. The errors of its methods are those of a store that does not answer.
type Check struct {
	*Bucket
	Point    *Point
	Rows     []Row
	Readings int           // how often an object must be missing or damaged to count as lost
	Limit    time.Duration // for one reading

	mu     sync.Mutex
	Losses Losses
}

// try calls read until that succeeds, and note if it keeps failing for a lost object or a missing key.
func (c *Check) try(ctx context.Context, read func(context.Context) error, note func(*Losses)) (err error) {
	err = Reread(c.Readings, func() error {
		bounded, cancel := context.WithTimeout(ctx, c.Limit)
		defer cancel()
		return read(bounded)
	})
	if !IsLost(err) && !errors.Is(err, ErrUnknownKey) {
		return err
	}
	// A directory that is not mounted lacks all objects.
	if _, err := c.Descriptor(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Losses.First == nil {
		c.Losses.First, c.Losses.Chains = err, map[uint64]wire.Offset{}
	}
	note(&c.Losses)
	return nil
}

func (c *Check) tryObject(ctx context.Context, folder string, ref Ref, isWhole bool, note func(*Losses)) error {
	return c.try(ctx, func(ctx context.Context) error {
		atLeast := 1
		if isWhole {
			atLeast = maxObjectBytes
		}
		_, err := c.get(ctx, folder, ref, atLeast, nil)
		return err
	}, note)
}

func lostPacks(number int64) func(*Losses) {
	return func(l *Losses) { l.PacksThrough = max(l.PacksThrough, number) }
}

// lostOther notes the loss of the table or the metadata, which First shows well enough.
func lostOther(*Losses) {}

func lostChain(id uint64, to wire.Offset) func(*Losses) {
	return func(l *Losses) { l.Chains[id] = max(l.Chains[id], to) }
}

// pieces returns the pieces of a chain, or none if their list is lost.
func (c *Check) pieces(ctx context.Context, chain *Chain) (pieces []Piece, err error) {
	lost := &PieceError{To: chain.End.Offset}
	err = c.try(ctx, func(ctx context.Context) (err error) {
		pieces, err = c.Pieces(ctx, chain)
		errors.As(err, &lost)
		return err
	}, func(l *Losses) { lostChain(chain.ID, lost.To)(l) })
	return pieces, err
}

// parent returns the parent of a point, or nil if no row needs it, or it is lost.
func (c *Check) parent(ctx context.Context, p *Point, ahead map[PointName]*Point) (parent *Point, err error) {
	if parent = ahead[p.Parent]; parent != nil || p.Parent.Number < max(c.Point.PacksFrom, 1) {
		return parent, nil
	}
	err = c.try(ctx, func(ctx context.Context) (err error) { parent, err = c.Bucket.Point(ctx, p.Parent); return err }, lostPacks(p.Parent.Number))
	return parent, err
}

// Sample reads one object that the point needs, which a seed chooses, or only its first block. It prefers the oldest pieces
// and packs, which a rule of the bucket's lifecycle would delete first.
func (c *Check) Sample(ctx context.Context, seed uint64, isWhole bool) error {
	random := rand.New(rand.NewPCG(seed, 0))
	withPieces := slices.DeleteFunc(slices.Clone(c.Rows), func(r Row) bool { return !r.Chain.HasPieces() })
	switch kind := random.IntN(8); {
	case kind == 0:
		return c.tryObject(ctx, tablesFolder, c.Point.Table, isWhole, lostOther)
	case kind == 1:
		return c.tryObject(ctx, metadataFolder, c.Point.Metadata, isWhole, lostOther)
	case kind < 5 || len(withPieces) == 0:
		return c.samplePack(ctx, random, isWhole)
	}
	chain := &withPieces[random.IntN(len(withPieces))].Chain
	pieces, err := c.pieces(ctx, chain)
	if len(pieces) == 0 {
		return err
	}
	p := pieces[random.IntN(len(pieces))*random.IntN(2)]
	return c.tryObject(ctx, piecesFolder, p.Ref, isWhole, lostChain(chain.ID, p.To))
}

func (c *Check) samplePack(ctx context.Context, random *rand.Rand, isWhole bool) error {
	p := c.Point
	bounded, cancel := context.WithTimeout(ctx, c.Limit)
	defer cancel()
	names, err := c.ListPoints(bounded, p.PacksFrom+random.Int64N(p.Name.Number-p.PacksFrom+1)*random.Int64N(2), 1)
	if len(names) > 0 && names[0].Number < p.Name.Number {
		err = c.try(ctx, func(ctx context.Context) (err error) { p, err = c.Bucket.Point(ctx, names[0]); return err }, lostPacks(names[0].Number))
	}
	if err != nil || p == nil {
		return err
	}
	// That a listing lacks a point is no proof. Its child has its name.
	if _, err := c.parent(ctx, p, nil); err != nil || len(p.Packs) == 0 {
		return err
	}
	return c.tryObject(ctx, packsFolder, p.Packs[random.IntN(len(p.Packs))], isWhole, lostPacks(p.Name.Number))
}

// Audit finds all missing objects of the point. It lists the bucket, and reads the objects that the listing lacks.
func (c *Check) Audit(ctx context.Context) error {
	isListed := map[Ref]bool{}
	for _, folder := range []string{packsFolder, piecesFolder} {
		for name, err := range c.Store.List(ctx, folder, "") {
			if err != nil {
				return err
			}
			ref, _ := parseRef(folder, name)
			isListed[ref] = true
		}
	}
	look := func(ctx context.Context, folder string, ref Ref, note func(*Losses)) error {
		if isListed[Ref{Number: ref.Number, ID: ref.ID}] {
			return nil
		}
		return c.tryObject(ctx, folder, ref, false, note)
	}
	err := errors.Join(look(ctx, tablesFolder, c.Point.Table, lostOther), look(ctx, metadataFolder, c.Point.Metadata, lostOther))
	ahead := c.readAhead(ctx, c.Point.PacksFrom, c.Point.Name.Number)
	for p := c.Point; err == nil && p != nil && p.Name.Number > c.Losses.PacksThrough; p, err = c.parent(ctx, p, ahead) {
		for _, ref := range p.Packs {
			if err := look(ctx, packsFolder, ref, lostPacks(p.Name.Number)); err != nil {
				return err
			}
		}
	}
	if err != nil {
		return err
	}
	return eachAtOnce(ctx, c.Rows, func(ctx context.Context, r Row) error {
		for _, chain := range []*Chain{&r.Chain, &r.Next} {
			pieces, err := c.pieces(ctx, chain)
			for i, isLost := len(pieces)-1, false; err == nil && !isLost && i >= 0; i-- {
				err = look(ctx, piecesFolder, pieces[i].Ref, func(l *Losses) { isLost = true; lostChain(chain.ID, pieces[i].To)(l) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
