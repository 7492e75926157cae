// Package burst limits the rate of an action, and allows a few actions at once after a pause.
//
// It is for small tasks that a goroutine may do itself or leave to another goroutine. If there are
// few such tasks, it is cheaper if the goroutine does them itself: no other goroutine has to be
// woken, perhaps on another thread. If there are many, they would keep the goroutine from its main
// task. Then the [Limiter] refuses, and the caller leaves the task to the other goroutine.
package burst

import (
	"sync/atomic"
	"time"
)

const (
	interval = 100 * time.Microsecond // mean time between two actions
	// After a pause, each interval that passed without an action allows one more action at once. At
	// most maxUnused such intervals count, so Allow looks back no further than maxLookback.
	maxUnused   = 8
	maxLookback = maxUnused * interval
)

// Limiter allows 10,000 actions a second, and up to nine actions at once after a pause.
//
// The zero value is ready for use. Any goroutine may call it.
type Limiter struct {
	// next is the time from which on the next action is allowed, in nanoseconds on the caller's
	// clock. Each action moves it on by one interval. If it is some intervals in the past, several
	// actions are allowed at once.
	next atomic.Int64
}

// Allow reports whether an action may be done now. If it returns true, it counts the action as
// done. The parameter now is the time on a monotonic clock, which must be the same clock in all
// calls.
func (l *Limiter) Allow(now time.Duration) bool {
	for {
		next := l.next.Load()
		start := max(next, int64(now-maxLookback))
		if start > int64(now) {
			return false
		}
		if l.next.CompareAndSwap(next, start+int64(interval)) {
			return true
		}
	}
}
