package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/minio/minlz"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// A file consists of groups. Each group starts at the beginning of a block, and is written with one
// write. A group has entries. An entry has bytes of a segment, or is a void, which cancels earlier
// entries, or has several entries of the first kind in compressed form.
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
	// entryCompressed is the kind of an entry that has others of the kind entryWrite, as a MinLZ block.
	entryCompressed    = 4
	compressedHeadSize = 1 + 4 // size of an entryCompressed without the block
	// maxRunBytes is the largest size of the entries in an entryCompressed. Replay refuses more.
	maxRunBytes = 512 << 10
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
	// isCompressed says that Bytes is the block of an entryCompressed. Replay returns no such entry.
	isCompressed bool
}

// appendWrite appends an entry with bytes of a segment.
func appendWrite(b []byte, e *Entry) []byte {
	b = appendKey(b, entryWrite, e.Key)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Base))
	b = binary.BigEndian.AppendUint32(b, uint32(e.Position))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.Bytes)))
	return append(b, e.Bytes...)
}

// appendCompressed appends an entry that has some entries of the kind entryWrite in compressed form.
func appendCompressed(b, entries []byte) []byte {
	// With this capacity, Encode puts the block in its place behind the head.
	b = slices.Grow(b, compressedHeadSize+minlz.MaxEncodedLen(len(entries)))
	blockAt := len(b) + compressedHeadSize
	// Encode refuses only an unknown level, and many times maxRunBytes.
	block, _ := minlz.Encode(b[blockAt:cap(b)], entries, minlz.LevelFastest)
	b = binary.BigEndian.AppendUint32(append(b, entryCompressed), uint32(len(block)))
	return append(b, block...)
}

// decompress returns the entries in the block of an entryCompressed. They have memory of their own.
func decompress(block []byte) (entries []Entry, _ error) {
	if ok, size, err := minlz.IsMinLZ(block); !ok || err != nil || size > maxRunBytes {
		return nil, fmt.Errorf("it is no MinLZ block of at most %d bytes", maxRunBytes)
	}
	b, err := minlz.Decode(nil, block)
	if err != nil {
		return nil, err
	}
	for len(b) > 0 {
		e, rest, ok := nextEntry(b)
		if !ok || e.Void || e.isCompressed {
			return nil, errors.New("it has something other than bytes of segments")
		}
		entries, b = append(entries, e), rest
	}
	return entries, nil
}

// nextEntry reads the first entry of b. ok is false if b has no complete entry.
func nextEntry(b []byte) (e Entry, rest []byte, ok bool) {
	be := binary.BigEndian
	if len(b) >= compressedHeadSize && b[0] == entryCompressed {
		n, block := int(be.Uint32(b[1:])), b[compressedHeadSize:]
		if n > len(block) {
			return e, nil, false
		}
		return Entry{Bytes: block[:n], isCompressed: true}, block[n:], true
	}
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
