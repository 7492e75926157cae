package storage

import "github.com/kraftgo/kraftgo/wire"

// minFreedByRoll keeps the commits on a full disk from making many small segments.
const minFreedByRoll = 1 << 20

// FreeSpace is [Log.Retain] for a full disk, where no append begins a new segment. So it also deletes
// the active segment if all its records are below the start, or seals it for compaction. It removes
// the files of deleted segments without their delay.
func (d Deleter) FreeSpace(highWatermark wire.Offset) error {
	l := d.Log
	if _, err := l.retain(highWatermark, l.Start()); ignoreFull(err) != nil {
		return err
	}
	segments := l.currentSegments()
	if n := len(segments); n > 0 && segments[n-1].Size() >= minFreedByRoll && l.Options().Compaction != nil {
		_ = l.Roll() // a log that fails reports that itself
	}
	_, err := l.emptyTrash(true)
	return err
}
