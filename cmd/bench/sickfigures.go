//go:build linux

package main

import (
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	// usualMargin is how far a partition's p90 may be above the one before the fault, and count as usual.
	usualMargin = 50 * time.Millisecond
	// recoveryGoal is the time after which the latency should be usual again.
	recoveryGoal = 15 * time.Second
	// unacknowledged is the p90 of a time from which no record was acknowledged.
	unacknowledged = time.Duration(math.MaxInt64)
)

// recovery has the figures of a case. A window begins at each second of the fault.
type recovery struct {
	before    time.Duration   // p90 of the worst partition
	windows   []time.Duration // the same for each window
	usualFrom int             // the first window from which all partitions stay usual; len(windows): none
}

// assessRecovery computes the figures. latencies returns those of the records that were sent to a
// partition in a span of time, which counts from the beginning of the fault.
func (b *sickBench) assessRecovery(latencies func(partition int, from, to time.Duration) []time.Duration) recovery {
	r := recovery{windows: make([]time.Duration, (b.duration-b.window)/time.Second+1)}
	for partition := range b.partitions {
		// The records of the last moment before the fault may be caught by it.
		before := p90(latencies(partition, -b.before, -usualMargin))
		r.before = max(r.before, before)
		for i := range r.windows {
			from := time.Duration(i) * time.Second
			during := p90(latencies(partition, from, from+b.window))
			r.windows[i] = max(r.windows[i], during)
			if during == unacknowledged || during-before > usualMargin {
				r.usualFrom = max(r.usualFrom, i+1)
			}
		}
	}
	return r
}

func p90(latencies []time.Duration) time.Duration {
	if len(latencies) == 0 {
		return unacknowledged
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*9/10]
}

// String returns four cells of a table: the p90 before, the worst one, the time until it is usual,
// and the worst one after recoveryGoal.
func (r recovery) String() string {
	usual := "never"
	if r.usualFrom < len(r.windows) {
		usual = fmt.Sprintf("%d s", r.usualFrom)
	}
	late := "-"
	if first := int(recoveryGoal / time.Second); first < len(r.windows) {
		late = formatP90(slices.Max(r.windows[first:]))
	}
	return fmt.Sprintf("%s | %s | %s | %s", formatP90(r.before), formatP90(slices.Max(r.windows)), usual, late)
}

func formatP90(d time.Duration) string {
	if d == unacknowledged {
		return "no acknowledgement"
	}
	return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
}
