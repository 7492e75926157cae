package bucket

import (
	"slices"
	"time"
)

// leapSlack is by how many usual intervals the leap that ends a clock's error may exceed that error.
const leapSlack = 10

// withCredibleTimes returns those of some points in ascending order by whose times one can be chosen.
//
// Where the time goes back, a clock was wrong. In doubt it was the later one: a point that is older than wanted
// lacks some records, but a newer one has the very mistake that the restore is to undo.
func withCredibleTimes(names []PointName, now time.Time) (credible []PointName) {
	interval := usualInterval(names)
	for i := 0; i < len(names); i++ {
		n := names[i]
		agreeing := len(credible)
		for agreeing > 0 && credible[agreeing-1].Time > n.Time {
			agreeing--
		}
		switch disputed := credible[agreeing:]; {
		case len(disputed) == 0:
			credible = append(credible, n)
		case disputed[0].At().After(now), agreeing > 0 && fitBetween(disputed, credible[agreeing-1], n, interval):
			// The clock of the disputed points was ahead.
			credible = append(credible[:agreeing], n)
		default:
			i = lastBehind(names, i, interval)
		}
	}
	return credible
}

// usualInterval returns the median of the milliseconds between two points.
func usualInterval(names []PointName) int64 {
	var steps []int64
	for i := 1; i < len(names); i++ {
		if step := names[i].Time - names[i-1].Time; step > 0 {
			steps = append(steps, step)
		}
	}
	if steps == nil {
		return 0
	}
	slices.Sort(steps)
	return steps[(len(steps)-1)/2]
}

// fitBetween reports whether there was the time to take a run of points between two others.
func fitBetween(run []PointName, before, after PointName, interval int64) bool {
	duration := run[len(run)-1].Time - run[0].Time
	return after.Time-before.Time > duration+interval
}

// lastBehind returns the index of the last point whose clock was behind like that of the point first. The time
// leaps forward after it, by as much as it had gone back. Without such a leap, the result is first.
func lastBehind(names []PointName, first int, interval int64) int {
	back := names[first-1].Time - names[first].Time
	for i := first; back > 0 && i+1 < len(names); i++ {
		excess := names[i+1].Time - names[i].Time - back
		if excess > interval && excess <= leapSlack*interval {
			return i
		}
	}
	return first
}
