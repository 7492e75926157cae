package segment

import (
	"errors"
	"io/fs"
	"sort"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// moveIndexToMemory makes sure that the index is in memory. It is called before the index changes,
// because only an index in memory can be changed.
func (s *Segment) moveIndexToMemory() error {
	if s.isIndexInMemory() {
		return nil
	}
	if err := s.ensureIndex(); err != nil || s.isIndexInMemory() {
		return err
	}
	return s.loadIndex(s.size.Load(), s.End())
}

func (s *Segment) isIndexInMemory() bool {
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	return s.index.mu.inMemory
}

// loadIndex reads the entries of the files into memory, where they can be changed. It stops reading
// a file at the first bad entry: one that is invalid, is not above the entry before it, or is for a
// batch at or past the position `size` or the offset `end`.
func (s *Segment) loadIndex(size int64, end wire.Offset) error {
	x := &s.index
	ob, err := readIfExists(s.dir.FS, s.Path+IndexSuffix)
	if err != nil {
		return err
	}
	tb, err := readIfExists(s.dir.FS, s.Path+TimeIndexSuffix)
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.offsets, x.mu.times = nil, nil
	limit := end - s.Base
	for ; len(ob) >= format.OffsetEntrySize; ob = ob[format.OffsetEntrySize:] {
		e := decodeOffsetEntry(ob)
		n := len(x.mu.offsets)
		x.mu.addOffset(e)
		if e.position <= 0 || e.offset < 0 || int64(e.position) >= size || wire.Offset(e.offset) >= limit || len(x.mu.offsets) == n {
			x.mu.offsets = x.mu.offsets[:n]
			break
		}
	}
	for ; len(tb) >= format.TimeEntrySize; tb = tb[format.TimeEntrySize:] {
		e := decodeTimeEntry(tb)
		n := len(x.mu.times)
		x.mu.addTime(e)
		if e.offset < 0 || wire.Offset(e.offset) >= limit || len(x.mu.times) == n {
			x.mu.times = x.mu.times[:n]
			break
		}
	}
	x.mu.inMemory, x.mu.offsetsWritten, x.mu.timesWritten = true, len(x.mu.offsets), len(x.mu.times)
	return nil
}

// readIfExists returns the content of a file, or nil if the file does not exist.
func readIfExists(fsys vfs.FS, name string) ([]byte, error) {
	b, err := vfs.ReadFile(fsys, name, maxIndexFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// cut removes all entries whose offset is `relative` or higher, and those whose position is
// `position` or higher. The index must be in memory.
func (x *sparseIndex) cut(relative int32, position int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.offsets = x.mu.offsets[:sort.Search(len(x.mu.offsets), func(i int) bool {
		return x.mu.offsets[i].offset >= relative || int64(x.mu.offsets[i].position) >= position
	})]
	x.mu.times = x.mu.times[:sort.Search(len(x.mu.times), func(i int) bool { return x.mu.times[i].offset >= relative })]
	x.mu.offsetsWritten, x.mu.timesWritten = min(x.mu.offsetsWritten, len(x.mu.offsets)), min(x.mu.timesWritten, len(x.mu.times))
	x.mu.recent, x.mu.recentNext = x.mu.recent[:0], 0
}

// IsIndexFull reports whether one of the index files has no room for another entry. Each file may
// have maxBytes. The time index must have room for two entries, because CompleteIndex adds one more
// when the segment is sealed.
func (s *Segment) IsIndexFull(maxBytes int) bool {
	x := &s.index
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.mu.offsets) >= maxBytes/format.OffsetEntrySize || len(x.mu.times) >= maxBytes/format.TimeEntrySize-1
}

// CompleteIndex adds the time entry with which the index of a segment ends. The largest timestamp
// must be known: see NewestTimestamp.
func (s *Segment) CompleteIndex() {
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	s.index.mu.addMaxTime(s.Base)
}

// flushIndex writes the entries that the index files lack, cuts off what else the files have, and
// makes them durable.
//
// If sealed is set, flushIndex then frees the memory of the index, and no append may change the
// index while flushIndex runs. If sealed is not set, appends may add entries meanwhile, which the
// next call writes. In that case, flushIndex creates no files for an index without an offset entry:
// the segment has so few records that they are read as quickly without an index, and there may be
// thousands of such segments.
func (s *Segment) flushIndex(sealed bool) error {
	x := &s.index
	x.mu.Lock()
	if !x.mu.inMemory {
		x.mu.Unlock()
		return nil
	}
	create := sealed || len(x.mu.offsets) > 0
	fromOffsetEntry, fromTimeEntry := x.mu.offsetsWritten, x.mu.timesWritten
	entries := x.mu.indexEntries // appends may add entries meanwhile, but change none of these
	x.mu.Unlock()

	offsets, times := entries.encode(fromOffsetEntry, fromTimeEntry)
	if err := s.writeTail(&x.offsetFile, IndexSuffix, offsets, fromOffsetEntry*format.OffsetEntrySize, create); err != nil {
		return err
	}
	if err := s.writeTail(&x.timeFile, TimeIndexSuffix, times, fromTimeEntry*format.TimeEntrySize, create); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if create {
		x.mu.offsetsWritten, x.mu.timesWritten = len(entries.offsets), len(entries.times)
	}
	if sealed {
		x.useFilesLocked(len(entries.offsets), len(entries.times))
	}
	return nil
}

// useFilesLocked frees the memory of the index. From then on, searches read the files, which have
// the given numbers of entries.
func (x *sparseIndex) useFilesLocked(offsets, times int) {
	x.mu.inMemory, x.mu.checked = false, true
	x.mu.fileEntries.offsets, x.mu.fileEntries.times = offsets, times
	x.mu.offsets, x.mu.times, x.mu.recent = nil, nil, nil
	x.mu.recentNext = 0
}

// writeTail writes b at position `at` of an index file, cuts the file off after b, and makes the
// file durable. Without the cut, entries from before a truncation could remain, and recovery trusts
// all entries for offsets below the recovery point. If the file does not exist, writeTail creates
// it if create is set, and otherwise does nothing.
func (s *Segment) writeTail(slot *fileSlot, suffix string, b []byte, at int, create bool) error {
	name := s.Path + suffix
	f, err := slot.acquire(s.dir.Files, name, false)
	if errors.Is(err, fs.ErrNotExist) {
		if !create {
			return nil
		}
		f, err = slot.acquire(s.dir.Files, name, true)
	}
	if err != nil {
		return err
	}
	defer f.Release()
	if len(b) > 0 {
		if _, err := f.WriteAt(b, int64(at)); err != nil {
			return err
		}
	}
	if err := f.Truncate(int64(at + len(b))); err != nil {
		return err
	}
	return f.Sync()
}
