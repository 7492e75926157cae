package storage

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// reloadProducersLocked restores the producers and the transactions as they were at the offset end.
// It loads the newest usable snapshot at or below end, and applies the batches from the snapshot to
// end. It removes the snapshots past end, and those that cannot be used.
//
// It also rebuilds the index of aborted transactions from the offset indexFrom on. If the snapshot
// is at a higher offset, it rebuilds the index only from the snapshot on. The index below a
// snapshot is complete, because it was made durable before the snapshot was written.
//
// The parameter namesAtOpen is opener.names while Open runs, and otherwise nil.
func (l *Log) reloadProducersLocked(end, indexFrom wire.Offset, namesAtOpen []string) error {
	l.mu.producers.reset()
	from := l.currentSegments()[0].Base
	offsets, err := l.snapshots.offsets(namesAtOpen)
	if err != nil {
		return err
	}
	now, isAgreed := l.config.agreedTime()
	expire := l.mu.options.ProducerIDExpiration.Milliseconds()
	if !isAgreed {
		expire = math.MaxInt64
	}
	l.snapshots.last, l.snapshots.checkpoint = from, noOffset
	for _, o := range slices.Backward(offsets) {
		if o > end {
			if err := removeIfExists(l.config.FS, l.snapshots.path(o)); err != nil {
				return err
			}
			continue
		}
		b, err := vfs.ReadFile(l.config.FS, l.snapshots.path(o), maxSnapshotFileBytes)
		if err != nil && !errors.Is(err, vfs.ErrTooLarge) {
			return err
		}
		// A snapshot below the first segment is outdated. The producers may have written records
		// between the snapshot and the first segment, and these records were deleted.
		if err != nil || o < from || l.mu.producers.loadSnapshot(b, producerStamp(now, isAgreed), expire) != nil {
			l.mu.producers.reset()
			if err := removeIfExists(l.config.FS, l.snapshots.path(o)); err != nil {
				return err
			}
			continue
		}
		from, l.snapshots.last = o, o
		if i := findSegment(l.currentSegments(), o); i < 0 || l.currentSegments()[i].Base != o {
			l.snapshots.checkpoint = o
		}
		break
	}
	// Without a checksum, the cleaned offset counts only as far as a cleaning can have come. Open
	// transactions from before the active segment are in the snapshot at its start.
	l.mu.producers.settle(from, max(l.CommittedBelow(), min(l.CleanedTo(), l.activeLocked().Base)))
	l.transactions.restore(&l.mu.producers)
	indexFrom = max(indexFrom, from)
	for i, s := range l.currentSegments() {
		// The last segment's .txnindex file may have entries past the end of the log, if the
		// process was killed after a truncation.
		mayBeOutdated := i == len(l.currentSegments())-1 && slices.Contains(namesAtOpen, path.Base(s.Path)+segment.TxnIndexSuffix)
		if indexFrom < end && s.End() > indexFrom || mayBeOutdated {
			if err := s.CutAborted(max(indexFrom, s.Base)); err != nil {
				return err
			}
		}
	}
	l.mu.producers.live = l.liveProducers.Load()
	if err := l.replayLocked(from, end, indexFrom); err != nil {
		return err
	}
	l.publishProducersLocked()
	return nil
}

// replayLocked applies the batches of idempotent producers in [from, end) to the producers and the
// transactions. It also adds aborted transactions to their index, if their marker is at or past
// indexFrom.
func (l *Log) replayLocked(from, end, indexFrom wire.Offset) error {
	now, wasDamaged := producerStamp(l.config.agreedTime()), l.suspect.damagedAt != noOffset
	isComplete, err := l.visitBatchesLocked(from, end, func(s *logSegment, h batch.Header) (err error) {
		l.mu.producers.dropsMirrored = h.LeaderEpoch().IsMirrored() && l.EpochAt(h.BaseOffset()).IsMirrored()
		for _, e := range replayBatch(&l.mu.producers, &l.transactions, &l.mu.staging, h, now) {
			if e.Last >= indexFrom {
				err = errors.Join(err, s.AddAborted(e))
			}
		}
		return err
	})
	if wasDamaged {
		return nil // the log refuses appends until it is cut, and the cut replays the batches again
	}
	if err == nil && !isComplete && l.suspect.damagedAt == noOffset {
		// All records are deleted. A transaction whose marker was not read must not stay open.
		l.mu.producers.reset()
		l.transactions.reset()
	}
	return err
}

// visitBatchesLocked calls visit with each batch that has records in [from, end). At a damaged
// batch it stops, and marks the log as damaged, unless all records below end are deleted. It may be
// the first to find this damage, because recovery does not verify the records below the recovery
// point.
func (l *Log) visitBatchesLocked(from, end wire.Offset, visit func(*logSegment, batch.Header) error) (isComplete bool, _ error) {
	segments := l.currentSegments()
	if from >= end {
		return true, nil
	}
	for _, s := range segments[max(findSegment(segments, from), 0):] {
		sound, err := s.VisitBatches(from, end, func(h batch.Header, _ int64) error { return visit(s, h) })
		if errors.Is(err, ErrCorrupt) {
			at := max(sound.Offset, l.Start())
			if at >= end {
				return false, nil
			}
			return false, l.suspect.markDamagedLocked(at, fmt.Sprintf("corruption at offset %d: %v", at, err))
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
