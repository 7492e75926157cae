package bucket

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// Audit finds the missing objects of a point. It lists the bucket, and reads the objects that the
// listing lacks. Its memory grows with the partitions, and not with their pieces.
type Audit struct {
	Point *Point

	listed      refSet
	unlisted    []string // folders
	listedAfter string   // the last name of the first of them that is in listed
	ancestor    *Point   // whose packs are next; nil: all are done
	walks       []*chainWalk
}

// NewAudit returns an audit of a point with its rows. It sends no request.
func NewAudit(p *Point, rows []Row) *Audit {
	return &Audit{Point: p, unlisted: []string{packsFolder, piecesFolder}, ancestor: p, walks: walksOf(rows)}
}

// Run notes the losses in c, which is a check of the same point. After an error, a further call goes
// on with what is left.
func (a *Audit) Run(ctx context.Context, c *Check) error {
	if err := a.list(ctx, c.Bucket); err != nil {
		return err
	}
	packsErr := a.lookForPacks(ctx, c)
	return cmp.Or(packsErr, a.lookForPieces(ctx, c))
}

func (a *Audit) list(ctx context.Context, b *Bucket) error {
	for _, folder := range a.unlisted {
		for name, err := range b.Store.List(ctx, folder, a.listedAfter) {
			if err != nil {
				return err
			}
			if ref, ok := parseRef(folder, name); ok {
				a.listed.add(ref)
			}
			a.listedAfter = name
		}
		a.unlisted = a.unlisted[1:]
		a.listedAfter = ""
	}
	return nil
}

// lookFor reads an object unless it is listed. That a listing lacks it is no proof.
func (a *Audit) lookFor(ctx context.Context, c *Check, folder string, ref Ref, note func(*Losses)) error {
	if a.listed.mayHave(ref) {
		return nil
	}
	return c.tryObject(ctx, folder, ref, false, note)
}

// ancestorsAhead is how many points an audit has in memory.
const ancestorsAhead = 256

func (a *Audit) lookForPacks(ctx context.Context, c *Check) error {
	var ahead map[PointName]*Point
	for i := 0; a.ancestor != nil; i++ {
		number := a.ancestor.Name.Number
		if i%ancestorsAhead == 0 {
			ahead = c.readAhead(ctx, max(a.Point.PacksFrom, number-ancestorsAhead), number)
		}
		for _, ref := range a.ancestor.Packs {
			if err := a.lookFor(ctx, c, packsFolder, ref, lostPacks(number)); err != nil {
				return err
			}
		}
		if c.Losses.PacksThrough >= number { // no row goes on with older packs
			a.ancestor = nil
			return nil
		}
		parent, err := c.parent(ctx, a.ancestor, ahead)
		if err != nil {
			return err
		}
		a.ancestor = parent
	}
	return nil
}

func (a *Audit) lookForPieces(ctx context.Context, c *Check) error {
	var mu sync.Mutex
	var firstErr error
	err := eachAtOnce(ctx, a.walks, func(ctx context.Context, w *chainWalk) error {
		err := a.lookForChain(ctx, c, w)
		if err == nil {
			w.next = w.chain.End.Offset // what is hidden counts as lost
			return nil
		}
		mu.Lock()
		firstErr = cmp.Or(firstErr, err)
		mu.Unlock()
		_, err = c.Descriptor(ctx) // the other chains go on, unless the whole bucket fails
		return err
	})
	a.walks = slices.DeleteFunc(a.walks, (*chainWalk).isComplete)
	return cmp.Or(err, firstErr)
}

func (a *Audit) lookForChain(ctx context.Context, c *Check, w *chainWalk) error {
	// Only the last lost piece counts, and a lifecycle rule may have deleted millions. So adjacent
	// unlisted pieces are read from their end.
	var unlisted []Piece
	readUnlisted := func() error {
		isLost := false
		for i := len(unlisted) - 1; i >= 0 && !isLost; i-- {
			err := c.tryObject(ctx, piecesFolder, unlisted[i].Ref, false, func(l *Losses) {
				isLost = true
				lostChain(w.chain.ID, unlisted[i].To)(l)
			})
			if err != nil {
				return err
			}
		}
		unlisted = nil
		return nil
	}
	err := w.run(ctx, c.Bucket, func(Piece) {}, func(p Piece) error {
		isListed := a.listed.mayHave(p.Ref)
		if !isListed {
			unlisted = append(unlisted, p)
		}
		if !isListed && len(unlisted) < fanOut {
			return nil
		}
		return readUnlisted()
	})
	if err == nil {
		err = readUnlisted()
	}
	if len(unlisted) > 0 { // the next run must find them again
		w.next = min(w.next, unlisted[0].From)
	}
	for _, h := range w.hidden {
		if IsLost(h.err) {
			c.noteLoss(h.err, lostChain(w.chain.ID, h.to))
		} else {
			err = cmp.Or(err, h.err)
		}
	}
	return err
}
