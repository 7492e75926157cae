package segment

import (
	"errors"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// IndexCheck compares the .index file and the .timeindex file of a sealed segment with its batches,
// and makes the entries that the files should have. The zero IndexCheck checks nothing.
type IndexCheck struct {
	segment  *Segment // nil: nothing is checked
	interval int64
	isWrong  bool
	offsets  []byte         // entries of the .index file that are yet to be found in the log
	times    []byte         // the same of the .timeindex file
	lastTime wire.Timestamp // of the last .timeindex entry that was found in the log
	entries  indexEntries   // that the files should have
}

// CheckIndexes begins a check. The parameter interval is the number of bytes between two index
// entries, as for [Writer.Append]. If the segment has its indexes in memory, nothing is checked,
// because the files are not used before the next start.
func (s *Segment) CheckIndexes(interval int64) (x IndexCheck, err error) {
	if s.isIndexInMemory() {
		return x, nil
	}
	x = IndexCheck{segment: s, interval: interval, entries: indexEntries{maxTimestamp: wire.NoTimestamp, maxTimestampAt: s.Base}}
	if x.offsets, err = readIfExists(s.dir.FS, s.Path+IndexSuffix); err == nil {
		x.times, err = readIfExists(s.dir.FS, s.Path+TimeIndexSuffix)
	}
	if IsDamage(err) || errors.Is(err, vfs.ErrTooLarge) || x.offsets == nil || x.times == nil {
		x.isWrong, err = true, nil
	}
	return x, err
}

// Visit checks the entries for a batch. Each batch must be given, in the order of the log.
func (x *IndexCheck) Visit(h batch.Header, position int64) {
	s := x.segment
	if s == nil {
		return
	}
	x.entries.add(s.Base, h, position, x.interval)
	if x.isWrong {
		return
	}
	if len(x.offsets) >= format.OffsetEntrySize {
		switch e := decodeOffsetEntry(x.offsets); {
		case int64(e.position) == position && e.offset == s.relative(h.LastOffset()):
			x.offsets = x.offsets[format.OffsetEntrySize:]
		case int64(e.position) <= position, e.offset <= s.relative(h.LastOffset()):
			x.isWrong = true
		}
	}
	// A time entry names the first batch that has the largest timestamp so far.
	if len(x.times) >= format.TimeEntrySize {
		switch e := decodeTimeEntry(x.times); {
		case e == timeEntry{x.entries.maxTimestamp, s.relative(x.entries.maxTimestampAt)} && x.entries.maxTimestampAt == h.LastOffset():
			x.times, x.lastTime = x.times[format.TimeEntrySize:], e.timestamp
		case e.offset <= s.relative(h.LastOffset()):
			x.isWrong = true
		}
	}
}

// Finish is called after all batches were visited. It reports whether the files are right. For
// that, the last entry of the .timeindex file must have the largest timestamp of the segment,
// because retention reads it there.
func (x *IndexCheck) Finish() bool {
	if x.segment == nil {
		return true
	}
	x.entries.addMaxTime(x.segment.Base)
	return !x.isWrong && len(x.offsets) == 0 && len(x.times) == 0 && x.lastTime == max(x.entries.maxTimestamp, 0)
}

// Repair writes new index files. From then on, searches use the entries in memory. A search that
// has begun continues to read the old file. After an error, a new check is needed. The caller makes
// sure that no sync, cut or replacement of the segment runs meanwhile.
func (x *IndexCheck) Repair() error {
	s, index := x.segment, &x.segment.index
	offsets, times := x.entries.encode(0, 0)
	index.mu.Lock()
	index.mu.inMemory, index.mu.offsets, index.mu.times = true, x.entries.offsets, x.entries.times
	index.mu.offsetsWritten, index.mu.timesWritten = len(x.entries.offsets), len(x.entries.times)
	index.mu.Unlock()
	err := vfs.WriteFile(s.dir.FS, s.Path+IndexSuffix, offsets)
	index.offsetFile.drop(s.dir.Files)
	if err == nil {
		err = vfs.WriteFile(s.dir.FS, s.Path+TimeIndexSuffix, times)
		index.timeFile.drop(s.dir.Files)
	}
	if err != nil {
		// The entries in memory are dropped, and searches use the files again. Otherwise the next
		// check would skip this segment, because its indexes are in memory, and would not find the
		// wrong files.
		index.mu.Lock()
		defer index.mu.Unlock()
		index.useFilesLocked(0, 0)
		index.mu.checked = false
	}
	return err
}
