package bucket

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"time"
)

// intactSearchLimit bounds the search for an intact point, for which an error message waits.
const intactSearchLimit = 2 * time.Minute

// AdviseIntact returns a sentence that names the newest exact point before a damaged one which needs
// no lost object. losses are the errors of reading the damaged point.
//
// The records may be terabytes, so older pieces and packs are only looked up in a listing. Changed
// bytes in them count only if they are among the losses.
func (b *Bucket) AdviseIntact(ctx context.Context, damaged PointName, losses ...error) string {
	ctx, cancel := context.WithTimeout(ctx, intactSearchLimit)
	defer cancel()
	s := intactSearch{Bucket: b.Retrying(Briefly), lost: map[string]bool{}, newest: math.MaxInt64}
	name, err := s.run(ctx, damaged, losses)
	switch {
	case err != nil:
		return "An earlier point may be intact: try it with 'kraftgo bucket verify --point NUMBER'"
	case name.Number == 0:
		return "No earlier consistent point is intact"
	}
	return fmt.Sprintf("The newest intact one is %s: choose it with --point %d", name.describe(), name.Number)
}

// intactSearch is the state of one call of [Bucket.AdviseIntact].
type intactSearch struct {
	*Bucket
	lost   map[string]bool
	listed map[string]bool
	newest int64 // the highest number that an intact point can have
}

func (s *intactSearch) run(ctx context.Context, damaged PointName, losses []error) (PointName, error) {
	for _, loss := range losses {
		if err := s.noteLoss(loss); err != nil {
			return PointName{}, err
		}
	}
	names, _, err := s.KeptPoints(ctx)
	if err != nil {
		return PointName{}, err
	}
	if s.listed, err = s.Listed(ctx, ""); err != nil {
		return PointName{}, err
	}
	for _, name := range slices.Backward(names) {
		if !name.IsExact || name.Number >= damaged.Number || name.Number > s.newest {
			continue
		}
		loss := s.check(ctx, name)
		if loss == nil {
			return name, nil
		}
		if err := s.noteLoss(loss); err != nil {
			return PointName{}, err
		}
	}
	return PointName{}, nil
}

// noteLoss returns an error that names no lost object unchanged.
func (s *intactSearch) noteLoss(err error) error {
	lost, ok := errors.AsType[*objectError](err)
	if !ok {
		return err
	}
	s.lost[lost.name] = true
	// A point needs no old object that its parent does not. So all points since this one was written are damaged.
	s.newest = min(s.newest, numberOf(lost.name))
	return nil
}

// numberOf returns the number of the point for which an object was written.
func numberOf(name string) (number int64) {
	_, _ = fmt.Sscanf(path.Base(name), "%d-", &number) // only the descriptor has none
	return number
}

// check returns the error for a lost object that a point needs.
func (s *intactSearch) check(ctx context.Context, name PointName) error {
	p, err := s.Point(ctx, name)
	if err != nil {
		return err
	}
	if _, err := s.Metadata(ctx, p); err != nil {
		return err
	}
	named, err := s.Named(ctx, p)
	if err != nil {
		return err
	}
	return eachUpTo(ctx, transfers, slices.Sorted(maps.Keys(named)), func(ctx context.Context, object string) error {
		// The damage that has hit the newest objects is most likely in those just before them.
		isRecent := numberOf(object) >= name.Number-1
		if s.listed[object] && !s.lost[object] && !isRecent {
			return nil
		}
		_, err := transfer(ctx, s.Bucket, func() ([]byte, error) {
			sealed, err := s.getSealed(ctx, object, maxObjectBytes, nil)
			if err != nil {
				return nil, err
			}
			return s.open(object, sealed, len(sealed))
		})
		return err
	})
}
