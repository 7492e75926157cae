package storage

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// hidesEpochStart reports whether one of the epochs starts within a gap that compaction has left
// before one of the batches, or at the end of that gap. The batches follow the offset next.
// Recovery cannot find such a start from the batches, and would assume an earlier one. A consumer
// or a mirror that asks where the epoch before it ends would then conclude that records were lost.
func hidesEpochStart(batches []byte, next wire.Offset, epochs []wire.EpochStart) bool {
	for _, e := range epochs {
		for next < e.Start {
			h, rest, err := batch.Next(batches)
			if err != nil {
				return false
			}
			if e.Start <= h.BaseOffset() {
				return true
			}
			batches, next = rest, h.NextOffset()
		}
	}
	return false
}

// storeEpochsAheadLocked writes the file of the epochs with those of a source, before the batches
// of that source are appended. The caller holds l.syncing too, as each writer of the file does. It
// keeps l.mu until it has appended, or a checkpoint could write the file without these epochs.
func (l *Log) storeEpochsAheadLocked(epochs []wire.EpochStart) error {
	if err := l.checkWritableLocked(); err != nil {
		return err
	}
	var ahead epochCache
	l.epochs.mu.Lock()
	ahead.mu.entries = slices.Clone(l.epochs.mu.entries)
	l.epochs.mu.Unlock()
	for _, e := range epochs {
		ahead.assign(e.Epoch, max(e.Start, l.End()))
	}
	ahead.markChanged()
	l.epochs.markChanged() // the append may fail, and the next checkpoint then corrects the file
	err := l.makeDirLocked()
	if err == nil {
		err = l.writeEpochs(ahead.encode())
	}
	if err != nil {
		return l.failUnlessFull(fmt.Errorf("store the leader epochs of %s: %w", l.config.Dir, err))
	}
	return nil
}
