//go:build linux

package main

import (
	"testing"
	"time"
)

func TestRecoveryIsThatOfTheWorstPartition(t *testing.T) {
	b := sickBench{partitions: 2, before: 4 * time.Second, duration: 20 * time.Second, window: time.Second}
	// Partition 0 always takes 30 ms, and partition 1 takes 2 ms. The maps have its exceptions, in
	// milliseconds by second; 0: nothing is acknowledged.
	for want, exceptions := range map[string]map[int]int{
		"30.0 ms | 52.0 ms | 0 s | 30.0 ms":                         {3: 52},
		"30.0 ms | 53.0 ms | 4 s | 30.0 ms":                         {3: 53},
		"30.0 ms | 900.0 ms | 16 s | 70.0 ms":                       {0: 900, 15: 70},
		"30.0 ms | no acknowledgement | never | no acknowledgement": {19: 0},
	} {
		got := b.assessRecovery(func(partition int, from, _ time.Duration) []time.Duration {
			millis, isException := exceptions[int(from/time.Second)]
			switch {
			case partition == 0:
				millis = 30
			case !isException:
				millis = 2
			case millis == 0:
				return nil
			}
			return []time.Duration{time.Duration(millis) * time.Millisecond}
		})
		if got.String() != want {
			t.Errorf("%v: got %s, want %s", exceptions, got, want)
		}
	}
}
