package wal

import "time"

// Bytes that go through the write-ahead log are written twice. That shortens the wait while the disk
// has bandwidth to spare, and halves the throughput when it has none. The backlog, which is the bytes
// that wait to become durable, tells the two cases apart.
const (
	// minBypassBytes is the backlog of a log up to which a second write of it costs less than the I/Os
	// of a sync. A basic cloud volume transfers 41 KiB for each I/O that it allows.
	minBypassBytes = 48 << 10
	// Above minLoneBytes, one append is enough, since no sync can then have less.
	minLoneBytes = 32 << 10
	// fullSyncBytes is the backlog of a log that fills the largest I/O of such a volume. Above it, a
	// sync is efficient on any disk. It also limits the copy into a group, for which all logs wait.
	fullSyncBytes = 256 << 10
)

// With keys, a producer spreads its batches over all logs. Each log then has a large backlog only at the end
// of a round trip, when most of it is written twice already. So a saturated directory decides for all its logs.
const (
	// minSaturatedBacklog is more than a disk with bandwidth to spare collects.
	minSaturatedBacklog = 4 * maxBacklog
	// saturatedBypasses is for how many bypass times the decision lasts, which is about one such round trip.
	saturatedBypasses = 3
	// maxSmallBytes is the backlog up to which a log stays out of that decision. An offset commit would
	// otherwise wait for the syncs of all other logs.
	maxSmallBytes = 4 << 10
	// Syncs of less than smallSyncBytes carry less than groups of the same cost. A basic cloud volume
	// makes 1,400 syncs per second, and writes 62 MB/s twice.
	smallSyncBytes = 40 << 10
)

// ShouldBypass reports whether the partition's log should sync its own file for n more bytes, and
// not add them.
func (c *Client) ShouldBypass(n int64) bool {
	l := c.log
	own := c.backlog.Load() + n
	if c.bypassUntil.IsZero() && (own <= maxSmallBytes || own <= minLoneBytes && !l.mayBeSaturated.Load()) {
		return false // small appends need neither the lock nor the clock
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.mu.backlog+n > maxBacklog {
		l.mu.disk.crowdedAt = now
	}
	wasSaturated := now.Before(l.mu.saturatedUntil) && !l.beatsSyncsLocked()
	if isSaturated(l.costLocked(l.mu.backlog), l.mu.waitingLogs, wasSaturated) {
		l.mu.saturatedUntil = now.Add(saturatedBypasses * l.mu.disk.bypassTime())
	}
	allBypass := now.Before(l.mu.saturatedUntil)
	l.mayBeSaturated.Store(allBypass)
	isWorthIt := isWorthASync(l.costLocked(n), l.costLocked(own), l.costLocked(l.mu.backlog+n), l.mu.disk.backlogLimit(now))
	if allBypass || own > fullSyncBytes || isWorthIt {
		c.bypassUntil = now.Add(l.mu.disk.bypassTime())
	} else if now.After(c.bypassUntil) {
		c.bypassUntil = time.Time{}
	}
	return !c.bypassUntil.IsZero()
}

// costLocked returns how many bytes, written twice in full, cost the disk as much as n bytes do, whose
// second copy is compressed. The thresholds above, except for fullSyncBytes, are for such costs.
func (l *Log) costLocked(n int64) int64 { return int64(float64(n) * (1 + l.mu.compression.ratio) / 2) }

// beatsSyncsLocked reports whether compressed groups would carry more than the syncs of the logs
// now do. Syncs grow until they carry the load, so their backlog alone never shows that.
func (l *Log) beatsSyncsLocked() bool {
	isShrinking := l.mu.compression.ratio < 1-1.0/minSavingDivisor
	return isShrinking && l.costLocked(l.mu.disk.syncBytes) < smallSyncBytes
}

// IsDiskLimit reports whether the writes of groups have lately waited for the disk's bandwidth.
func (c *Client) IsDiskLimit() bool { return c.log.isDiskLimit.Load() }

// isSaturated decides by the backlog of all logs, and the number of logs that have one.
func isSaturated(backlog, logs int64, wasSaturated bool) bool {
	if wasSaturated {
		backlog *= 4 // syncs of the logs take turns, so the same load shows as a smaller backlog
	}
	return backlog > minSaturatedBacklog && backlog > logs*minBypassBytes
}

// isWorthASync decides by the size of an append, the backlog of its log, that of all logs, and
// diskModel.backlogLimit.
func isWorthASync(n, own, all, limit int64) bool {
	return (own > minBypassBytes || n > minLoneBytes) && all > limit
}

// SetBypassed reports how many bytes wait for a sync of the partition's own file.
func (c *Client) SetBypassed(n int64) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	c.setBypassedLocked(n)
}

// NoteSyncWait reports how long some bytes that have bypassed the write-ahead log waited for their sync.
func (c *Client) NoteSyncWait(bytes int64, took time.Duration) {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.disk = l.mu.disk.afterSync(bytes, took, time.Now())
}

func (c *Client) setBypassedLocked(n int64) {
	if !c.closed {
		c.addBacklogLocked(n - c.bypassed)
		c.bypassed = n
	}
}

func (c *Client) addBacklogLocked(n int64) {
	l := c.log
	switch {
	case n > 0 && l.mu.backlog == 0:
		l.mu.disk = l.mu.disk.afterIdle(time.Since(l.mu.idleSince))
	case n < 0 && l.mu.backlog+n == 0:
		l.mu.idleSince = time.Now()
	}
	switch own := c.backlog.Add(n); {
	case n > 0 && own == n:
		l.mu.waitingLogs++
	case n < 0 && own == 0:
		l.mu.waitingLogs--
	}
	l.mu.backlog += n
}
