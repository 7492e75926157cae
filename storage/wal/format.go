package wal

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// A file consists of groups. Each group starts at the beginning of a block, and is written with one
// write. A group has entries. An entry has bytes of a segment, or is a void, which cancels earlier
// entries.
const (
	blockSize     = format.WALBlockSize
	headerSize    = format.WALHeaderSize
	writeHeadSize = 1 + 16 + 4 + 8 + 4 + 4 // size of an entryWrite without the segment's bytes
	voidSize      = 1 + 16 + 4             // size of an entryVoid
	voidBelowSize = voidSize + 8           // size of an entryVoidBelow
	entryWrite    = 1                      // the kind of an entry with bytes of a segment
	entryVoid     = 2                      // the kind of a void for all segments of a partition
	// entryVoidBelow is the kind of a void for the segments below an offset.
	entryVoidBelow = 3
	// maxFileSize is the size of the largest file that Replay reads. [Options.MaxFileBytes] is
	// limited to it.
	maxFileSize = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// roundUp returns the size of the blocks that n bytes need.
func roundUp(n int) int { return (n + blockSize - 1) &^ (blockSize - 1) }

// parseHeader reads the header of a group. ok is false if b does not begin with a
// complete group, or if the group was written for another log directory.
func parseHeader(b []byte, directoryID wire.UUID) (h format.WALHeader, ok bool) {
	h, directory, checksum, ok := format.ParseWALHeader(b)
	return h, ok && directory == directoryID && h.Length <= len(b) && crc32.Checksum(b[format.WALCoveredAt:h.Length], castagnoli) == checksum
}

// appendKey appends what all entries begin with: the kind, and the partition.
func appendKey(b []byte, entryKind byte, key wire.TopicIDPartition) []byte {
	b = append(b, entryKind)
	b = append(b, key.Topic[:]...)
	return binary.BigEndian.AppendUint32(b, uint32(key.Partition))
}

// Entry is one entry of the write-ahead log: bytes of a segment, or a void.
type Entry struct {
	Key      wire.TopicIDPartition
	Void     bool        // Replay ignores earlier entries of Key for segments that start below Base
	Base     wire.Offset // the offset at which the segment starts; for a void see Void
	Position int64       // in the segment's file
	Bytes    []byte
}

// appendWrite appends an entry with bytes of a segment.
func appendWrite(b []byte, e *Entry) []byte {
	b = appendKey(b, entryWrite, e.Key)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Base))
	b = binary.BigEndian.AppendUint32(b, uint32(e.Position))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.Bytes)))
	return append(b, e.Bytes...)
}

// nextEntry reads the first entry of b. ok is false if b has no complete entry.
func nextEntry(b []byte) (e Entry, rest []byte, ok bool) {
	be := binary.BigEndian
	if len(b) < voidSize {
		return e, nil, false
	}
	e.Key = wire.TopicIDPartition{Topic: wire.TopicID(b[1:17]), Partition: wire.Partition(be.Uint32(b[17:]))}
	switch b[0] {
	case entryVoid:
		e.Void, e.Base = true, math.MaxInt64
		return e, b[voidSize:], true
	case entryVoidBelow:
		if len(b) < voidBelowSize {
			return e, nil, false
		}
		e.Void, e.Base = true, wire.Offset(be.Uint64(b[21:]))
		return e, b[voidBelowSize:], true
	case entryWrite:
		if len(b) < writeHeadSize {
			return e, nil, false
		}
		e.Base, e.Position = wire.Offset(be.Uint64(b[21:])), int64(be.Uint32(b[29:]))
		n := int(be.Uint32(b[33:]))
		if n > len(b)-writeHeadSize {
			return e, nil, false
		}
		e.Bytes = b[writeHeadSize : writeHeadSize+n]
		return e, b[writeHeadSize+n:], true
	}
	return e, nil, false
}
