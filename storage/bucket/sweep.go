package bucket

import (
	"context"
	"maps"
	"sync"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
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
			if r.IsTiered && len(pieces) > 1 && mutant.SweepForgetsTieredPiece.On() {
				pieces = pieces[1:]
			}
			if err != nil && !mutant.SweepSkipsError.On() {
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

// Sweep deletes the objects that no point from a horizon on needs, and returns their number. These
// are the objects with a lower number than the horizon that the horizon itself does not name: a later
// point names an old object only if its parent does. So garbage stays garbage, and a late sweep does no harm.
//
// The exceptions are the roots of the newest point, whose objects stay too. See [Point.Roots].
//
// Sweep deletes nothing unless it has read all that the horizon names. It leaves unknown names alone.
func (b *Bucket) Sweep(ctx context.Context, horizon PointName, roots ...PointName) (deleted int, err error) {
	named := map[string]bool{}
	for _, name := range append([]PointName{horizon}, roots...) {
		p, err := b.Point(ctx, name)
		if err != nil {
			return 0, err
		}
		its, err := b.Named(ctx, p)
		if err != nil {
			return 0, err
		}
		maps.Copy(named, its)
	}
	for _, folder := range []string{pointsFolder, tablesFolder, metadataFolder, packsFolder, piecesFolder} {
		var garbage []string
		for name, err := range b.Store.List(ctx, folder, "") {
			if err != nil {
				return deleted, err
			}
			number, ok := numberOf(folder, store.WholeName(name))
			if ok && number >= horizon.Number {
				break // names sort by their numbers
			}
			if ok && !named[name] {
				garbage = append(garbage, name)
			}
		}
		if err := eachAtOnce(ctx, garbage, b.Store.Delete); err != nil {
			return deleted, err
		}
		deleted += len(garbage)
	}
	return deleted, nil
}

// numberOf returns the number of the point for which an object was written; false: it is not one of ours.
func numberOf(folder, name string) (int64, bool) {
	if folder == pointsFolder {
		n, ok := parsePointName(name)
		return n.Number, ok
	}
	r, ok := parseRef(folder, name)
	return r.Number, ok
}
