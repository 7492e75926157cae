package bucket

import (
	"slices"
	"time"
)

// ProvenHorizon returns the newest point that has left the window even if a clock has jumped, or
// the parent's horizon. It lets the horizon catch up after a mark or a longer window has held it
// back. recent has the names of the newest points in ascending order, and interval is the usual
// time between two. isProven is false if recent does not reach back far enough.
//
// The proof is the points after it: the times between them add up to the window. Each counts for at
// most maxHorizonSteps intervals, so a wrong clock gains no more than it does in [NextHorizon].
func ProvenHorizon(parent *Point, recent []PointName, now time.Time, window, interval time.Duration) (horizon PointName, isProven bool) {
	var age time.Duration
	later := parent.Name
	for i, n := range slices.Backward(recent) {
		if n.Number >= later.Number {
			continue
		}
		age += max(0, min(later.At().Sub(n.At()), maxHorizonSteps*interval))
		later = n
		// Of two points with one number, one is of another history.
		isTwin := i > 0 && recent[i-1].Number == n.Number
		if age >= window && now.Sub(n.At()) >= window && !isTwin {
			return parent.horizonUpTo(n), true
		}
	}
	return parent.Horizon, false
}

// horizonUpTo returns the horizon that is nearest to a point, without passing the newest exact point
// or a marked one.
func (p *Point) horizonUpTo(n PointName) PointName {
	if p.LastExact.Number != 0 && p.LastExact.Number < n.Number {
		n = p.LastExact
	}
	for _, m := range p.Marks {
		if m.Point.Number < n.Number {
			n = m.Point
		}
	}
	if n.Number <= p.Horizon.Number {
		return p.Horizon
	}
	return n
}
