package bucket

import (
	"cmp"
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

// Add adds other losses.
func (l *Losses) Add(other *Losses) {
	l.First = cmp.Or(l.First, other.First)
	l.PacksThrough = max(l.PacksThrough, other.PacksThrough)
	for id, to := range other.Chains {
		lostChain(id, to)(l)
	}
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

// Check looks for the lost objects of a point. The errors of its methods are those of a store that does not answer,
// or denies a read. Neither counts as a loss.
type Check struct {
	*Bucket
	Point *Point
	Rows  []Row
	Limit time.Duration // for a listing

	mu     sync.Mutex
	Losses Losses
}

// try calls read, and note if that fails for a lost object or a missing key.
func (c *Check) try(ctx context.Context, read func(context.Context) error, note func(*Losses)) error {
	err := read(ctx)
	if !IsLost(err) && !errors.Is(err, ErrUnknownKey) {
		return err
	}
	c.noteLoss(err, note)
	return nil
}

func (c *Check) noteLoss(err error, note func(*Losses)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Losses.First = cmp.Or(c.Losses.First, err)
	note(&c.Losses)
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
	return func(l *Losses) {
		if l.Chains == nil {
			l.Chains = map[uint64]wire.Offset{}
		}
		l.Chains[id] = max(l.Chains[id], to)
	}
}

// parent returns the parent of a point, or nil if no row needs it, or it is lost.
func (c *Check) parent(ctx context.Context, p *Point, ahead map[PointName]*Point) (parent *Point, err error) {
	if parent = ahead[p.Parent]; parent != nil || p.Parent.Number < max(c.Point.PacksFrom, 1) {
		return parent, nil
	}
	return c.tryPoint(ctx, p.Parent)
}

// ReadEssentials reads the objects without which nothing of a point is restored: its own, its
// table and its metadata. It needs only the name of Point, and sets Point and Rows to what it reads.
func (c *Check) ReadEssentials(ctx context.Context) error {
	p, err := c.tryPoint(ctx, c.Point.Name)
	if p == nil {
		return err
	}
	c.Point = p
	tableErr := c.try(ctx, func(ctx context.Context) (err error) {
		c.Rows, err = c.Table(ctx, p)
		return err
	}, lostOther)
	return cmp.Or(tableErr, c.tryObject(ctx, metadataFolder, p.Metadata, true, lostOther))
}

// tryPoint returns a point, or nil if it cannot be read.
func (c *Check) tryPoint(ctx context.Context, name PointName) (p *Point, _ error) {
	err := c.try(ctx, func(ctx context.Context) (err error) {
		p, err = c.Bucket.Point(ctx, name)
		return err
	}, lostPacks(name.Number))
	return p, err
}

// firstPointFrom returns the first listed point from a number on, and at most that of the check.
func (c *Check) firstPointFrom(ctx context.Context, number int64) (PointName, error) {
	bounded, cancel := context.WithTimeout(ctx, c.Limit)
	defer cancel()
	names, err := c.ListPoints(bounded, number, 1)
	if len(names) == 0 || names[0].Number >= c.Point.Name.Number {
		return c.Point.Name, err
	}
	return names[0], nil
}

// SampleOlder makes this a check of the kept point with a number, and reads its essentials and a sample.
func (c *Check) SampleOlder(ctx context.Context, number int64, seed uint64, isWhole bool) error {
	name, err := c.firstPointFrom(ctx, number)
	if err != nil {
		return err
	}
	c.Point = &Point{Name: name}
	if name.Number > number { // that a listing lacks a point is no proof, but its child has its name
		child, err := c.tryPoint(ctx, name)
		if child == nil || child.Parent.Number < number {
			return err
		}
		c.Point.Name = child.Parent
	}
	err = c.ReadEssentials(ctx)
	if err == nil && c.Losses.First == nil {
		err = c.Sample(ctx, seed, isWhole)
	}
	c.Losses.Chains = nil // the same chain may begin past that piece by now
	return err
}

// Sample reads a piece or a pack of the point, which a seed chooses, or only its first block. It
// prefers the oldest ones, which a rule of the bucket's lifecycle would hit first. A pack takes up
// to four requests, and a piece one more than its chain has levels of lists.
func (c *Check) Sample(ctx context.Context, seed uint64, isWhole bool) error {
	random := rand.New(rand.NewPCG(seed, 0))
	withPieces := slices.DeleteFunc(slices.Clone(c.Rows), func(r Row) bool { return !r.Chain.HasPieces() })
	if random.IntN(2) == 0 || len(withPieces) == 0 {
		return c.samplePack(ctx, random, isWhole)
	}
	chain := &withPieces[random.IntN(len(withPieces))].Chain
	offset := chain.Start + wire.Offset(random.Int64N(int64(chain.End.Offset-chain.Start))*random.Int64N(2))
	var piece Piece
	search := Search{
		Index: func(run Piece) (x *Index, _ error) {
			err := c.try(ctx, func(ctx context.Context) (err error) {
				x, err = c.ReadIndex(ctx, run)
				return err
			}, lostChain(chain.ID, run.To))
			return cmp.Or(x, &Index{}), err
		},
		Skips: func(p Piece) bool { return p.covers > offset }, // also after a lost list
		Visit: func(p Piece) bool {
			piece = p
			return false
		},
	}
	if err := search.Run(chain, offset); err != nil || piece.Ref.Number == 0 {
		return err
	}
	return c.tryObject(ctx, piecesFolder, piece.Ref, isWhole, lostChain(chain.ID, piece.To))
}

func (c *Check) samplePack(ctx context.Context, random *rand.Rand, isWhole bool) error {
	p := c.Point
	name, err := c.firstPointFrom(ctx, p.PacksFrom+random.Int64N(p.Name.Number-p.PacksFrom+1)*random.Int64N(2))
	if name != p.Name {
		p, err = c.tryPoint(ctx, name)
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
