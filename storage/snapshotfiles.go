package storage

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// snapshot is the content of a producer snapshot file that is yet to be written.
type snapshot struct {
	offset wire.Offset
	bytes  []byte
}

// snapshotFiles has the producer snapshots of a log: their files, and those yet to be written.
type snapshotFiles struct {
	fs  vfs.FS
	dir string

	// The fields from here on are guarded by Log.mu.

	pending []snapshot // taken and not yet written
	// last is the offset of the newest snapshot, written or not. If there is none, it
	// is the offset at which the log's first segment starts.
	last wire.Offset
	// checkpoint is the offset of the producer snapshot that the next checkpoint
	// replaces. The checkpoint removes the file of that snapshot, unless a segment starts at
	// its offset: the snapshot at the start of a segment stays as long as the segment.
	// noOffset: none.
	checkpoint wire.Offset
}

func (f *snapshotFiles) path(o wire.Offset) string {
	return segment.Path(f.dir, o) + format.SnapshotSuffix
}

func (f *snapshotFiles) write(p snapshot) error {
	return vfs.WriteFile(f.fs, f.path(p.offset), p.bytes)
}

// offsets returns the offsets of the producer snapshots in the log's directory, in
// ascending order. The parameter names is opener.names while Open runs; nil: the directory is listed.
func (f *snapshotFiles) offsets(names []string) ([]wire.Offset, error) {
	if names == nil {
		var err error
		if names, err = f.fs.List(f.dir); err != nil {
			return nil, err
		}
	}
	var offsets []wire.Offset
	for _, name := range names {
		if o, suffix, ok := segment.ParseName(name); ok && suffix == format.SnapshotSuffix {
			offsets = append(offsets, o)
		}
	}
	return offsets, nil // ascending, since the names are sorted
}

// removeAll removes all producer snapshots. The parameter names is that of offsets.
func (f *snapshotFiles) removeAll(names []string) error {
	offsets, err := f.offsets(names)
	for i := 0; err == nil && i < len(offsets); i++ {
		err = removeIfExists(f.fs, f.path(offsets[i]))
	}
	return err
}

// addLocked adds a snapshot that the next sync writes.
func (f *snapshotFiles) addLocked(p snapshot) {
	f.pending = append(f.pending, p)
	f.last = p.offset
}

// takePendingLocked returns the snapshots that are yet to be written. The caller writes them.
func (f *snapshotFiles) takePendingLocked() []snapshot {
	pending := f.pending
	f.pending = nil
	return pending
}

// writePendingLocked writes the pending snapshots. After an error, the unwritten ones stay pending.
func (f *snapshotFiles) writePendingLocked() error {
	for ; len(f.pending) > 0; f.pending = f.pending[1:] {
		if err := f.write(f.pending[0]); err != nil {
			return err
		}
	}
	return nil
}

// cutPendingLocked forgets the pending snapshots past the offset at which the log was cut.
func (f *snapshotFiles) cutPendingLocked(end wire.Offset) {
	f.pending = slices.DeleteFunc(f.pending, func(p snapshot) bool { return p.offset > end })
}

// resetLocked forgets all snapshots of a log that is now empty, and starts at the given offset.
func (f *snapshotFiles) resetLocked(start wire.Offset) {
	f.pending, f.last, f.checkpoint = nil, start, noOffset
}

// replaceCheckpointLocked notes that a checkpoint has written the snapshot at an offset. It removes
// the snapshot of the previous checkpoint, unless one of the segments starts at it.
func (f *snapshotFiles) replaceCheckpointLocked(offset wire.Offset, segments []*logSegment) error {
	previous := f.checkpoint
	f.checkpoint = offset
	if previous == noOffset || slices.ContainsFunc(segments, func(s *logSegment) bool { return s.Base == previous }) {
		return nil
	}
	return removeIfExists(f.fs, f.path(previous))
}
