package bucket

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Named returns the names of all objects that a point needs, with those of chains that are not complete yet.
func (b *Bucket) Named(ctx context.Context, p *Point) (map[string]bool, error) {
	named := map[string]bool{p.Table.name(tablesFolder): true, p.Metadata.name(metadataFolder): true}
	packs, points, err := b.packsOf(ctx, p, p.PacksFrom)
	if err != nil {
		return nil, err
	}
	for _, ref := range packs {
		named[ref.name(packsFolder)] = true
	}
	for _, name := range points {
		named[name.String()] = true
	}
	rows, err := b.Table(ctx, p)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	return named, eachAtOnce(ctx, rows, func(ctx context.Context, r Row) error {
		for _, chain := range []*Chain{&r.Chain, &r.Next} {
			var lists []Piece
			pieces, err := b.pieces(ctx, chain, func(p Piece) { lists = append(lists, p) })
			if err != nil {
				return err
			}
			mu.Lock()
			for _, piece := range append(pieces, lists...) {
				named[piece.Name()] = true
			}
			mu.Unlock()
		}
		return nil
	})
}

// Sweep runs a new [Sweep] once, and returns how many objects it has deleted.
func (b *Bucket) Sweep(ctx context.Context, horizon PointName, roots ...PointName) (deleted int, _ error) {
	result, err := NewSweep(horizon).Run(ctx, b, roots)
	return result.Deleted, err
}

// deletionBatch is how many names a sweep collects before it deletes them.
const deletionBatch = 100

// Sweep deletes the objects that no point from a horizon on needs; garbage.go has the rule. It
// deletes nothing unless it has read the tables of the horizon and of all roots. Its memory grows
// with the partitions, and not with their pieces.
type Sweep struct {
	horizon    PointName
	needs      needs
	isRead     map[PointName]bool // its chains were added to walks
	walks      []*chainWalk       // that are not complete
	sweptAfter map[string]string  // by folder, the name up to which no garbage is left
}

// SweepResult is what one run of a sweep has done.
type SweepResult struct {
	Deleted int
	// Held is how many pieces stay only because lists cannot be read. HeldBy is the partition of
	// one such list, and WhyHeld is its error.
	Held    int
	HeldBy  wire.TopicIDPartition
	WhyHeld error
}

// NewSweep returns a sweep that has not begun.
func NewSweep(horizon PointName) *Sweep {
	return &Sweep{horizon: horizon, needs: needs{horizon: horizon.Number}, isRead: map[PointName]bool{}, sweptAfter: map[string]string{}}
}

// Run sweeps, and also keeps what roots name; see [Point.Roots]. After an error, a further call
// goes on with what is left. A lost list is no error, since no further call would do better.
func (s *Sweep) Run(ctx context.Context, b *Bucket, roots []PointName) (result SweepResult, _ error) {
	if err := s.findNeeds(ctx, b, roots); err != nil {
		return result, err
	}
	var listErr, deleteErr error
	s.needs.hidden = nil
	for _, w := range s.walks {
		for _, h := range w.hidden {
			if !mutant.SweepSkipsError.On() {
				s.needs.hidden = append(s.needs.hidden, h.numbers)
			}
			result.HeldBy, result.WhyHeld = w.partition, h.err
			if !IsLost(h.err) {
				listErr = h.err
			}
		}
	}
	for _, folder := range []string{pointsFolder, tablesFolder, metadataFolder, packsFolder, piecesFolder} {
		deleteErr = cmp.Or(deleteErr, s.sweepFolder(ctx, b, folder, &result))
	}
	if deleteErr == nil { // the next run may know more about the pieces that were held
		delete(s.sweptAfter, piecesFolder)
	}
	return result, cmp.Or(deleteErr, listErr)
}

// findNeeds reads what the horizon and the roots name. If it succeeds, each walk that is left has
// just run to its end, and knows what is hidden from it.
func (s *Sweep) findNeeds(ctx context.Context, b *Bucket, roots []PointName) error {
	if err := s.walkChains(ctx, b, s.walks); err != nil {
		return err
	}
	for _, name := range append([]PointName{s.horizon}, roots...) {
		if s.isRead[name] {
			continue
		}
		p, err := b.Point(ctx, name)
		if err != nil {
			return err
		}
		rows, err := b.Table(ctx, p)
		if err != nil {
			return err
		}
		s.needs.named.add(p.Table)
		s.needs.named.add(p.Metadata)
		s.needs.packed = append(s.needs.packed, numberRange{p.PacksFrom, name.Number})
		walks := walksOf(rows)
		s.walks = append(s.walks, walks...)
		s.isRead[name] = true
		if err := s.walkChains(ctx, b, walks); err != nil {
			return err
		}
	}
	return nil
}

func (s *Sweep) walkChains(ctx context.Context, b *Bucket, walks []*chainWalk) error {
	var mu sync.Mutex
	keep := func(p Piece) {
		mu.Lock()
		defer mu.Unlock()
		s.needs.named.add(p.Ref)
	}
	err := eachAtOnce(ctx, walks, func(ctx context.Context, w *chainWalk) error {
		return w.run(ctx, b, keep, func(p Piece) error {
			isForgotten := w.isTiered && p.From <= w.chain.Start && mutant.SweepForgetsTieredPiece.On()
			if !isForgotten {
				keep(p)
			}
			return nil
		})
	})
	s.walks = slices.DeleteFunc(s.walks, (*chainWalk).isComplete)
	return err
}

// sweepFolder deletes the garbage of a folder. It goes on past objects that cannot be deleted,
// such as locked ones, unless that is so for a whole batch.
func (s *Sweep) sweepFolder(ctx context.Context, b *Bucket, folder string, result *SweepResult) (failure error) {
	var garbage []string
	last := s.sweptAfter[folder]
	flush := func() (hasDeleted bool) {
		deleted, err := b.deleteAll(ctx, garbage)
		garbage = nil
		result.Deleted += deleted
		failure = cmp.Or(failure, err)
		if failure == nil {
			s.sweptAfter[folder] = last
		}
		return deleted > 0
	}
listing:
	for name, err := range b.Store.List(ctx, folder, last) {
		if err != nil {
			flush()
			return err
		}
		switch s.needs.fateOf(folder, name) {
		case keepRecent:
			break listing // names sort by their numbers
		case keepHidden:
			result.Held++
		case deletePartial, deleteUnnamed:
			garbage = append(garbage, name)
		}
		last = name
		if len(garbage) == deletionBatch && !flush() {
			break
		}
	}
	flush()
	return failure
}

// deleteAll tries to delete each object, and returns one of the errors.
func (b *Bucket) deleteAll(ctx context.Context, names []string) (deleted int, failure error) {
	var mu sync.Mutex
	err := eachAtOnce(ctx, names, func(ctx context.Context, name string) error {
		err := b.Store.Delete(ctx, name)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			deleted++
		}
		failure = cmp.Or(failure, err)
		return nil
	})
	return deleted, cmp.Or(err, failure)
}
