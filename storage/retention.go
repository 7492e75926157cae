package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// SetLogStart makes the given offset the start of the log, durably, and deletes the segments that
// end at or below it. An offset above End is refused with
// OFFSET_OUT_OF_RANGE. The caller makes sure that the offset is not above the high watermark.
func (l *Log) SetLogStart(offset wire.Offset) (wire.ErrorCode, error) {
	return Deleter{l, DeletedOnRequest}.SetLogStart(offset)
}

// SetLogStart is [Log.SetLogStart].
func (d Deleter) SetLogStart(offset wire.Offset) (wire.ErrorCode, error) {
	l := d.Log
	// This waits for a running sync, which may still have to write a snapshot of the producers.
	// That snapshot must be on the disk before segments are deleted.
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return wire.ErrNone, err
	}
	if offset > l.End() {
		return wire.ErrOffsetOutOfRange, nil
	}
	defer d.reportStart(l.Start())
	if err := l.Tiers().trimTierLocked(offset); err != nil {
		return wire.ErrNone, fmt.Errorf("move start of %s to %d: %w", l.config.Dir, offset, err)
	}
	if offset <= l.mu.savedStart || l.tier.Load() != nil {
		return wire.ErrNone, nil
	}
	if err := l.saveStartLocked(offset); err != nil {
		return wire.ErrNone, fmt.Errorf("move start of %s to %d: %w", l.config.Dir, offset, err)
	}
	n := 0
	for segments := l.currentSegments(); n+1 < len(segments) && segments[n+1].Base <= offset; n++ {
	}
	return wire.ErrNone, l.dropOldestLocked(n, offset)
}

// StartOrigin reports whether the start of the log is stored, and so does not come from a loss of files.
// If it is, mayBeRetention says that [Log.Retain] may have stored it, which deletes only whole segments.
func (d Deleter) StartOrigin() (isStored, mayBeRetention bool) {
	l := d.Log
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.tier.Load() != nil:
		return true, false
	case l.Tiers().isLostLocked(), l.Suspect() != "", l.mu.savedStart != l.PresentStart():
		return false, false
	}
	segments := l.currentSegments()
	return true, len(segments) == 0 || segments[0].Base == l.Start()
}

// saveStartLocked makes the start of the log durable.
func (l *Log) saveStartLocked(offset wire.Offset) error {
	err := l.config.Keeper.Start(offset)
	if err == nil {
		l.mu.savedStart = offset
	}
	return err
}

// dropOldestLocked deletes the first n segments, and raises the start of the log to the offset
// `start`.
func (l *Log) dropOldestLocked(n int, start wire.Offset) error {
	if n > 0 {
		if err := l.saveProducersLocked(n); err != nil {
			return l.fail(err)
		}
	}
	segments := l.currentSegments()
	l.pin.Load().keepBelow(start)
	l.raiseMissingLocked(start)
	l.start.Store(int64(max(start, l.LocalStart())))
	if l.raiseDurable(l.LocalStart()) { // deleted records need not be synced any more
		l.wal.noteDeletionLocked(l.LocalStart())
	}
	l.epochs.cutStart(l.Start())
	l.setSegments(slices.Clone(segments[n:]))
	for _, s := range segments[:n] {
		if err := l.dropSegmentLocked(s, false); err != nil {
			return l.fail(fmt.Errorf("delete %s: %w", s.Path, err))
		}
		l.syncer.noteRenamedLocked()
	}
	l.syncer.forgetDeletedLocked(nil)
	return nil
}

// saveProducersLocked makes sure that there is a producer snapshot past the first n segments, which
// are about to be deleted. After the deletion, only this snapshot shows the state of the producers
// that wrote to these segments. The indexes of aborted transactions are written before the
// snapshot, because recovery rebuilds these indexes only from the newest snapshot on. The caller
// holds syncing. Otherwise a running sync could have removed snapshots from l.snapshots.pending
// that it has not written yet.
func (l *Log) saveProducersLocked(n int) error {
	segments := l.currentSegments()
	next := l.End() // the first offset that is not deleted
	if n < len(segments) {
		next = segments[n].Base
	}
	if l.snapshots.last < next {
		if l.mu.writer.IsOpen() {
			if err := l.mu.writer.Sync(); err != nil {
				return err
			}
		}
		l.snapshots.addLocked(snapshot{l.End(), l.mu.producers.encodeSnapshot()})
		l.snapshots.checkpoint = l.End()
	}
	if len(l.snapshots.pending) == 0 {
		return nil
	}
	for _, s := range append(slices.Clone(l.syncer.unsynced), segments[len(segments)-1]) {
		if err := s.FlushAborted(); err != nil {
			return ignoreFull(err)
		}
	}
	return ignoreFull(l.snapshots.writePendingLocked())
}

// ignoreFull returns nil if err means that the disk is full. The deletion that follows frees some
// space, and the next sync writes the remaining files.
func ignoreFull(err error) error {
	if IsFull(err) {
		return nil
	}
	return err
}

// Hold says from which offset on a log with [Options.IsHeld] is still needed. Until the first call, all of it is.
func (l *Log) Hold(from wire.Offset) { l.heldFrom.Store(int64(from)) }

// HeldFrom returns the offset of the last call of Hold, or 0.
func (l *Log) HeldFrom() wire.Offset { return wire.Offset(l.heldFrom.Load()) }

// Retain deletes the oldest segments, by age and by size, and returns how many it deleted. It does
// not delete a segment that reaches past highWatermark. It also forgets idle producers. While the log has
// a tier, its oldest records are there, so Retain deletes nothing.
func (l *Log) Retain(highWatermark wire.Offset) (int, error) { return l.retain(highWatermark, 0) }

// retain is Retain, and also deletes the segments that end at or below trimmedTo.
func (l *Log) retain(highWatermark, trimmedTo wire.Offset) (int, error) {
	// This waits for a running sync, which may still have to write a snapshot of the producers.
	// That snapshot must be on the disk before segments are deleted.
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return 0, err
	}
	if now, isAgreed := l.config.agreedTime(); isAgreed {
		if hasForgotten := l.mu.producers.expire(now.UnixMilli(), l.mu.options.ProducerIDExpiration.Milliseconds()); hasForgotten {
			l.publishProducersLocked()
		}
	}
	// A damaged log refuses appends, so it does not grow. Its records are kept, so that the offset
	// of the damage stays valid for Accept.
	if l.mu.options.KeepOld || l.tier.Load() != nil || l.mu.tierMark.IsSet || l.suspect.damagedAt != noOffset {
		return 0, nil
	}
	if l.mu.options.IsHeld {
		highWatermark = min(highWatermark, max(l.HeldFrom(), l.Start()))
	}
	segments := l.currentSegments()
	size, n := l.Size(), 0
	oldStart := l.Start()
	fitsFrom := oldStart // the segments below this offset go because of the size
	for ; n < len(segments) && segments[n].End() <= highWatermark; n++ {
		due, err := l.mustDeleteLocked(&l.mu.options, segments[n], size, l.newestTime)
		if err != nil {
			return 0, err
		}
		isTrimmed := segments[n].Size() > 0 && segments[n].End() <= min(trimmedTo, oldStart)
		if !due && !isTrimmed {
			break
		}
		size -= segments[n].Size()
		if l.mu.options.tooLarge(size) {
			fitsFrom = max(fitsFrom, segments[n].End())
		}
	}
	if n == 0 {
		return 0, nil
	}
	start := l.End()
	if n < len(segments) {
		start = segments[n].Base
		// The start is stored, so that Open can tell retention from a loss of files. A disk that is too
		// full for that must still get free space, unless the files may end before start after a crash.
		err := l.saveStartLocked(max(start, l.mu.savedStart))
		if err != nil && (!IsFull(err) || start > l.Durable()) {
			return 0, fmt.Errorf("retain %s: %w", l.config.Dir, err)
		}
	} else {
		// All segments are deleted. So no file shows where the log continues, and the keeper must
		// store it. LowerTo makes sure that the keeper stores no recovery point above that offset.
		// Otherwise the next start would conclude that records are lost.
		if err := errors.Join(l.config.Keeper.LowerTo(start), l.saveStartLocked(start)); err != nil {
			return 0, fmt.Errorf("retain %s: %w", l.config.Dir, err)
		}
		l.mu.writer.Close()
	}
	err := l.dropOldestLocked(n, start)
	Deleter{l, DeletedBySize}.report(oldStart, min(fitsFrom, l.Start()))
	Deleter{l, DeletedByAge}.report(fitsFrom, min(segments[n-1].End(), l.Start()))
	return n, err
}

// mustDeleteLocked reports whether s, the oldest segment, must be deleted because of its age or of
// the log's size. The parameter size is the size of the log, including s. The age counts from the
// result of timeOf.
func (l *Log) mustDeleteLocked(o *Options, s *logSegment, size int64, timeOf func(*logSegment) (time.Time, error)) (bool, error) {
	if s.Size() == 0 {
		return false, nil
	}
	if o.tooLarge(size - s.Size()) {
		return true, nil
	}
	now, isAgreed := l.config.agreedTime()
	if o.RetentionAge < 0 || !isAgreed {
		return false, nil
	}
	at, err := timeOf(s)
	if err != nil {
		return false, fmt.Errorf("retain %s: %w", l.config.Dir, err)
	}
	return now.Sub(at) > o.RetentionAge, nil
}

// newestTime returns the time from which the age of a segment counts: its largest timestamp, or
// the modification time of its file if the segment has no timestamps.
func (l *Log) newestTime(s *logSegment) (time.Time, error) {
	newest, _, err := s.NewestTimestamp()
	if errors.Is(err, ErrCorrupt) {
		// The modification time of the file is used, as for a segment without timestamps. The file
		// was last written when its last record was appended, or later, so the segment does not
		// look older than that record. The time index cannot be used, because it may end before the
		// damage, and then lacks the largest timestamp.
		s.reportDamage(l.config.OnDamage, err)
		newest, err = wire.NoTimestamp, nil
	}
	if err != nil || newest >= 0 {
		return time.UnixMilli(int64(newest)), err
	}
	return l.appendTime(s)
}

// appendTime returns when the last batch was appended to a segment.
func (l *Log) appendTime(s *logSegment) (time.Time, error) {
	// The time of a file is from this machine's clock, which may be wrong.
	if l.config.AgreedTime != nil && s.appendedAtMs != 0 {
		return time.UnixMilli(s.appendedAtMs), nil
	}
	info, err := l.config.FS.Stat(s.Path + segment.LogSuffix)
	return info.Modified.Add(l.config.clockLag()), err
}

// reportDamage calls Config.OnDamage for a damaged segment, once for each segment.
func (s *logSegment) reportDamage(onDamage func(error), err error) {
	if !s.damageReported && onDamage != nil {
		onDamage(err)
	}
	s.damageReported = true
}

// RetentionDue returns when Retain may next have a segment to delete, or a producer to forget. ok
// is false if Retain will have nothing to do unless the log changes. The start of a new segment is
// such a change: the oldest segment may then be due at once, because of the log's size.
func (l *Log) RetentionDue() (at time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkOpenLocked() != nil {
		return at, false
	}
	at, ok = l.oldestDueLocked()
	if len(l.mu.producers.states) > 0 {
		if idle := l.config.Now().Add(l.mu.options.ProducerIDExpiration); !ok || idle.Before(at) {
			at, ok = idle, true
		}
	}
	return at, ok
}

// ProducersDue returns when the first producer expires if it stays idle. Retain forgets it from then
// on. ok is false if the log has no producer that can expire.
func (l *Log) ProducersDue() (at time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkOpenLocked() != nil {
		return at, false
	}
	var oldest int64
	for _, p := range l.mu.producers.states {
		if p.wroteAt == format.Undated {
			return l.config.Now(), true // Retain dates it
		}
		if p.transactionStart == noOffset && (!ok || p.wroteAt < oldest) {
			oldest, ok = p.wroteAt, true
		}
	}
	if !ok {
		return at, false
	}
	return l.config.dueAt(time.UnixMilli(oldest).Add(l.mu.options.ProducerIDExpiration)), true
}

// oldestDueLocked returns when the oldest segment may have to be deleted. ok is false if retention
// will not delete it.
func (l *Log) oldestDueLocked() (at time.Time, ok bool) {
	o := &l.mu.options
	segments := l.currentSegments()
	if o.KeepOld || l.tier.Load() != nil || l.mu.tierMark.IsSet || len(segments) == 0 || segments[0].Size() == 0 || l.suspect.damagedAt != noOffset {
		return at, false
	}
	// If the log is too large, the segment is due now. Perhaps Retain could not delete it before,
	// because the segment reached past the high watermark.
	if o.tooLarge(l.Size() - segments[0].Size()) {
		return l.config.Now(), true
	}
	if o.RetentionAge < 0 {
		return at, false
	}
	written, err := l.newestTime(segments[0])
	if err != nil {
		return l.config.Now(), true
	}
	return l.config.dueAt(written.Add(o.RetentionAge + time.Millisecond)), true
}

// EmptyTrash removes the files of deleted segments whose delay has passed. next is when EmptyTrash
// should be called again. The zero time means that no files are left.
func (l *Log) EmptyTrash() (next time.Time, err error) { return l.emptyTrash(false) }

func (l *Log) emptyTrash(skipsDelay bool) (next time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.config.Now()
	for len(l.mu.trash) > 0 && (skipsDelay || !l.mu.trash[0].due.After(now)) {
		t, remove := l.mu.trash[0], l.config.FS.Remove
		if t.log != nil {
			remove = t.log.RemoveRetired
		}
		if err := remove(t.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return now, fmt.Errorf("empty trash of %s: %w", l.config.Dir, err)
		}
		l.mu.trash = l.mu.trash[1:]
	}
	if len(l.mu.trash) == 0 {
		return time.Time{}, nil
	}
	return l.mu.trash[0].due, nil
}
