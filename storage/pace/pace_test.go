package pace

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestGoroutinesShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		l.SetRate(1000)
		begun := time.Now()
		var workers sync.WaitGroup
		for range 4 {
			workers.Go(func() {
				for range 50 {
					l.Wait(500, 0, nil)
				}
			})
		}
		workers.Wait()
		if got := time.Since(begun); got < 99*time.Second || got > 101*time.Second {
			t.Errorf("100,000 bytes at 1,000 a second took %s of simulated time", got)
		}
	})
}

func TestAChangeOfTheRateReachesThoseWhoWait(t *testing.T) {
	for _, rate := range []float64{0, 1e9} {
		synctest.Test(t, func(t *testing.T) {
			var l Limiter
			l.SetRate(1)
			time.AfterFunc(time.Minute, func() { l.SetRate(rate) })
			begun := time.Now()
			l.Wait(1<<20, 61*time.Second, nil)
			if got := time.Since(begun); got != 61*time.Second {
				t.Errorf("the rate became %v after a minute: waited %s of simulated time, want just the pause of 61 s", rate, got)
			}
		})
	}
}
