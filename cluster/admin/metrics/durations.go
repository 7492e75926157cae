package metrics

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// durationBuckets is the number of buckets in the type durations. The last bucket has all durations
// above 137 minutes.
const durationBuckets = 248

// durations counts durations in buckets, for quantiles. The unit is 1024 ns, and each of the first
// eight buckets is one unit wide. After these, there are eight buckets from each power of two to
// the next: those from 8 to 16 units are one unit wide, those from 16 to 32 units are two units
// wide, and so on. So a quantile is off by a sixteenth of its value at most. To add a duration
// takes no lock.
type durations [durationBuckets]atomic.Uint32

// durationCounts is a copy of the buckets of a [durations]. The counts may overflow. The difference
// of two copies is right nevertheless, if each bucket got fewer than 2^32 durations between the
// copies.
type durationCounts [durationBuckets]uint32

func (d *durations) add(t time.Duration) { d[durationBucket(t)].Add(1) }

// durationBucket returns the index of the bucket for a duration.
func durationBucket(t time.Duration) int {
	units := uint64(max(t, 0)) >> 10
	if units < 8 {
		return int(units)
	}
	shift := bits.Len64(units) - 4 // units>>shift is 8 to 15
	return min(8*shift+int(units>>shift), durationBuckets-1)
}

// bucketMiddle returns the duration in the middle of bucket i, in milliseconds.
func bucketMiddle(i int) float64 {
	units := float64(i) + .5
	if i >= 8 {
		units = math.Ldexp(float64(8+i%8)+.5, i/8-1)
	}
	return units * 1024 / 1e6
}

// addTo adds the counts of the buckets to c.
func (d *durations) addTo(c *durationCounts) {
	for i := range d {
		c[i] += d[i].Load()
	}
}

// since returns the counts that were added after an earlier copy was made. The parameter before is
// that copy.
func (c *durationCounts) since(before *durationCounts) (out durationCounts) {
	for i := range c {
		out[i] = c[i] - before[i]
	}
	return out
}

// quantile returns the quantile q of the durations, in milliseconds. For example, if q is 0.99,
// then 99% of the durations are as long as the result or shorter. If there are no durations, the
// result is NaN.
func (c *durationCounts) quantile(q float64) float64 {
	total := uint64(0)
	for _, n := range c {
		total += uint64(n)
	}
	rank, seen := uint64(math.Ceil(q*float64(total))), uint64(0)
	for i, n := range c {
		if seen += uint64(n); n > 0 && seen >= rank {
			return bucketMiddle(i)
		}
	}
	return math.NaN()
}
