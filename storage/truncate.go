package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Truncate cuts off all batches that have a record at or past the offset `to`. It returns the new
// end of the log: `to`, or the base offset of a batch that had records on both sides of `to`. The
// cut is durable when Truncate returns.
//
// If `to` is at or past End, nothing changes. If the new end is below Start, Start is lowered to
// it. If `to` is below the first segment, the log becomes empty, and starts at `to`, or where its tier began.
func (l *Log) Truncate(to wire.Offset) (wire.Offset, error) {
	return Deleter{l, DeletedAsDivergent}.truncate(to)
}

func (d Deleter) truncate(to wire.Offset) (wire.Offset, error) {
	l := d.Log
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return 0, err
	}
	if to >= l.End() {
		return l.End(), nil
	}
	segments := l.currentSegments()
	i := findSegment(segments, to)
	if i < 0 {
		if mark := l.mu.tierMark; mark.IsSet { // a later start would claim that the tier was deleted on purpose
			to = min(to, mark.Start)
		}
		if from, _, isMissing := l.Missing(); isMissing { // likewise
			to = min(to, from)
		}
		return to, l.truncateFullyLocked(to, d.Reason)
	}
	start, end := l.Start(), l.End()
	cut, err := l.cutPlaceLocked(segments[i], to)
	if err != nil {
		return 0, fmt.Errorf("truncate %s to %d: %w", l.config.Dir, to, err)
	}
	if err := l.wal.voidWALLocked(); err != nil {
		return 0, fmt.Errorf("truncate %s to %d: %w", l.config.Dir, to, err)
	}
	if err := l.config.Keeper.LowerTo(cut.Offset); err != nil {
		return 0, fmt.Errorf("truncate %s to %d: %w", l.config.Dir, to, err)
	}
	if cut.Offset < l.Start() {
		if err := l.saveStartLocked(cut.Offset); err != nil {
			return 0, fmt.Errorf("truncate %s to %d: %w", l.config.Dir, to, err)
		}
		l.start.Store(int64(cut.Offset))
	}
	if err := l.cutLocked(i, cut, cut.Offset, nil); err != nil {
		return 0, l.fail(fmt.Errorf("truncate %s to %d: %w", l.config.Dir, to, err))
	}
	d.report(max(start, cut.Offset), end)
	return cut.Offset, nil
}

// cutPlaceLocked returns the boundary at which a segment must be cut, so that it has no record at
// or past the offset `to`. If a batch below `to` is damaged, that boundary is unknown. The log is
// then marked as damaged, and the error wraps ErrDamaged.
func (l *Log) cutPlaceLocked(s *logSegment, to wire.Offset) (segment.Boundary, error) {
	if to <= s.Base {
		return segment.Boundary{Offset: to}, nil
	}
	var containing *segment.Boundary // the start of the batch that has the offset `to`
	sound, err := s.VisitBatches(to, to+1, func(h batch.Header, position int64) error {
		containing = &segment.Boundary{Offset: h.BaseOffset(), Position: position}
		return nil
	})
	switch damagedAt := max(sound.Offset, l.Start()); {
	case err != nil && !errors.Is(err, ErrCorrupt):
		return segment.Boundary{}, err
	case err != nil && damagedAt < to:
		reason := fmt.Sprintf("corruption at offset %d: %v", damagedAt, err)
		return segment.Boundary{}, cmp.Or(l.suspect.markDamagedLocked(damagedAt, reason), fmt.Errorf("%w: %s", ErrDamaged, reason))
	case containing != nil && containing.Position < sound.Position:
		return *containing, nil
	}
	return segment.Boundary{Offset: to, Position: sound.Position}, nil
}

// cutLocked cuts off all records past the boundary `at` in segment i, which becomes the active
// segment. It rebuilds the index of aborted transactions from the offset indexFrom on. The parameter
// namesAtOpen is that of reloadProducersLocked.
func (l *Log) cutLocked(i int, at segment.Boundary, indexFrom wire.Offset, namesAtOpen []string) error {
	l.mu.truncations++
	l.pin.Swap(nil).end()
	if err := l.compacted.lowerCleaned(at.Offset); err != nil {
		return err
	}
	segments := l.currentSegments()
	s := segments[i]
	if at.Offset <= l.suspect.damagedAt {
		if err := l.suspect.forgetDamageLocked(); err != nil {
			return err
		}
	}
	l.mu.writer.Close()
	// The newest segments are removed first, so that a crash between two removals leaves a log
	// without a gap.
	for j := len(segments) - 1; j > i; j-- {
		if err := l.dropSegmentLocked(segments[j], true); err != nil {
			return err
		}
	}
	l.setSegments(slices.Clone(segments[:i+1]))
	l.bytes.Add(at.Position - s.Size())
	l.end.Store(int64(at.Offset))
	defer l.changes.send() // when the epochs are cut too
	s.firstBatchMaxTimestamp = unread
	if err := s.Cut(at); err != nil {
		return err
	}
	l.durable.Store(min(l.durable.Load(), int64(at.Offset)))
	l.wal.forgetDeletionLocked()
	l.epochs.cutEnd(at.Offset)
	l.syncer.forgetDeletedLocked(s)
	l.snapshots.cutPendingLocked(at.Offset)
	if err := l.reloadProducersLocked(at.Offset, indexFrom, namesAtOpen); err != nil {
		return err
	}
	return l.config.FS.SyncDir(l.config.Dir)
}

// dropSegmentLocked removes a segment's files at once if atOnce is set. Otherwise it adds a suffix
// to their names, and EmptyTrash removes them after a delay. A missing file is no error.
func (l *Log) dropSegmentLocked(s *logSegment, atOnce bool) error {
	s.deleted.Store(true)
	suffixes := append(slices.Clone(segment.Suffixes), format.SnapshotSuffix)
	for _, suffix := range suffixes {
		name := s.Path + suffix
		var err error
		if atOnce {
			err = l.config.FS.Remove(name)
		} else {
			err = l.config.FS.Rename(name, name+format.DeletedSuffix)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	s.RetireFiles()
	l.bytes.Add(-s.Size())
	if !atOnce {
		due := l.config.Now().Add(l.mu.options.FileDeleteDelay)
		for _, suffix := range suffixes {
			t := trash{name: s.Path + suffix + format.DeletedSuffix, due: due}
			if suffix == segment.LogSuffix {
				t.log = s
			}
			l.mu.trash = append(l.mu.trash, t)
		}
	}
	return nil
}

// TruncateFullyAndStartAt removes all records. The log then starts and ends at the given offset.
func (l *Log) TruncateFullyAndStartAt(offset wire.Offset) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	return l.truncateFullyLocked(offset, DeletedForNewCopy)
}

// truncateFullyLocked is TruncateFullyAndStartAt for a caller that holds the locks.
func (l *Log) truncateFullyLocked(offset wire.Offset, reason DeletionReason) error {
	start, end := l.Start(), l.End()
	if err := l.suspect.markEmptiedLocked(); err != nil {
		return fmt.Errorf("truncate %s fully: %w", l.config.Dir, err)
	}
	if err := l.wal.voidWALLocked(); err != nil {
		return fmt.Errorf("truncate %s fully: %w", l.config.Dir, err)
	}
	// The recovery point is lowered to the old start. Otherwise, after a crash that leaves only
	// some of the segments, recovery would treat the missing segments as damage.
	if err := errors.Join(l.config.Keeper.LowerTo(min(offset, l.Start())), l.saveStartLocked(offset)); err != nil {
		return fmt.Errorf("truncate %s fully: %w", l.config.Dir, err)
	}
	if err := l.removeAllRecordsLocked(offset, nil); err != nil {
		return l.fail(fmt.Errorf("truncate %s fully: %w", l.config.Dir, err))
	}
	Deleter{l, reason}.report(start, end)
	return nil
}

// removeAllRecordsLocked removes all segments, and forgets all producers, transactions and epochs.
// The log then starts and ends at the given offset. The parameter namesAtOpen is that of
// reloadProducersLocked.
func (l *Log) removeAllRecordsLocked(offset wire.Offset, namesAtOpen []string) error {
	l.mu.truncations++
	l.pin.Swap(nil).end()
	if err := l.compacted.lowerCleaned(0); err != nil {
		return err
	}
	if err := l.suspect.forgetDamageLocked(); err != nil {
		return err
	}
	l.mu.writer.Close()
	segments := l.currentSegments()
	for j := len(segments) - 1; j >= 0; j-- {
		if err := l.dropSegmentLocked(segments[j], true); err != nil {
			return err
		}
	}
	l.setSegments(nil)
	l.end.Store(int64(offset))
	defer l.changes.send() // when the epochs are gone too
	l.start.Store(int64(offset))
	l.missingFrom.Store(int64(noOffset))
	hadTier := l.tier.Swap(nil) != nil
	l.durable.Store(int64(offset))
	l.bytes.Store(0)
	l.wal.forgetDeletionLocked()
	l.syncer.forgetAllLocked()
	l.epochs.cutEnd(0)
	l.mu.producers.reset()
	l.liveProducers.Store(nil)
	l.transactions.reset()
	l.snapshots.resetLocked(offset)
	if !l.mu.dirMade {
		return nil
	}
	if err := l.snapshots.removeAll(namesAtOpen); err != nil {
		return err
	}
	// The tier goes last. A log with records but without its tier would pass for one whose oldest records were deleted.
	if hadTier {
		if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
			return err
		}
	}
	if namesAtOpen == nil { // Open decides on the tier later
		if err := l.Tiers().removeFiles(); err != nil {
			return err
		}
	}
	if b := l.epochs.encode(); b != nil {
		if err := l.writeEpochs(b); err != nil {
			return err
		}
	}
	return l.config.FS.SyncDir(l.config.Dir)
}

// removeIfExists removes a file. A missing file is no error.
func removeIfExists(fsys vfs.FS, name string) error {
	if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
