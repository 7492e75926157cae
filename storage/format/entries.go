package format

import (
	"encoding/binary"

	"github.com/kraftgo/kraftgo/wire"
)

// The sizes of the entries of a segment's .index, .timeindex and .txnindex files.
const (
	OffsetEntrySize  = 8
	TimeEntrySize    = 12
	AbortedEntrySize = 34
)

// ParseOffsetEntry parses an entry of an .index file. The offset is relative to the segment's.
func ParseOffsetEntry(b []byte) (offset, position int32) {
	return int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:]))
}

// ParseTimeEntry parses an entry of a .timeindex file. The offset is relative to the segment's.
func ParseTimeEntry(b []byte) (t wire.Timestamp, offset int32) {
	return wire.Timestamp(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[8:]))
}

// AbortedEntry is an entry of a .txnindex file.
type AbortedEntry struct {
	ProducerID wire.ProducerID
	// First is the offset of the transaction's first record, and Last is the offset of its marker.
	// LastStable is the last stable offset right after the marker.
	First, Last, LastStable wire.Offset
}

// ParseAbortedEntry parses an entry of a .txnindex file. The only known version is 0.
func ParseAbortedEntry(b []byte) (version int16, e AbortedEntry) {
	r := wire.NewReader(b)
	return r.Int16(), AbortedEntry{wire.ProducerID(r.Int64()), wire.Offset(r.Int64()), wire.Offset(r.Int64()), wire.Offset(r.Int64())}
}

// AppendTo appends the entry in version 0.
func (e AbortedEntry) AppendTo(b []byte) []byte {
	b = wire.AppendInt16(b, 0)
	b = wire.AppendInt64(b, int64(e.ProducerID))
	b = wire.AppendInt64(b, int64(e.First))
	b = wire.AppendInt64(b, int64(e.Last))
	return wire.AppendInt64(b, int64(e.LastStable))
}
