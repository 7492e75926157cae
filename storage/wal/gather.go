package wal

import (
	"runtime"
	"time"
)

// A write costs about as much CPU time as several small requests, however few entries it has. When
// many clients write, the goroutines of others are usually ready to run at the moment when a write
// could begin. So the writer lets these run first, and their entries join the group. It never sleeps,
// so it does not wait for a request that has not arrived.
const (
	// minCrowdEntries is the number of entries from which a group shows that many clients write.
	// After a smaller group, the next one is written at once, unless a write in flight shows the same.
	minCrowdEntries = 3
	// maxGatherBytes is the size from which a write takes longer than what gathering would save.
	maxGatherBytes = 256 << 10
	// maxGatherTime is the time after which the writer does not yield again.
	maxGatherTime = 500 * time.Microsecond
)

// gatherLocked yields the processor for as long as other goroutines add entries to the staged group
// meanwhile. The caller has set mu.isBeginning. gatherLocked releases mu while it yields.
func (l *Log) gatherLocked() {
	if l.mu.lastEntries < minCrowdEntries && l.inFlightLocked() == 0 {
		return
	}
	g, begun := l.mu.staging, time.Now()
	for before := 0; g.entries > before && g.used < maxGatherBytes && !l.mu.closed && time.Since(begun) < maxGatherTime; {
		before = g.entries
		l.mu.Unlock()
		runtime.Gosched()
		l.mu.Lock()
	}
}
