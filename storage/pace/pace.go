// Package pace spreads the bytes of background work over time: of the cleaner, and of moves between
// log directories. It uses the token bucket that also throttles replication.
package pace

import (
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/pace/tokenbucket"
)

// Limiter limits the bytes a second of any number of goroutines together. The zero value limits
// nothing.
type Limiter struct {
	mu      sync.Mutex // a leaf lock
	quota   tokenbucket.Quota
	since   time.Time     // the clock of quota counts from here
	changed chan struct{} // closed when the rate changes; nil: there is no limit
}

// maxRate is the rate from which on there is no limit.
const maxRate = 1 << 60

// SetRate changes the rate, also for goroutines that wait; 0: there is no limit.
func (l *Limiter) SetRate(bytesPerSecond float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.quota, l.since = tokenbucket.NewQuota(), time.Now()
	} else {
		close(l.changed)
	}
	if l.changed = nil; bytesPerSecond > 0 && bytesPerSecond < maxRate {
		l.changed = make(chan struct{})
		l.quota.SetRate(time.Since(l.since), max(int64(bytesPerSecond), 1))
	}
}

// Delay counts bytes. It returns how long their caller must wait at the present rate, and a channel
// that is closed when the rate changes.
func (l *Limiter) Delay(bytes int) (time.Duration, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		return 0, nil
	}
	now := time.Since(l.since)
	l.quota.Spend(now, int64(bytes))
	return l.quota.WaitTime(now), l.changed
}

// Wait counts bytes, and waits until the rate allows more, but at least for the given pause. It
// returns at once when stop is closed.
func (l *Limiter) Wait(bytes int, pause time.Duration, stop <-chan struct{}) {
	pauseEnd := time.Now().Add(pause)
	for delay, changed := l.Delay(bytes); max(delay, time.Until(pauseEnd)) > 0; delay, changed = l.Delay(0) {
		select {
		case <-time.After(max(delay, time.Until(pauseEnd))):
			return
		case <-stop:
			return
		case <-changed:
		}
	}
}
