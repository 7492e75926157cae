package mirror

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// auditState says whether a compacted partition may have missed a tombstone.
type auditState struct {
	dueAt     time.Time // of the last gap that may hide one; zero: no audit is due
	isNoted   bool      // the metadata says that an audit is due
	hasPassed bool      // an audit in this leader epoch
	isWaiting bool      // a gap waits for isNoted
	isRunning bool
	retryAt   time.Time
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

// mayPassGap reports whether the copy may go on past offsets that the source has no records for.
func (c *partitionCopy) mayPassGap() bool {
	compaction := c.partition.Log().Options().Compaction
	if compaction == nil || c.end == 0 {
		return true
	}
	if !c.audit.isNoted && time.Since(c.currentAt) < min(compaction.DeleteRetention/2, maxTrustedLag) {
		return true
	}
	c.audit.dueAt, c.audit.isWaiting = time.Now(), !c.audit.isNoted
	return c.audit.isNoted
}

// runAudit stops a partition if it has a record whose tombstone is gone.
func (l *link) runAudit(c *partitionCopy) {
	began := time.Now()
	var text string
	err := l.scan(l.ctx, func(s *source) (err error) {
		text, err = findDeletedKeys(l.ctx, c.partition, sourceScan{source: s, pace: l.follower.pace, name: c.partition.Name, id: c.sourceID, committed: true}, l.follower.service.auditKeys())
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.audit.isRunning = false; {
	case l.ctx.Err() != nil:
	case err != nil:
		c.audit.retryAt = time.Now().Add(maxRetryPause)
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

// maxAuditKeys bounds the memory of an audit, to about 80 MB. A log with more keys is read several times.
// Tests lower it.
var maxAuditKeys = 2 << 20

// auditKeys returns maxAuditKeys, or fewer if all audits together would take more than an eighth of
// the node's memory.
func (s *Service) auditKeys() int {
	const bytesPerKey = 40
	if s.opts.MemoryBytes <= 0 {
		return maxAuditKeys
	}
	return int(min(int64(maxAuditKeys), s.opts.MemoryBytes/8/maxScans/bytesPerKey))
}

// errKeysInTransaction is the result of an audit that depends on how a transaction ends.
var errKeysInTransaction = errors.New("the source has deleted keys that have a value here, and an open transaction has written them again; they can be compared when it has ended")

// findDeletedKeys describes the keys that are live in a partition, and that its source has deleted. It returns ""
// if there are none. The source has deleted a key if it has no record of it at or above the offset here.
func findDeletedKeys(ctx context.Context, p *replica.Partition, scan sourceScan, maxKeys int) (string, error) {
	for end := p.Log().End(); p.HighWatermark() < end; {
		if !sleep(ctx, holdPause, nil) {
			return "", ctx.Err()
		}
		if code := p.CheckLeads(wire.NoLeaderEpoch); code != wire.ErrNone {
			return "", code
		}
	}
	seed := maphash.MakeSeed()
	count, first := 0, wire.Offset(math.MaxInt64)
	var undecided error
	for low, high := uint64(0), uint64(math.MaxUint64); ; low, high = high+1, math.MaxUint64 {
		live, _, err := liveKeys(ctx, p, seed, low, &high, maxKeys)
		if err != nil {
			return "", err
		}
		theirs := scan
		if err := visitCommitted(ctx, &theirs, func(_ batch.Header, r *batch.Record) {
			if key := maphash.Bytes(seed, r.Key); r.Offset >= live[key] {
				delete(live, key)
			}
		}); err != nil {
			return "", err
		}
		// Below its start, the source has lost records by retention. From its last stable offset on, it was not read.
		maps.DeleteFunc(live, func(_ uint64, o wire.Offset) bool { return o < theirs.start || o >= theirs.end })
		if len(live) > 0 {
			// The copy has gone on meanwhile, and may have got tombstones that the source has removed since.
			now, inTransaction, err := liveKeys(ctx, p, seed, low, &high, math.MaxInt)
			if err != nil {
				return "", err
			}
			for key, o := range live {
				switch at, ok := now[key]; {
				case !ok || at != o:
				case inTransaction[key]:
					undecided = errKeysInTransaction
				default:
					count, first = count+1, min(first, o)
				}
			}
		}
		if high == math.MaxUint64 {
			break
		}
	}
	if count == 0 {
		return "", undecided
	}
	return fmt.Sprintf("the source has removed tombstones before they were copied: %d keys that are deleted there have a value here, the first at offset %d", count, first), nil
}

// liveKeys returns the offset of the last record of each key that is not deleted, by the key's hash. It takes the
// hashes from low to high, and lowers high if they are more than maxKeys. Records of transactions from the last
// stable offset on may still be aborted. They do not count, and inTransaction has the live keys among them.
func liveKeys(ctx context.Context, p *replica.Partition, seed maphash.Seed, low uint64, high *uint64, maxKeys int) (live map[uint64]wire.Offset, inTransaction map[uint64]bool, err error) {
	live, inTransaction = map[uint64]wire.Offset{}, map[uint64]bool{}
	stable := p.LastStableOffset()
	err = visitCommitted(ctx, &localScan{log: p.Log(), upTo: p.Log().End()}, func(h batch.Header, r *batch.Record) {
		switch key := maphash.Bytes(seed, r.Key); {
		case key < low || key > *high || r.Key == nil:
		case r.Offset >= stable && h.Transactional():
			if _, ok := live[key]; ok {
				inTransaction[key] = true
			}
		case r.Value == nil || r.Offset >= stable:
			delete(live, key)
		default:
			for live[key] = r.Offset; len(live) > maxKeys; {
				*high = low + (*high-low)/2
				maps.DeleteFunc(live, func(key uint64, _ wire.Offset) bool { return key > *high })
			}
		}
	})
	return live, inTransaction, err
}
