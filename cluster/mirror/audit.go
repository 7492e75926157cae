package mirror

import (
	"context"
	"time"
)

// auditState says whether a compacted partition may have missed a tombstone.
type auditState struct {
	dueAt     time.Time // of the last gap that may hide one; zero: no audit is due
	isNoted   bool      // the metadata says that an audit is due
	hasPassed bool      // an audit in this leader epoch
	isWaiting bool      // a gap waits for isNoted
	isRunning bool
	retryAt   time.Time
	failure   string // why the last attempt has not ended
}

func (a *auditState) isDue() bool     { return !a.dueAt.IsZero() }
func (a *auditState) isClean() bool   { return a.hasPassed && !a.isDue() }
func (a *auditState) holdsCopy() bool { return a.isWaiting && !a.isNoted }

func (a *auditState) setNoted(isNoted bool) {
	if isNoted && !a.isNoted {
		a.dueAt = time.Now() // also for a gap of an earlier leader, or one that was taken for harmless
	}
	a.isNoted, a.isWaiting = isNoted, a.isWaiting && !isNoted
}

// mayBegin reports whether an audit is due, and the replicas have what the source had at the time of the gap.
func (a *auditState) mayBegin(c *partitionCopy) bool {
	return a.isDue() && !a.isRunning && c.currentAt.After(a.dueAt) && time.Now().After(a.retryAt) && c.partition.HasSettledWatermark()
}

// maxTrustedLag bounds how far a partition may be behind at a harmless gap. The source may have lowered its
// delete.retention.ms meanwhile.
const maxTrustedLag = time.Minute

// mayPassGap reports whether the copy may go on past offsets that the source has no records for. isDoubtful says
// that the last batch of the copy is among them.
func (c *partitionCopy) mayPassGap(isDoubtful bool) bool {
	compaction := c.partition.Log().Options().Compaction
	if compaction == nil || c.end == 0 {
		return true
	}
	// A deposed leader reports its old end until it learns of its successor. So only the present leader's word counts.
	wasCurrent := c.currentAt.After(c.electedAt) && time.Since(c.currentAt) < min(compaction.DeleteRetention/2, maxTrustedLag)
	if wasCurrent && !isDoubtful && !c.audit.isNoted {
		return true
	}
	c.audit.dueAt, c.audit.isWaiting = time.Now(), !c.audit.isNoted
	return c.audit.isNoted
}

// runAudit stops a partition if its keys are not those of the source.
func (l *link) runAudit(c *partitionCopy) {
	began := time.Now()
	var text string
	err := l.scan(l.ctx, func(s *source) (err error) {
		text, err = compareKeys(l.ctx, c.partition, sourceScan{source: s, pace: l.follower.pace, name: c.partition.Name, id: c.sourceID, committed: true}, l.follower.service.auditKeys())
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.audit.isRunning, c.audit.failure = false, ""; {
	case l.ctx.Err() != nil || c.isDiverged:
	case err != nil:
		c.audit.retryAt = time.Now().Add(maxRetryPause)
		c.audit.failure = "could not compare the keys with the source: " + err.Error()
		l.follower.service.opts.Log.Warn("could not compare the keys of a mirrored partition with its source", "partition", c.partition.Name, "error", err)
	case text != "":
		c.stop(true, "%s", text)
	case c.audit.dueAt.Before(began):
		c.audit.dueAt, c.audit.hasPassed = time.Time{}, true
	}
}

// scan calls f with a client of its own, since a fetch waits on the connections of the link.
func (l *link) scan(ctx context.Context, f func(*source) error) error {
	return l.follower.service.withScanClient(ctx, l.definition, f)
}

// MaxAuditKeys bounds the memory of an audit, to about 80 MB. A log with more keys is read several times.
// Tests lower it.
var MaxAuditKeys = 2 << 20

// auditKeys returns MaxAuditKeys, or fewer if all audits together would take more than an eighth of
// the node's memory.
func (s *Service) auditKeys() int {
	const bytesPerKey = 40
	if s.opts.MemoryBytes <= 0 {
		return MaxAuditKeys
	}
	return int(min(int64(MaxAuditKeys), s.opts.MemoryBytes/8/maxScans/bytesPerKey))
}
