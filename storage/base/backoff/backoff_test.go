package backoff

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsTimeOrItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if isLive := Sleep(ctx, time.Second); !isLive || time.Since(start) != time.Second {
			t.Errorf("got %t after %s, want true after 1s", isLive, time.Since(start))
		}
		if isLive := Sleep(ctx, time.Hour); isLive || time.Since(start) != time.Minute {
			t.Errorf("got %t after %s, want false after 1m", isLive, time.Since(start))
		}
		if Sleep(ctx, 0) {
			t.Error("got true without a delay, want false since the context has ended")
		}
	})
}

func TestDelaysDoubleUpToTheLimit(t *testing.T) {
	for last, want := range map[time.Duration]time.Duration{0: 10, 10: 20, 20: 40, 40: 50, 1000: 50} {
		if got := Double(last, 10, 50); got != want {
			t.Errorf("after %s: got %s, want %s", last, got, want)
		}
	}
	if got := Double(0, 10, 1); got != 1 {
		t.Errorf("got %s, want the limit of 1ns, although the first delay is longer", got)
	}
}

func TestJitterOnlyShortensAndRepeatsInSimulatedTime(t *testing.T) {
	var runs [2][]time.Duration
	for i := range runs {
		synctest.Test(t, func(t *testing.T) {
			for range 1000 {
				runs[i] = append(runs[i], Next(time.Second, time.Millisecond, time.Second))
				Sleep(t.Context(), time.Nanosecond)
			}
		})
	}
	if !slices.Equal(runs[0], runs[1]) {
		t.Error("two simulated runs got different delays, want the same")
	}
	shortest, longest := slices.Min(runs[0]), slices.Max(runs[0])
	if shortest < 800*time.Millisecond || longest > time.Second || longest-shortest < 190*time.Millisecond {
		t.Errorf("got delays from %s to %s, want them spread from 800ms to 1s", shortest, longest)
	}
}
