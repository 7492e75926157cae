package bucket

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
)

// chainWalk visits all pieces of a chain, with only one list of each level in memory.
type chainWalk struct {
	partition wire.TopicIDPartition
	chain     Chain
	isTiered  bool

	// All pieces below the offset next were visited. The last of them has the number lastNumber.
	next       wire.Offset
	lastNumber int64
	// hidden has what the last run could not find.
	hidden []hiddenRun
}

// numberRange has the numbers of objects from first to last.
type numberRange struct{ first, last int64 }

// hiddenRun stands for pieces whose names are unknown, since their list cannot be read.
type hiddenRun struct {
	to wire.Offset
	// numbers has those of all these pieces, since numbers never fall along a chain.
	numbers numberRange
	err     error
}

// walksOf returns a walk for each chain that has pieces.
func walksOf(rows []Row) (walks []*chainWalk) {
	for _, r := range rows {
		for _, c := range []Chain{r.Chain, r.Next} {
			if c.HasPieces() {
				walks = append(walks, &chainWalk{partition: r.Partition, chain: c, isTiered: r.IsTiered, next: c.Start})
			}
		}
	}
	return walks
}

func (w *chainWalk) isComplete() bool { return w.next >= w.chain.End.Offset }

// run passes the remaining pieces to visit, and those whose lists it needs to onList. It goes on
// past a list that cannot be read, and the next run begins there. It ends with an error of visit,
// or if the whole bucket fails.
func (w *chainWalk) run(ctx context.Context, b *Bucket, onList func(Piece), visit func(Piece) error) (failure error) {
	w.hidden = nil
	next, lastNumber := w.next, w.lastNumber
	hide := func(to wire.Offset, upToNumber int64, err error) {
		// A leader may be one point ahead of its successor.
		w.hidden = append(w.hidden, hiddenRun{to, numberRange{lastNumber - 1, upToNumber + 1}, err})
		next = to
	}
	hideGap := func(to wire.Offset, after Ref) {
		if to > next {
			hide(to, after.Number, fmt.Errorf("%s: %w: the pieces of its log have a gap before offset %d", after.name(piecesFolder), ErrDamaged, to))
		}
	}
	var s Search
	s.Index = func(run Piece) (*Index, error) {
		onList(run)
		x, err := b.ReadIndex(ctx, run)
		if err == nil {
			return x, nil
		}
		if _, err := b.Descriptor(ctx); err != nil {
			return nil, err
		}
		hide(run.To, run.Ref.Number, err)
		return &Index{}, nil
	}
	s.Visit = func(p Piece) bool {
		hideGap(p.From, p.Ref)
		failure = visit(p)
		next, lastNumber = p.To, p.Ref.Number
		if failure == nil && w.hidden == nil {
			w.next, w.lastNumber = next, lastNumber
		}
		return failure == nil
	}
	if err := s.Run(&w.chain, w.next); err != nil {
		return err
	}
	if failure == nil {
		hideGap(w.chain.End.Offset, w.chain.Head)
	}
	return failure
}
