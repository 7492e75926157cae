package background

import "time"

const (
	// RetryPause is the pause after a failed attempt that costs little. Only a success makes the
	// cluster well again, so a duty with a long period must not wait for its next turn.
	RetryPause = 5 * time.Second
	maxPause   = 10 * time.Minute
)

// Backoff times the retries of work that costs much. The zero value is due.
type Backoff struct{ firstAt, retryAt time.Time }

// Fail notes a failed attempt. The pause is half the time for which the work has been failing.
func (b *Backoff) Fail(now time.Time) {
	if b.firstAt.IsZero() {
		b.firstAt = now
	}
	b.retryAt = now.Add(min(max(now.Sub(b.firstAt)/2, RetryPause), maxPause))
}

// IsDue reports whether the pause is over.
func (b Backoff) IsDue(now time.Time) bool { return !now.Before(b.retryAt) }
