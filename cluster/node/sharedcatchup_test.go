package node

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A caller never relies on a call that began before it, and a flood of callers causes few calls.
func TestCatchUpsAreSharedAndPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var lastBegun time.Time // of the calls that have ended
		calls := 0
		s := newSharedCatchUp(func(context.Context) error {
			begun := time.Now()
			<-time.After(time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			lastBegun = begun
			calls++
			return nil
		})
		var callers sync.WaitGroup
		for range 10_000 {
			<-time.After(300 * time.Microsecond)
			callers.Go(func() {
				arrived := time.Now()
				err := s.wait(t.Context())
				mu.Lock()
				defer mu.Unlock()
				if err != nil || lastBegun.Before(arrived) {
					t.Errorf("wait returned %v after a call that began %v before it", err, arrived.Sub(lastBegun))
				}
			})
		}
		callers.Wait()
		if limit := catchUpBurst + int(3*time.Second/catchUpInterval) + 3; calls > limit {
			t.Errorf("%d calls in 3 s, want at most %d", calls, limit)
		}
	})
}
