package bucket

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Point is a state of the cluster. It is exact if the cluster really had that state, at one instant.
// Otherwise it is loose: each partition has a beginning of its log, but some are older than others.
type Point struct {
	Name   PointName `json:"name"`
	Parent PointName `json:"parent"`
	// LastExact is the newest exact point up to this one. Horizon is the oldest point that is kept.
	LastExact PointName `json:"lastExact"`
	Horizon   PointName `json:"horizon"`
	// Marks are the marked points up to this one, the oldest first. The horizon passes none of them.
	Marks []MarkedPoint `json:"marks,omitempty"`
	// Roots are the points up to this one that name old objects which their parent does not, as far as a sweep may still need them.
	Roots []PointName `json:"roots,omitempty"`

	Table        Ref    `json:"table"`
	Metadata     Ref    `json:"metadata"`
	MetadataHash string `json:"metadataHash"`
	// Packs are those that were written for this point. The rows also need those of the earlier points
	// from the number PacksFrom on.
	Packs     []Ref `json:"packs,omitempty"`
	PacksFrom int64 `json:"packsFrom"`

	Partitions int `json:"partitions"`
	// Tiered is how many partitions are tiered and have pieces. These may need all of Keys, which are ids.
	Tiered int      `json:"tiered,omitempty"`
	Keys   []string `json:"keys,omitempty"`
	// WhyLoose has the reasons why the point is not exact, with the first of the partitions.
	WhyLoose []string `json:"whyLoose,omitempty"`
}

// MarkedPoint is a point to which an operator has given a name. The name does not begin with a digit.
type MarkedPoint struct {
	Mark  string    `json:"mark"`
	Point PointName `json:"point"`
}

// PutPoint writes a point. The cluster must have committed it, and all that it names must be written.
func (b *Bucket) PutPoint(ctx context.Context, p *Point) error {
	plain, err := json.Marshal(p)
	if err != nil {
		return err
	}
	sealed, err := b.Keys[0].seal(p.Name.String(), plain)
	if err != nil {
		return err
	}
	return b.putSealed(ctx, p.Name.String(), sealed)
}

// Point reads a point.
func (b *Bucket) Point(ctx context.Context, name PointName) (*Point, error) {
	return transfer(ctx, b, func() (*Point, error) { return b.readPoint(ctx, name) })
}

func (b *Bucket) readPoint(ctx context.Context, name PointName) (*Point, error) {
	sealed, err := b.getSealed(ctx, name.String(), defaultTargetBytes, nil)
	if err != nil {
		return nil, err
	}
	plain, err := b.open(name.String(), sealed, len(sealed))
	if err != nil {
		return nil, err
	}
	p := &Point{}
	if json.Unmarshal(plain, p) != nil || p.Name != name {
		return nil, fmt.Errorf("%s: %w", name, ErrDamaged)
	}
	return p, nil
}

// ListPoints returns the names of at most limit points from a number on, in ascending order. 0 is no limit.
func (b *Bucket) ListPoints(ctx context.Context, from int64, limit int) ([]PointName, error) {
	names, err := b.listPoints(ctx, from, limit)
	if err != nil || len(names) > 0 {
		return names, err
	}
	// The store may be away, or may have been during the listing.
	if err := b.checkPresent(ctx); err != nil {
		return nil, err
	}
	return b.listPoints(ctx, from, limit)
}

func (b *Bucket) listPoints(ctx context.Context, from int64, limit int) (names []PointName, _ error) {
	for name, err := range b.Store.List(ctx, pointsFolder, fmt.Sprintf("%s%012d", pointsFolder, from)) {
		if err != nil {
			return nil, err
		}
		if n, ok := parsePointName(name); ok {
			if names = append(names, n); len(names) == limit {
				break
			}
		}
	}
	return names, nil
}

// KeptPoints returns the names of the points that can be restored, the oldest first, and their marks. There is at least one point.
func (b *Bucket) KeptPoints(ctx context.Context) ([]PointName, []MarkedPoint, error) {
	names, err := b.allPoints(ctx)
	if err != nil {
		return nil, nil, err
	}
	newest, err := b.newestSound(ctx, names)
	if err != nil {
		return nil, nil, err
	}
	return newest.kept(names), newest.Marks, nil
}

// kept removes the names of the points before the horizon.
func (p *Point) kept(names []PointName) []PointName {
	return slices.DeleteFunc(names, func(n PointName) bool { return n.Number < p.Horizon.Number })
}

// allPoints returns the names of all points, of which there is at least one.
func (b *Bucket) allPoints(ctx context.Context) ([]PointName, error) {
	if _, err := b.Descriptor(ctx); err != nil {
		return nil, err
	}
	names, err := transfer(ctx, b, func() ([]PointName, error) { return b.ListPoints(ctx, 0, 0) })
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("the backup at %s has no point yet: 'kraftgo bucket status' asks its cluster why", b.Address)
	}
	return names, err
}

// newestSound returns the last of some points that is not lost, or an empty point. Lost ones must not hide the
// others, however many they are. Reading them later shows the damage.
func (b *Bucket) newestSound(ctx context.Context, names []PointName) (*Point, error) {
	for _, name := range slices.Backward(names) {
		if p, err := b.Point(ctx, name); !IsLost(err) {
			return p, err
		}
	}
	return &Point{}, nil
}

// ParentAfter returns the last of some points, to which a new one is to follow. If that is lost, the
// newest readable one stands in for it under its name, since a number must not be used twice.
func (b *Bucket) ParentAfter(ctx context.Context, names []PointName) (*Point, error) {
	last := names[len(names)-1]
	p, err := b.newestSound(ctx, names)
	if err != nil || p.Name.Number == 0 {
		return b.Point(ctx, last)
	}
	p.Name = last
	return p, nil
}

// maxHorizonSteps is how many points the horizon passes for each new point. So a wrong clock needs
// half the window to empty the bucket.
const maxHorizonSteps = 2

// NextHorizon returns the horizon for a new point. The parameter later has the names of the points
// after the parent's horizon, or the first of them. The horizon is the newest point that is older than
// the window, and never passes the newest exact one or a marked one. A point that lies a window in the
// future counts as old too: it has its time from a wrong clock, and would keep all later ones for ever.
func NextHorizon(parent *Point, later []PointName, now time.Time, window time.Duration) PointName {
	horizon := parent.Horizon
	for _, n := range later[:min(len(later), maxHorizonSteps)] {
		if n.Number != horizon.Number+1 || now.Sub(n.At()).Abs() < window || n.Number > parent.Name.Number ||
			parent.LastExact.Number != 0 && n.Number > parent.LastExact.Number || len(parent.Marks) > 0 && n.Number > parent.Marks[0].Point.Number {
			break
		}
		horizon = n
	}
	return horizon
}
