package disk

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// restorer copies entries of the write-ahead log into the segments that lack them.
type restorer struct {
	d           *Disk
	dirNameUses map[string]int // how many replicas of the manifest have this directory name
	// fillsOnly keeps all bytes that the segments have. In a corrupt write-ahead log, an entry may
	// have lost its void.
	fillsOnly bool

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		segments map[segmentKey]segmentState
		ownsDir  map[wire.TopicIDPartition]bool // whether the replica's directory belongs to it
		bytes    int64
	}
}

type segmentKey struct {
	replica wire.TopicIDPartition
	base    wire.Offset
}

// segmentState says what restorer has done with a segment so far. The states are in ascending
// order: a segment never goes back to a lower one.
type segmentState int

const (
	segmentSame    segmentState = iota // the file had all entries
	segmentChanged                     // the file lacked entries, which were written to it
	// segmentSkipped: the file is missing, or lacks bytes before an entry. No more entries are
	// written to it.
	segmentSkipped
)

// segmentEntries are entries for one segment, in the order in which they were added.
type segmentEntries struct {
	key     segmentKey
	entries []wal.Entry
}

// suspectAfterWALDamage marks all replicas that have files, also in the report, if a corrupt
// write-ahead log was needed. Nothing says whose records the damaged groups had.
func (d *Disk) suspectAfterWALDamage(r *Report) error {
	// Restored bytes show a lost page cache also without a reboot, as on a volume that was attached again.
	if len(r.WALDamage) == 0 || !r.Lossy && r.Restored == 0 {
		return nil
	}
	for key, report := range r.Replicas {
		if !d.manifest.entries[key].hadFiles {
			continue
		}
		log := d.Log(key)
		if err := log.MarkSuspect("the write-ahead log was corrupt after a power loss, and may have had the newest records"); err != nil {
			return err
		}
		report.Suspect = log.Suspect()
		r.Replicas[key] = report
	}
	return nil
}

// restore copies the entries of the write-ahead log into the segments that lack them, and syncs
// these segments. It returns how many bytes were missing. Segments that do not exist were deleted
// after the entry was added, and are skipped. At most Options.Openers files are open at a time.
//
// restore runs before the logs are opened. So a log finds its records in its own files, as if it
// had synced these files itself.
func (d *Disk) restore(isCorrupt bool) (int64, error) {
	r := restorer{d: d, fillsOnly: isCorrupt, dirNameUses: map[string]int{}}
	r.mu.segments, r.mu.ownsDir = map[segmentKey]segmentState{}, map[wire.TopicIDPartition]bool{}
	for _, e := range d.manifest.entries {
		r.dirNameUses[e.DirName()]++
	}
	err := wal.Replay(d.options.FS, d.options.Dir, d.uuid, r.apply)
	if err == nil {
		err = r.sync()
	}
	if err != nil {
		return 0, fmt.Errorf("restore from the write-ahead log: %w", err)
	}
	return r.mu.bytes, nil
}

// apply writes entries to their segments, several segments at a time.
func (r *restorer) apply(entries []wal.Entry) error {
	indexes := map[segmentKey]int{}
	var all []segmentEntries
	for _, e := range entries {
		key := segmentKey{e.Key, e.Base}
		i, known := indexes[key]
		if !known {
			i = len(all)
			indexes[key] = i
			all = append(all, segmentEntries{key: key})
		}
		all[i].entries = append(all[i].entries, e)
	}
	return inParallel(r.d.options.Openers, all, r.writeMissing)
}

// writeMissing writes the entries that a segment lacks.
func (r *restorer) writeMissing(p segmentEntries) error {
	r.mu.Lock()
	previousState := r.mu.segments[p.key]
	r.mu.Unlock()
	if previousState == segmentSkipped {
		return nil
	}
	f, err := r.open(p.key)
	if err != nil {
		return err
	}
	newState, written := segmentSkipped, int64(0)
	if f != nil {
		newState, written, err = restoreSegment(f, p.entries, r.fillsOnly)
		err = errors.Join(err, f.Close())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.segments[p.key] = max(previousState, newState)
	r.mu.bytes += written
	return err
}

// maxReadBytes is how much of a segment is read at once.
const maxReadBytes = 1 << 20

// restoreSegment writes to f, a segment's file, the entries that are not in it.
func restoreSegment(f vfs.File, entries []wal.Entry, fillsOnly bool) (state segmentState, written int64, err error) {
	size, err := f.Size()
	if err != nil {
		return state, 0, err
	}
	var buf []byte
	for len(entries) > 0 {
		n, from, to := countContiguous(entries)
		if from > size {
			// The bytes between the file's end and this entry are lost. They were not durable when
			// the entry was added, so no client got an acknowledgement for them. Nor did a client
			// get one for the entry, because a record is acknowledged only when all records before
			// it are durable too.
			return segmentSkipped, written, f.Sync()
		}
		have := min(to, size) - from
		buf = slices.Grow(buf[:0], int(have))[:have]
		if have > 0 {
			if _, err := f.ReadAt(buf, from); err != nil {
				return state, written, err
			}
		}
		for _, e := range entries[:n] {
			at, length := e.Position-from, int64(len(e.Bytes))
			if at+length <= have && bytes.Equal(buf[at:at+length], e.Bytes) {
				continue
			}
			if fillsOnly && !isTornCopy(buf[min(at, have):min(at+length, have)], e.Bytes) {
				return segmentSkipped, written, f.Sync()
			}
			if _, err := f.WriteAt(e.Bytes, e.Position); err != nil {
				return state, written, err
			}
			state, written = segmentChanged, written+length
		}
		size, entries = max(size, to), entries[n:]
	}
	return state, written, nil
}

// isTornCopy reports whether each stored byte is the original one, or was never written.
func isTornCopy(stored, original []byte) bool {
	for i, b := range stored {
		if b != 0 && b != original[i] {
			return false
		}
	}
	return true
}

// countContiguous returns how many of the first entries follow each other in the file without a
// gap, and the range of file positions that they cover. Unless it is a single entry, the range has
// at most maxReadBytes.
func countContiguous(entries []wal.Entry) (n int, from, to int64) {
	from = entries[0].Position
	for to = from; n < len(entries); n++ {
		e := &entries[n]
		if e.Position != to || n > 0 && to-from+int64(len(e.Bytes)) > maxReadBytes {
			break
		}
		to += int64(len(e.Bytes))
	}
	return n, from, to
}

// sync syncs the segments that were changed.
func (r *restorer) sync() error {
	var changed []segmentKey
	for key, state := range r.mu.segments {
		if state == segmentChanged {
			changed = append(changed, key)
		}
	}
	slices.SortFunc(changed, func(a, b segmentKey) int {
		return cmp.Or(bytes.Compare(a.replica.Topic[:], b.replica.Topic[:]), cmp.Compare(a.replica.Partition, b.replica.Partition), cmp.Compare(a.base, b.base))
	})
	return inParallel(r.d.options.Openers, changed, func(key segmentKey) error {
		f, err := r.open(key)
		if err != nil || f == nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// open opens a segment's file. It returns nil if the file does not exist or belongs to another
// replica.
func (r *restorer) open(key segmentKey) (vfs.File, error) {
	fsys := r.d.options.FS
	entry := r.d.manifest.entries[key.replica]
	if entry == nil {
		return nil, nil
	}
	dir := r.d.options.Dir + "/" + entry.DirName()
	if ours, err := r.owns(key.replica, entry, dir); err != nil || !ours {
		return nil, err
	}
	f, err := fsys.Open(storage.SegmentFile(dir, key.base))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return f, err
}

// owns reports whether a directory belongs to a replica. If the files in the directory do not have
// the topic id, the directory belongs to the replica unless another replica has the same directory
// name.
func (r *restorer) owns(key wire.TopicIDPartition, e *entry, dir string) (bool, error) {
	r.mu.Lock()
	ours, known := r.mu.ownsDir[key]
	r.mu.Unlock()
	if known {
		return ours, nil
	}
	ours, isNamed, err := storage.Owns(r.d.options.FS, dir, key)
	if err != nil {
		return false, err
	}
	ours = ours && (isNamed || r.dirNameUses[e.DirName()] == 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.ownsDir[key] = ours
	return ours, nil
}
