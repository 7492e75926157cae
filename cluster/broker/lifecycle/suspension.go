package lifecycle

import (
	"sync/atomic"
	"time"
)

// suspensionDetector detects that the whole process has stood still for longer than limit, because
// the process or its machine was suspended. One goroutine calls tick, several times within the
// limit. Any goroutine may call suspendedAfter. All times are of a monotonic clock that goes on
// during a suspension.
type suspensionDetector struct {
	limit     time.Duration
	tickedAt  atomic.Int64 // when tick was last called
	resumedAt atomic.Int64 // when tick was first called after the last suspension; 0: there was none
}

func (s *suspensionDetector) tick(now time.Duration) {
	if now-time.Duration(s.tickedAt.Load()) > s.limit {
		s.resumedAt.Store(int64(now))
	}
	s.tickedAt.Store(int64(now)) // after resumedAt, see suspendedAfter
}

// suspendedAfter reports whether a suspension has ended after the time t. The parameter now is the
// present time. A suspension also counts if it has just ended, and tick was not called since.
func (s *suspensionDetector) suspendedAfter(t, now time.Duration) bool {
	// tickedAt must be read first. In the other order, tick could run between the two reads after a
	// suspension. Then resumedAt would be read before the call of tick, and tickedAt after it, and
	// neither value would show the suspension.
	ticked := time.Duration(s.tickedAt.Load())
	return now-ticked > s.limit || time.Duration(s.resumedAt.Load()) > t
}
