package metrics

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A quantile is off by a sixteenth of its value at most. One of a few microseconds may be off by
// more than that, but by 512 ns at most. This is half the width of the first buckets.
func TestQuantilesAreNearTheTrueOnes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, longest := range []time.Duration{5 * time.Microsecond, time.Millisecond, 2 * time.Second, time.Hour} {
		var d durations
		var all []time.Duration
		for range 10_000 {
			took := time.Duration(math.Exp(random.Float64() * math.Log(float64(longest))))
			d.add(took)
			all = append(all, took)
		}
		slices.Sort(all)
		var counts durationCounts
		d.addTo(&counts)
		for _, q := range requestQuantiles {
			want := float64(all[int(math.Ceil(q*float64(len(all))))-1]) / 1e6
			if got := counts.quantile(q); math.Abs(got-want) > max(want/16, 512e-6) {
				t.Errorf("longest %s: quantile %v is %v ms, want %v", longest, q, got, want)
			}
		}
	}
}

// Durations beyond the range of the buckets are counted in the outermost ones.
func TestDurationsOutOfRange(t *testing.T) {
	for took, want := range map[time.Duration]int{-time.Second: 0, 0: 0, math.MaxInt64: durationBuckets - 1} {
		if got := durationBucket(took); got != want {
			t.Errorf("%d ns is in bucket %d, want %d", took, got, want)
		}
	}
	if q := new(durationCounts).quantile(.99); !math.IsNaN(q) {
		t.Errorf("without durations the quantile is %v, want NaN", q)
	}
}

// The quantiles cover the last minutes, and not all the time since the start.
func TestOldDurationsLeaveTheWindow(t *testing.T) {
	start := time.Now()
	w := &timeWindow{newerAt: start}
	var d durations
	median := func(after time.Duration) float64 {
		var counts durationCounts
		d.addTo(&counts)
		recent := w.recent(&counts, start.Add(after))
		return recent.quantile(.5)
	}
	for range 100 {
		d.add(time.Second)
	}
	if got := median(time.Second); got < 900 {
		t.Errorf("after a second the median is %v ms, want about 1000", got)
	}
	median(windowPart) // only moves the window, as a scrape at this time does
	d.add(time.Millisecond)
	if got := median(2*windowPart - 1); got < 900 {
		t.Errorf("within the window the median is %v ms, want about 1000", got)
	}
	if got := median(2 * windowPart); got > 2 {
		t.Errorf("after the window the median is %v ms, want about 1", got)
	}
}
