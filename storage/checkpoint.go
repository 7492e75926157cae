package storage

import (
	"fmt"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// wantsSnapshotLocked reports whether a checkpoint should write a snapshot of the producers.
// Without a snapshot, the next start reads all batches, and does not know when the
// producers last wrote. If there are no producers and few records, the next start is as quick
// without a snapshot. A checkpoint then writes none, since there may be thousands of such logs.
func (l *Log) wantsSnapshotLocked() bool {
	return len(l.mu.producers.states) > 0 || l.mu.producers.hasDropped || !l.isSmallLocked()
}

// isSmallLocked reports whether the log is so small that all its batches can be read
// quickly.
func (l *Log) isSmallLocked() bool {
	return len(l.currentSegments()) == 1 && l.Size() <= 8*int64(l.mu.options.IndexInterval)
}

// Checkpoint makes all appended records durable. It then writes the files that recovery would
// otherwise rebuild from the records, and returns the new recovery point. Recovery does not verify
// the records below the recovery point. If the disk has no room for these files, [IsFull] returns
// true for the error, the log stays open, and the previous recovery point is still valid. The next
// call of Checkpoint tries again.
func (l *Log) Checkpoint() (wire.Offset, error) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	if err := l.checkOpenLocked(); err != nil {
		l.mu.Unlock()
		return 0, err
	}
	point, active := l.End(), l.activeLocked()
	var newSnapshot *snapshot
	lastSnapshot := l.snapshots.last
	if point > l.snapshots.last && l.wantsSnapshotLocked() {
		newSnapshot = &snapshot{point, l.mu.producers.encodeSnapshot()}
		l.snapshots.last = point
	}
	dirMade := l.mu.dirMade
	l.mu.Unlock()
	if err := l.syncer.syncLocked(); err != nil {
		return 0, err
	}
	if !dirMade {
		return point, nil
	}
	err := l.writeCheckpoint(active, newSnapshot)
	if err == nil {
		return point, nil
	}
	err = fmt.Errorf("checkpoint %s: %w", l.config.Dir, err)
	if !IsFull(err) {
		return 0, l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.snapshots.last == point {
		l.snapshots.last = lastSnapshot
	}
	return 0, err
}

// writeCheckpoint writes the active segment's indexes, the leader epochs and, unless newSnapshot is
// nil, the new snapshot. After that it removes the snapshot of the previous checkpoint, which is
// not needed any more unless a segment starts at it.
func (l *Log) writeCheckpoint(active *logSegment, newSnapshot *snapshot) error {
	if err := l.checkRoom(); err != nil {
		return err
	}
	if active != nil && !active.deleted.Load() {
		if err := active.FlushIndexes(false); err != nil {
			return err
		}
	}
	if b := l.epochs.encode(); b != nil {
		if err := l.writeEpochs(b); err != nil {
			l.epochs.markChanged()
			return err
		}
	}
	if newSnapshot == nil {
		return nil
	}
	if err := l.snapshots.write(*newSnapshot); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshots.replaceCheckpointLocked(newSnapshot.offset, l.currentSegments())
}

func (l *Log) checkRoom() error {
	if l.config.CheckRoom == nil {
		return nil
	}
	return l.config.CheckRoom()
}

// writeEpochs writes what [epochCache.encode] has returned, durably.
func (l *Log) writeEpochs(content []byte) error {
	return vfs.WriteFile(l.config.FS, l.config.Dir+"/"+format.EpochsFile, format.AddChecksum(content))
}
