package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sort"
	"sync"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// MinIndexBytes is the lowest limit that may be set for the size of an index file. It is the size
// of a .timeindex file with one entry. An entry of an .index file is smaller.
const MinIndexBytes = format.TimeEntrySize

// RecentBatches is how many of the last appended batches are found without the index.
const RecentBatches = 64

const (
	maxIndexFileBytes = 1 << 30
)

// unread stands for a timestamp that must first be read from the files.
const unread wire.Timestamp = -2

// sparseIndex is the offset index and the time index of one segment. While batches are appended to
// the segment, the index is in memory, and so are the positions of the last few batches. After the
// segment was sealed, the entries are written to files, and searches read the files.
//
// Both indexes ascend strictly in all fields, except that consecutive time entries may have the
// same offset.
type sparseIndex struct {
	offsetFile, timeFile fileSlot

	// rebuilding is held while the index is rebuilt from the log, which reads files.
	rebuilding sync.Mutex

	// mu is a leaf lock.
	mu struct {
		sync.Mutex
		inMemory bool // offsets and times are complete
		checked  bool // the files were checked, and fileEntries is set
		// indexEntries.maxTimestamp is `unread` until it was read from the files.
		indexEntries
		offsetsWritten int                          // how many of offsets are in the file
		timesWritten   int                          // how many of times are in the file
		fileEntries    struct{ offsets, times int } // how many entries each file has
		// recent is a ring of the positions of the last batches. In these entries, the field offset
		// is the base offset of the batch, and not its last offset.
		recent     []offsetEntry
		recentNext int // index of the oldest entry of a full ring, which is overwritten next
	}
}

// addRecentLocked adds the position of a batch to the ring of recent batches.
func (x *sparseIndex) addRecentLocked(e offsetEntry) {
	if x.mu.recent == nil {
		x.mu.recent = make([]offsetEntry, 0, RecentBatches)
	}
	if len(x.mu.recent) < RecentBatches {
		x.mu.recent = append(x.mu.recent, e)
		return
	}
	x.mu.recent[x.mu.recentNext] = e
	x.mu.recentNext = (x.mu.recentNext + 1) % RecentBatches
}

// recentAt returns the position of the batch with that relative base offset, if the batch is in the
// ring of recent batches.
func (x *sparseIndex) recentAt(relative int32) (int64, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := len(x.mu.recent) - 1; i >= 0; i-- {
		e := x.mu.recent[(x.mu.recentNext+i)%len(x.mu.recent)]
		if e.offset == relative {
			return int64(e.position), true
		}
		if e.offset < relative {
			break
		}
	}
	return 0, false
}

// searchBlockEntries is the maximum number of entries that a search in an index file reads at
// once.
const searchBlockEntries = 512

// searchFile finds the last entry for which the function `below` returns true, among n ascending
// entries of a file. It copies that entry to the slice `last`. found is false if there is no such
// entry.
func searchFile(f io.ReaderAt, n, entrySize int, last []byte, below func(entry []byte) bool) (found bool, err error) {
	pooled := headerBuffers.Get().(*[]byte)
	defer headerBuffers.Put(pooled)
	// `below` returns true for all entries before `from`, and false from `to` on.
	from, to := 0, n
	for to-from > searchBlockEntries {
		middle := from + (to-from)/2
		b := (*pooled)[:entrySize]
		if _, err := f.ReadAt(b, int64(middle)*int64(entrySize)); err != nil {
			return false, fmt.Errorf("read index entry %d: %w", middle, err)
		}
		if below(b) {
			from, found = middle+1, true
			copy(last, b)
		} else {
			to = middle
		}
	}
	b := (*pooled)[:(to-from)*entrySize]
	if len(b) == 0 {
		return found, nil
	}
	if _, err := f.ReadAt(b, int64(from)*int64(entrySize)); err != nil {
		return false, fmt.Errorf("read index entries %d to %d: %w", from, to, err)
	}
	i := sort.Search(to-from, func(i int) bool { return !below(b[i*entrySize:]) })
	if i > 0 {
		copy(last, b[(i-1)*entrySize:i*entrySize])
		found = true
	}
	return found, nil
}

// floorOffset returns the last entry at or below a relative offset. If there is no such entry, it
// returns the zero entry, which stands for the segment's start.
func (s *Segment) floorOffset(relative int32) (offsetEntry, error) {
	return s.findOffset(func(e offsetEntry) bool { return e.offset <= relative })
}

// floorPosition returns the last entry at or below a position. If there is no such entry, it
// returns the zero entry.
func (s *Segment) floorPosition(position int64) (offsetEntry, error) {
	return s.findOffset(func(e offsetEntry) bool { return int64(e.position) <= position })
}

func (s *Segment) findOffset(below func(offsetEntry) bool) (offsetEntry, error) {
	x := &s.index
	if err := s.ensureIndex(); err != nil {
		return offsetEntry{}, err
	}
	x.mu.Lock()
	if x.mu.inMemory {
		defer x.mu.Unlock()
		i := sort.Search(len(x.mu.offsets), func(i int) bool { return !below(x.mu.offsets[i]) })
		if i == 0 {
			return offsetEntry{}, nil
		}
		return x.mu.offsets[i-1], nil
	}
	n := x.mu.fileEntries.offsets
	x.mu.Unlock()
	if n == 0 {
		return offsetEntry{}, nil
	}
	f, err := x.offsetFile.acquire(s.dir.Files, s.Path+IndexSuffix, false)
	if err != nil {
		return offsetEntry{}, err
	}
	defer f.Release()
	var last [format.OffsetEntrySize]byte
	found, err := searchFile(f, n, format.OffsetEntrySize, last[:], func(b []byte) bool { return below(decodeOffsetEntry(b)) })
	if err != nil || !found {
		return offsetEntry{}, err
	}
	return decodeOffsetEntry(last[:]), nil
}

// timeEntryBelow returns the last time entry whose timestamp is below t. ok is false if there is no
// such entry.
func (s *Segment) timeEntryBelow(t wire.Timestamp) (found timeEntry, ok bool, err error) {
	x := &s.index
	if err := s.ensureIndex(); err != nil {
		return found, false, err
	}
	x.mu.Lock()
	if x.mu.inMemory {
		defer x.mu.Unlock()
		i := sort.Search(len(x.mu.times), func(i int) bool { return x.mu.times[i].timestamp >= t })
		if i == 0 {
			return found, false, nil
		}
		return x.mu.times[i-1], true, nil
	}
	n := x.mu.fileEntries.times
	x.mu.Unlock()
	if n == 0 {
		return found, false, nil
	}
	f, err := x.timeFile.acquire(s.dir.Files, s.Path+TimeIndexSuffix, false)
	if err != nil {
		return found, false, err
	}
	defer f.Release()
	var last [format.TimeEntrySize]byte
	ok, err = searchFile(f, n, format.TimeEntrySize, last[:], func(b []byte) bool { return decodeTimeEntry(b).timestamp < t })
	if err != nil || !ok {
		return found, false, err
	}
	return decodeTimeEntry(last[:]), true, nil
}

// lastTime returns the last entry of the time index.
func (s *Segment) lastTime() (timeEntry, bool, error) {
	return s.timeEntryBelow(1<<63 - 1)
}

func readOffsetEntry(f io.ReaderAt, i int) (offsetEntry, error) {
	var b [format.OffsetEntrySize]byte
	if _, err := f.ReadAt(b[:], int64(i)*format.OffsetEntrySize); err != nil {
		return offsetEntry{}, fmt.Errorf("read index entry %d: %w", i, err)
	}
	return decodeOffsetEntry(b[:]), nil
}

func readTimeEntry(f io.ReaderAt, i int) (timeEntry, error) {
	var b [format.TimeEntrySize]byte
	if _, err := f.ReadAt(b[:], int64(i)*format.TimeEntrySize); err != nil {
		return timeEntry{}, fmt.Errorf("read time index entry %d: %w", i, err)
	}
	return decodeTimeEntry(b[:]), nil
}

// ensureIndex makes sure that the index can be searched. If the index is not in memory,
// ensureIndex checks its files. If one of them is missing or damaged, it rebuilds the index from
// the log.
func (s *Segment) ensureIndex() error {
	x := &s.index
	x.mu.Lock()
	ready := x.mu.inMemory || x.mu.checked
	x.mu.Unlock()
	if ready {
		return nil
	}
	x.rebuilding.Lock()
	defer x.rebuilding.Unlock()
	x.mu.Lock()
	ready = x.mu.inMemory || x.mu.checked
	x.mu.Unlock()
	if ready {
		return nil
	}
	offsets, times, ok, err := s.checkIndexFiles()
	if err != nil {
		return err
	}
	if ok {
		x.mu.Lock()
		x.mu.checked, x.mu.fileEntries.offsets, x.mu.fileEntries.times = true, offsets, times
		x.mu.Unlock()
		return nil
	}
	return s.rebuildIndex(defaultIndexInterval)
}

// defaultIndexInterval is the number of bytes between two index entries if a search rebuilds a lost
// index. A search does not know the interval that the appends use.
const defaultIndexInterval = 4096

// checkIndexFiles checks the length and the last entry of both index files, and returns how many
// entries each has. ok is false if a file is missing or damaged.
func (s *Segment) checkIndexFiles() (offsets, times int, ok bool, err error) {
	size := s.size.Load()
	f, err := s.index.offsetFile.acquire(s.dir.Files, s.Path+IndexSuffix, false)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	defer f.Release()
	offsets, ok, err = countEntries(f, format.OffsetEntrySize)
	if !ok || err != nil {
		return 0, 0, false, err
	}
	if offsets > 0 {
		e, err := readOffsetEntry(f, offsets-1)
		if err != nil || e.offset < 0 || e.position <= 0 || int64(e.position) >= size {
			return 0, 0, false, err
		}
	}
	t, err := s.index.timeFile.acquire(s.dir.Files, s.Path+TimeIndexSuffix, false)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	defer t.Release()
	times, ok, err = countEntries(t, format.TimeEntrySize)
	if !ok || err != nil {
		return 0, 0, false, err
	}
	if times > 0 {
		e, err := readTimeEntry(t, times-1)
		if err != nil || e.timestamp <= 0 || e.offset < 0 {
			return 0, 0, false, err
		}
	} else if size > 0 {
		// A sealed segment has a time entry, unless no batch has a timestamp. So entries were
		// probably lost.
		return 0, 0, false, nil
	}
	return offsets, times, true, nil
}

func countEntries(f vfs.File, entrySize int64) (int, bool, error) {
	size, err := f.Size()
	return int(size / entrySize), size%entrySize == 0 && size <= maxIndexFileBytes, err
}

// rebuildIndex builds the index in memory from the log's batch headers. If a batch is damaged, the
// index ends before that batch. A read of later records then has to walk over the damaged batch,
// and returns an error.
func (s *Segment) rebuildIndex(interval int64) error {
	x := &s.index
	f, err := s.OpenLog()
	if err != nil {
		return err
	}
	defer f.Release()
	b := indexEntries{maxTimestamp: wire.NoTimestamp}
	if _, err := s.Walk(f, 0, s.size.Load(), func(h batch.Header, position int64) bool {
		b.add(s.Base, h, position, interval)
		return true
	}); err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	b.addMaxTime(s.Base)
	x.mu.Lock()
	x.mu.inMemory, x.mu.offsets, x.mu.times, x.mu.offsetsWritten, x.mu.timesWritten = true, b.offsets, b.times, 0, 0
	x.mu.Unlock()
	return nil
}
