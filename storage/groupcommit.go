package storage

import "time"

// A producer sends its next requests when a sync has answered the last ones. If the next sync began
// at once, it would miss most of them, and each request would wait for two syncs. So a sync on a slow
// disk first waits a moment for as many appends as were waiting when the last one ended. A producer
// with one request in flight never waits for that.
const (
	// minSlowSync is the time of a sync from which the wait pays. Timers are a millisecond coarse.
	minSlowSync = 2 * time.Millisecond
	// A disk is slow if so many syncs in a row were. A fast disk has slow syncs too, while it transfers
	// the bytes of other logs. There the wait would make the producer and the disk take turns.
	minSlowSyncs = 8
	// The wait lasts at most half as long as the last sync, and at most maxCommitDelay.
	maxCommitDelay = 8 * time.Millisecond
	// From fullCommitBytes on, a sync mostly transfers bytes, and a wait would leave the disk idle.
	fullCommitBytes = 512 << 10
)

// groupCommit lets more appends share a sync of a log's own file. Log.mu guards its fields.
type groupCommit struct {
	appends   int // that wait for a sync
	expected  int // the value of appends when the last sync ended
	slowSyncs int // in a row, up to minSlowSyncs
	lastTook  time.Duration
	lastEnd   time.Time
	complete  chan struct{} // closed when the wait can end; nil: no sync waits
}

func (g *groupCommit) isCompleteLocked(bytes int64) bool {
	return g.appends >= g.expected || bytes >= fullCommitBytes
}

// noteAppendLocked counts an append that needs a sync. With it, so many bytes wait.
func (g *groupCommit) noteAppendLocked(bytes int64) {
	g.appends++
	if g.complete != nil && g.isCompleteLocked(bytes) {
		close(g.complete)
		g.complete = nil
	}
}

// noteSyncLocked is called after a sync.
func (g *groupCommit) noteSyncLocked(w syncWork) {
	g.expected = g.appends
	g.appends -= w.appends
	g.lastEnd = time.Now()
	g.lastTook = g.lastEnd.Sub(w.begun)
	if g.lastTook < minSlowSync {
		g.slowSyncs = 0
	} else {
		g.slowSyncs = min(g.slowSyncs+1, minSlowSyncs)
	}
}

// awaitAppends is called before a requested sync, without a lock.
func (y *syncer) awaitAppends() {
	l, g := y.log, &y.commit
	l.mu.Lock()
	// After a pause, the last sync says nothing about what is to come.
	if l.wal.bypassed == 0 || g.slowSyncs < minSlowSyncs || g.isCompleteLocked(l.wal.bypassed) || time.Since(g.lastEnd) > g.lastTook {
		l.mu.Unlock()
		return
	}
	complete, timeout := make(chan struct{}), time.After(min(g.lastTook/2, maxCommitDelay))
	g.complete = complete
	l.mu.Unlock()
	select {
	case <-complete:
	case <-timeout:
	}
}
