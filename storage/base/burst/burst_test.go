package burst

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// countAllowed calls Allow n times for the time now, and returns how many actions are allowed.
func countAllowed(l *Limiter, now time.Duration, n int) (allowed int) {
	for range n {
		if l.Allow(now) {
			allowed++
		}
	}
	return allowed
}

// After a long pause, maxUnused+1 actions are allowed at once, however long the pause was. One
// interval later, one more action is allowed.
func TestAFewAreAllowedAtOnceAfterAPause(t *testing.T) {
	var l Limiter
	for _, now := range []time.Duration{time.Second, time.Second + 2*maxLookback, time.Hour} {
		if got := countAllowed(&l, now, 100); got != maxUnused+1 {
			t.Errorf("at %s, after a pause: %d of 100 actions allowed, want %d", now, got, maxUnused+1)
		}
		if got := countAllowed(&l, now+interval, 100); got != 1 {
			t.Errorf("an interval after %s: %d of 100 actions allowed, want 1", now, got)
		}
	}
}

// In the long run one action is allowed for each interval, however often Allow is called.
func TestTheRateIsLimited(t *testing.T) {
	var l Limiter
	allowed := 0
	for i := range 10_000 {
		allowed += countAllowed(&l, time.Duration(i)*time.Microsecond, 1)
	}
	if least, most := 100, 100+maxUnused+1; allowed < least || allowed > most {
		t.Errorf("%d of 10,000 actions in 10 ms allowed, want %d to %d", allowed, least, most)
	}
}

// Several goroutines together are allowed no more actions than one goroutine would be.
func TestGoroutinesShareTheLimit(t *testing.T) {
	var l Limiter
	var allowed atomic.Int64
	var running sync.WaitGroup
	for range 8 {
		running.Go(func() { allowed.Add(int64(countAllowed(&l, time.Second, 1000))) })
	}
	running.Wait()
	if got := allowed.Load(); got != maxUnused+1 {
		t.Errorf("%d of 8000 actions at the same time allowed, want %d", got, maxUnused+1)
	}
}
