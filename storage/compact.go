package storage

import (
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Compaction has the settings of a compacted log.
type Compaction struct {
	// MinDirtyRatio is the part of the log that must be dirty before the log is cleaned
	// (min.cleanable.dirty.ratio).
	MinDirtyRatio float64
	// MinLag is how long a record stays in any case (min.compaction.lag.ms).
	MinLag time.Duration
	// MaxLag is the time after which a record must be cleaned, whatever part of the log is dirty
	// (max.compaction.lag.ms).
	MaxLag time.Duration
	// DeleteRetention is how long a tombstone stays after the first cleaning (delete.retention.ms).
	DeleteRetention time.Duration
	// RollOutdated is the minimum age at which the method [Log.RollOutdated] seals an active
	// segment of less than 8 MiB. For a larger segment, the age does not matter. 0: the method
	// seals no active segment. This is as in Kafka, which never cleans an active segment.
	RollOutdated time.Duration
}

// Dirt says how much of a log could be cleaned now.
type Dirt struct {
	CleanBytes int64 // of segments that were cleaned before
	DirtyBytes int64 // of segments that were not cleaned before, and may be cleaned now
	// IsOverdue means that a record is older than Compaction.MaxLag, or that the log is cleaned less
	// far than other replicas remove tombstones.
	IsOverdue bool
}

// Ratio returns the dirty part of the log, from 0 to 1.
func (d Dirt) Ratio() float64 {
	if d.DirtyBytes == 0 {
		return 0
	}
	return float64(d.DirtyBytes) / float64(d.CleanBytes+d.DirtyBytes)
}

// IsDue reports whether the log should be cleaned, according to its settings.
func (d Dirt) IsDue(c *Compaction) bool {
	return c != nil && d.DirtyBytes > 0 && (d.IsOverdue || d.Ratio() > c.MinDirtyRatio)
}

// Dirt returns how much of the log [Log.Clean] could clean with the same limit.
func (l *Log) Dirt(limit wire.Offset) (Dirt, error) {
	p, err := compactor{l}.plan(limit, false)
	return p.dirt, err
}

// DirtAfterCheckpoint returns what [Log.Dirt] would return after a [Log.Checkpoint].
func (l *Log) DirtAfterCheckpoint(limit wire.Offset) (Dirt, error) {
	p, err := compactor{l}.plan(limit, true)
	return p.dirt, err
}

// compactor plans and runs the cleanings of a log.
type compactor struct{ log *Log }

// cleaningPlan is what one call of Clean may change.
type cleaningPlan struct {
	settings    Compaction
	segments    []*logSegment // sealed and synced, from the first of the log on
	firstDirty  wire.Offset   // the records below it were cleaned before
	truncations uint64        // value of Log.mu.truncations when the plan was made
	dirt        Dirt
}

// end returns the offset past the last segment of the plan.
func (p *cleaningPlan) end() wire.Offset { return p.segments[len(p.segments)-1].End() }

// plan finds the segments that may be cleaned. They end at or below limit, and their
// records are older than Compaction.MinLag. There are none if the log is not compacted, or is
// damaged. withUnsynced includes the segments that need a sync before they may be cleaned.
func (c compactor) plan(limit wire.Offset, withUnsynced bool) (p cleaningPlan, err error) {
	l := c.log
	l.mu.Lock()
	settings, segments := l.mu.options.Compaction, l.currentSegments()
	_, _, isMissing := l.ToRefill() // the missing records may need the tombstones
	if err := l.checkOpenLocked(); err != nil || settings == nil || isMissing || l.suspect.damagedAt != noOffset || len(segments) == 0 {
		l.mu.Unlock()
		return p, err
	}
	p.settings, p.truncations, p.firstDirty = *settings, l.mu.truncations, max(l.CleanedTo(), segments[0].Base)
	limit = min(limit, l.LastStableOffset(limit))
	if pin := l.pin.Load(); pin != nil && !mutant.CleanPastPin.On() {
		limit = min(limit, pin.stable)
	}
	all := segments
	segments = segments[:len(segments)-1] // not the active one
	if len(l.syncer.unsynced) > 0 && !withUnsynced {
		limit = min(limit, l.syncer.unsynced[0].Base)
	}
	l.mu.Unlock()
	now, isAgreed := l.config.agreedTime()
	for i, s := range segments {
		if s.End() > limit {
			break
		}
		if l.checkOnlyHole(all, i) != nil { // a cleaning would make it look like a gap
			return cleaningPlan{}, nil
		}
		if s.End() > p.firstDirty {
			newest, _, err := s.NewestTimestamp()
			if err != nil {
				return cleaningPlan{}, c.reportedError(segments, p.truncations, err)
			}
			if p.settings.MinLag > 0 && (!isAgreed || now.Sub(time.UnixMilli(int64(newest))) < p.settings.MinLag) {
				break
			}
			if p.dirt.DirtyBytes == 0 {
				oldest, err := s.FirstTimestamp() // about when the oldest record was written
				if err != nil {
					return cleaningPlan{}, c.reportedError(segments, p.truncations, err)
				}
				p.dirt.IsOverdue = oldest >= 0 && now.Sub(time.UnixMilli(int64(oldest))) > p.settings.MaxLag || l.Compacted().RemovedBelow > p.firstDirty
			}
			p.dirt.DirtyBytes += s.Size()
		} else {
			p.dirt.CleanBytes += s.Size()
		}
		p.segments = append(p.segments, s)
	}
	return p, nil
}

// RollOutdated seals the active segment if it is at least four times as large as all other segments
// together. In a cleaned log, the other segments have about one record for each key. So the active
// segment then has several records for most keys, and most of its records are outdated. The next
// checkpoint syncs the sealed segment. After that it can be cleaned.
//
// A segment of less than 8 MiB is sealed only if it is as old as Compaction.RollOutdated says.
// Otherwise a log to which much is written would be cleaned all the time.
//
// RollOutdated also seals an active segment that must be cleaned because other replicas may have
// removed tombstones of its records, or because its first batch is older than Compaction.MaxLag. An
// append would seal that segment too, but an idle log gets none.
func (l *Log) RollOutdated() error {
	l.mu.Lock()
	active, c := l.activeLocked(), l.mu.options.Compaction
	if c == nil || active == nil || len(l.syncer.unsynced) > 0 || l.checkWritableLocked() != nil {
		l.mu.Unlock()
		return nil
	}
	s := l.Compacted()
	isBehind := s.RemovedBelow > max(s.CleanedTo, active.Base, l.LocalStart()) && s.RemovedBelow <= l.End()
	size := active.Size()
	isOld := !active.begunAt.IsZero() && l.config.Now().Sub(active.begunAt) >= l.mu.options.Compaction.RollOutdated
	isOverdue := l.isOverdueLocked(active, c)
	l.mu.Unlock()
	if isBehind || isOverdue || c.RollOutdated > 0 && size >= 4*(l.Size()-size) && (size >= minRollBytes || isOld && size >= minRollBytesIfOld) {
		return l.Roll()
	}
	return nil
}

// isOverdueLocked reports whether the first batch of the active segment is older than Compaction.MaxLag.
func (l *Log) isOverdueLocked(active *logSegment, c *Compaction) bool {
	now, isAgreed := l.config.agreedTime()
	// The default of max.compaction.lag.ms reaches back before 1970, and must cost no read.
	latest := now.Add(-c.MaxLag).UnixMilli()
	if !isAgreed || c.MaxLag <= 0 || latest <= 0 || active.Size() == 0 {
		return false
	}
	first := active.firstBatchMaxTimestamp
	if first == unread {
		var err error
		if first, err = active.FirstTimestamp(); err != nil {
			return false // the scrubber finds the damage
		}
	}
	return first >= 0 && int64(first) < latest
}

// RollOutdated seals no active segment that is smaller than these sizes.
const (
	minRollBytes      = 8 << 20  // for a segment that is younger than Compaction.RollOutdated
	minRollBytesIfOld = 64 << 10 // for an older segment
)

// Roll seals the active segment, so that it can be cleaned. It does nothing if the active segment
// has no records.
func (l *Log) Roll() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkWritableLocked(); err != nil {
		return err
	}
	active := l.activeLocked()
	if active == nil || active.Size() == 0 {
		return nil
	}
	if err := l.prepareActiveLocked(active); err != nil {
		return err
	}
	if _, err := l.beginSegmentLocked(active, l.End()); err != nil {
		return err
	}
	// Here dirty means that the log must be synced, and not that it can be cleaned.
	l.syncer.markDirtyLocked() // a checkpoint syncs the new names
	return nil
}
