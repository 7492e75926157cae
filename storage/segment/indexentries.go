package segment

import (
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// offsetEntry is an entry of an offset index. The field offset is the last offset of the batch at
// that position, relative to the segment's base.
type offsetEntry struct{ offset, position int32 }

// timeEntry is an entry of a time index. The field timestamp is the largest timestamp in the
// segment so far. The field offset is the last offset of the batch that has it, relative to the
// segment's base.
type timeEntry struct {
	timestamp wire.Timestamp
	offset    int32
}

// indexEntries has the entries of a segment's offset index and time index, and decides which
// batches get one.
type indexEntries struct {
	offsets []offsetEntry
	times   []timeEntry
	// bytesSinceEntry is the size of the batch that has the last offset entry, and of all batches
	// after it.
	bytesSinceEntry int64
	// maxTimestamp is the largest timestamp of the batches, and maxTimestampAt is the last offset
	// of the batch that has it.
	maxTimestamp   wire.Timestamp
	maxTimestampAt wire.Offset
}

// add is called for each batch of a segment, in their order. It adds an entry to each index if more
// than `interval` bytes were added since the last one. The parameter base is the offset at which
// the segment starts.
func (x *indexEntries) add(base wire.Offset, h batch.Header, position, interval int64) {
	if t := h.MaxTimestamp(); t > x.maxTimestamp {
		x.maxTimestamp, x.maxTimestampAt = t, h.LastOffset()
	}
	if x.bytesSinceEntry > interval {
		x.addOffset(offsetEntry{int32(h.LastOffset() - base), int32(position)})
		x.addMaxTime(base)
		x.bytesSinceEntry = 0
	}
	x.bytesSinceEntry += int64(h.Size())
}

// addMaxTime adds a time entry for the largest timestamp so far. It is also called after the last
// batch of the segment.
func (x *indexEntries) addMaxTime(base wire.Offset) {
	x.addTime(timeEntry{x.maxTimestamp, int32(x.maxTimestampAt - base)})
}

// addOffset adds an entry to the offset index if the entry is above the last one.
func (x *indexEntries) addOffset(e offsetEntry) {
	if n := len(x.offsets); n == 0 || (e.offset > x.offsets[n-1].offset && e.position > x.offsets[n-1].position) {
		x.offsets = append(x.offsets, e)
	}
}

// addTime adds an entry to the time index if the entry has a timestamp and is above the last one.
func (x *indexEntries) addTime(e timeEntry) {
	if e.timestamp < 0 {
		return
	}
	if n := len(x.times); n == 0 || (e.timestamp > x.times[n-1].timestamp && e.offset >= x.times[n-1].offset) {
		x.times = append(x.times, e)
	}
}

// encode returns the content of the .index file and of the .timeindex file, from the entries with
// the given numbers on.
func (x *indexEntries) encode(fromOffsetEntry, fromTimeEntry int) (offsets, times []byte) {
	offsets = make([]byte, 0, (len(x.offsets)-fromOffsetEntry)*format.OffsetEntrySize)
	for _, e := range x.offsets[fromOffsetEntry:] {
		offsets = wire.AppendInt32(wire.AppendInt32(offsets, e.offset), e.position)
	}
	times = make([]byte, 0, (len(x.times)-fromTimeEntry)*format.TimeEntrySize)
	for _, e := range x.times[fromTimeEntry:] {
		times = wire.AppendInt32(wire.AppendInt64(times, int64(e.timestamp)), e.offset)
	}
	return offsets, times
}

func decodeOffsetEntry(b []byte) (e offsetEntry) {
	e.offset, e.position = format.ParseOffsetEntry(b)
	return e
}

func decodeTimeEntry(b []byte) (e timeEntry) {
	e.timestamp, e.offset = format.ParseTimeEntry(b)
	return e
}
