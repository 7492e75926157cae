package storage

import "github.com/kraftgo/kraftgo/wire"

// minFreedByRoll keeps the commits on a full disk from making many small segments.
const minFreedByRoll = 1 << 20

// FreeSpace is [Deleter.FreeDeleted] for a full disk, where no append begins a new segment. So it also
// seals the active segment for compaction.
func (d Deleter) FreeSpace(highWatermark wire.Offset) error {
	if err := d.FreeDeleted(highWatermark); err != nil {
		return err
	}
	l := d.Log
	segments := l.currentSegments()
	if n := len(segments); n > 0 && segments[n-1].Size() >= minFreedByRoll && l.Options().Compaction != nil {
		_ = l.Roll() // a log that fails reports that itself
	}
	return nil
}

// FreeDeleted is [Log.Retain] for a disk that is low on space. It also deletes the active segment if all
// its records are below the start, and removes the files of deleted segments without their delay.
func (d Deleter) FreeDeleted(highWatermark wire.Offset) error {
	l := d.Log
	if _, err := l.retain(highWatermark, l.Start()); ignoreFull(err) != nil {
		return err
	}
	_, err := l.emptyTrash(true)
	return err
}
