package bucket

import (
	"slices"
	"testing"
	"time"
)

func TestTheHorizonCatchesUpOnlyAsFarAsLaterPointsProve(t *testing.T) {
	const year = 365 * 86400
	steady := func(n int64) int64 { return n }
	for what, c := range map[string]struct {
		secondOf          func(number int64) int64
		interval          time.Duration
		mark, exact, twin int64
		from, want        int64
	}{
		"a point each second":        {secondOf: steady, want: 90},
		"a mark":                     {secondOf: steady, mark: 40, from: 80, want: 40},
		"the last consistent point":  {secondOf: steady, exact: 50, want: 50},
		"two points with one number": {secondOf: steady, twin: 90, want: 89},
		"too few names":              {secondOf: steady, from: 95, want: 1},
		"a longer interval":          {secondOf: func(n int64) int64 { return max(n, 99+5*(n-99)) }, interval: 5 * time.Second, want: 94},
		"a clock that has jumped":    {secondOf: func(n int64) int64 { return n + year*(n/98) }, want: 91},
		"a clock that went back":     {secondOf: func(n int64) int64 { return n - 5*(n/98) }, want: 85},
		"a clock that keeps jumping": {secondOf: func(n int64) int64 { return n * year }, want: 95},
	} {
		name := func(n int64) PointName { return PointName{Number: n, Time: 1000 * c.secondOf(n)} }
		parent := &Point{Name: name(100), Horizon: name(1), LastExact: name(100)}
		if c.exact != 0 {
			parent.LastExact = name(c.exact)
		}
		if c.mark != 0 {
			parent.Marks = []MarkedPoint{{"kept", name(c.mark)}}
		}
		var recent []PointName
		for n := max(c.from, 2); n <= 100; n++ {
			recent = append(recent, name(n))
		}
		if i := slices.Index(recent, name(c.twin)); i >= 0 {
			recent = slices.Insert(recent, i, name(c.twin))
		}
		got, isProven := ProvenHorizon(parent, recent, parent.Name.At(), 10*time.Second, max(c.interval, time.Second))
		if got != name(c.want) || isProven != (c.want > 1) {
			t.Errorf("%s: the horizon is %d (proven: %t), want %d", what, got.Number, isProven, c.want)
		}
	}
}
