// Package batch reads, checks, builds and converts record batches. A batch is the unit in which
// records are sent and stored.
//
// Stored batches have format 2. Formats 0 and 1 are the old message sets. Only old clients use
// these. [Validate] and [FromLegacy] convert message sets to batches, and [ToLegacy] converts
// batches to message sets.
//
// # Files
//
//	header.go     the fixed part of a batch, as a view of its bytes
//	records.go    the records of a batch, one after the other, without copying
//	builder.go    a new batch from records
//	control.go    the batches that end transactions
//	validate.go   what a leader checks before it appends
//	walk.go       the hot loop of these checks
//	refusal.go    the errors of these checks
//	compact.go    removing records from a batch
//	legacy.go     reading old message sets; upconvert.go converts from them, and downconvert.go to them
//	lookup.go     finding a record by its time
//	scratch.go    the memory budget for decompressed records; stream.go reads a large batch in pieces
//
// # Concurrency
//
// Calls share nothing but pools of buffers. A [Builder] and an [Iterator] belong to one goroutine.
//
// # What if
//
//   - the bytes are hostile: the result is an error or a [Refusal], never a panic. The memory is
//     limited by the length of the input, or, where something is decompressed, by the given limit;
//   - the records are malformed but the checksum is right: a client wrote them so. [Validate]
//     refuses such a batch if it reads the records. It reads all uncompressed records, but not
//     always compressed ones. Reading malformed records returns [ErrRecords].
package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// These are the positions of the fields in a batch of format 2. All numbers are big endian.
const (
	baseOffsetAt      = 0
	lengthAt          = 8
	leaderEpochAt     = 12
	magicAt           = 16
	crcAt             = 17
	attributesAt      = 21
	lastOffsetDeltaAt = 23
	baseTimestampAt   = 27
	maxTimestampAt    = 35
	producerIDAt      = 43
	producerEpochAt   = 51
	baseSequenceAt    = 53
	countAt           = 57

	// HeaderSize is the number of bytes before the first record.
	HeaderSize = 61
	// Overhead is the number of bytes that the length field does not count: the base offset and
	// the length itself.
	Overhead = 12
	// Magic is the number of the format that this header describes. Formats 0 and 1 are the old
	// message sets.
	Magic = 2
)

// TimestampType says whether the producer or the broker has set a batch's timestamps.
type TimestampType uint8

// The timestamp types, as bit 3 of the attributes.
const (
	CreateTime TimestampType = iota
	LogAppendTime
)

// These are the bits of the attributes, and other properties of the format.
const (
	codecMask         = 0x07
	timestampTypeBit  = 0x08
	transactionalBit  = 0x10
	controlBit        = 0x20
	deleteHorizonBit  = 0x40
	maxSequence       = 1<<31 - 1
	minLength         = HeaderSize - Overhead
	crcCoversFromByte = attributesAt
)

// These errors are returned for bytes that are no batch of format 2.
var (
	// ErrShort means that the bytes end before the batch does.
	ErrShort = errors.New("batch: cut short")
	// ErrMagic means that the batch has another format than 2.
	ErrMagic = errors.New("batch: not format 2")
	// ErrLength means that the length field has an impossible value.
	ErrLength = errors.New("batch: impossible length")
	// ErrCRC means that the checksum does not match.
	ErrCRC = errors.New("batch: checksum mismatch")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header is a batch of format 2, with methods for the fields of its header. It consists of the
// batch's own bytes: usually all of them, and always at least the first [HeaderSize]. So it copies
// and allocates nothing, and is valid as long as those bytes are. [Parse], [ParseHead] and [Next]
// return one.
type Header []byte

// Parse returns the whole batch at the beginning of b. It checks the length and the format, but
// not the checksum or the other fields.
func Parse(b []byte) (Header, error) {
	h, err := ParseHead(b)
	if err != nil {
		return nil, err
	}
	size := h.Size()
	if size > len(b) {
		return nil, ErrShort
	}
	return h[:size:size], nil
}

// ParseHead is Parse for bytes that have the whole header of a batch, but perhaps not all of its
// records. It returns all of b. Only the methods that read or set single fields may be called on
// the result, since the records may be missing or cut short.
func ParseHead(b []byte) (Header, error) {
	if len(b) < HeaderSize {
		if len(b) > magicAt && b[magicAt] != Magic {
			return nil, ErrMagic
		}
		return nil, ErrShort
	}
	if b[magicAt] != Magic {
		return nil, ErrMagic
	}
	h := Header(b)
	if n := h.Length(); n < minLength {
		return nil, fmt.Errorf("%w: %d", ErrLength, n)
	}
	return h, nil
}

// Next returns the batch at the beginning of b, and the bytes after it.
//
//	for len(b) > 0 {
//		h, rest, err := batch.Next(b)
func Next(b []byte) (h Header, rest []byte, err error) {
	if h, err = Parse(b); err != nil {
		return nil, b, err
	}
	return h, b[len(h):], nil
}

// BaseOffset returns the offset of the first record. If compaction has removed that record, its
// offset is still the base offset.
func (h Header) BaseOffset() wire.Offset {
	return wire.Offset(binary.BigEndian.Uint64(h[baseOffsetAt:]))
}

// LastOffset returns the offset of the last record. The next batch starts after it.
func (h Header) LastOffset() wire.Offset { return h.BaseOffset() + wire.Offset(h.LastOffsetDelta()) }

// NextOffset returns LastOffset + 1.
func (h Header) NextOffset() wire.Offset { return h.LastOffset() + 1 }

// Length returns the length field: the number of bytes after it.
func (h Header) Length() int32 { return int32(binary.BigEndian.Uint32(h[lengthAt:])) }

// Size returns the number of bytes of the whole batch.
func (h Header) Size() int { return Overhead + int(h.Length()) }

// LeaderEpoch returns the leader epoch in which the batch was appended.
func (h Header) LeaderEpoch() wire.LeaderEpoch {
	return wire.LeaderEpoch(binary.BigEndian.Uint32(h[leaderEpochAt:]))
}

// Magic returns the number of the format, 2.
func (h Header) Magic() int8 { return int8(h[magicAt]) }

// CRC returns the checksum that the batch has in its header.
func (h Header) CRC() uint32 { return binary.BigEndian.Uint32(h[crcAt:]) }

// Attributes returns the flags that Codec, TimestampType, Transactional, Control and
// HasDeleteHorizon decode.
func (h Header) Attributes() int16 { return int16(binary.BigEndian.Uint16(h[attributesAt:])) }

// Codec returns the compression method of the records. Its number may be unknown (see
// [Codec.Known]).
func (h Header) Codec() compress.Codec { return compress.Codec(h[attributesAt+1] & codecMask) }

// TimestampType returns whether the producer or the broker has set the timestamps.
func (h Header) TimestampType() TimestampType {
	return TimestampType(h[attributesAt+1] & timestampTypeBit >> 3)
}

// Transactional reports whether the batch belongs to a transaction.
func (h Header) Transactional() bool { return h[attributesAt+1]&transactionalBit != 0 }

// Control reports whether the records are control records, which consumers do not see.
func (h Header) Control() bool { return h[attributesAt+1]&controlBit != 0 }

// HasDeleteHorizon reports whether the base timestamp is the time at which compaction may remove
// the batch's tombstones.
func (h Header) HasDeleteHorizon() bool { return h[attributesAt+1]&deleteHorizonBit != 0 }

// LastOffsetDelta returns LastOffset minus BaseOffset.
func (h Header) LastOffsetDelta() int32 { return int32(binary.BigEndian.Uint32(h[lastOffsetDeltaAt:])) }

// BaseTimestamp returns the time to which the records' timestamp deltas are added.
func (h Header) BaseTimestamp() wire.Timestamp {
	return wire.Timestamp(binary.BigEndian.Uint64(h[baseTimestampAt:]))
}

// MaxTimestamp returns the largest timestamp of the records. With [LogAppendTime] it is the
// timestamp of all records.
func (h Header) MaxTimestamp() wire.Timestamp {
	return wire.Timestamp(binary.BigEndian.Uint64(h[maxTimestampAt:]))
}

// ProducerID returns the id of the idempotent producer, or [wire.NoProducerID].
func (h Header) ProducerID() wire.ProducerID {
	return wire.ProducerID(binary.BigEndian.Uint64(h[producerIDAt:]))
}

// ProducerEpoch returns the producer's epoch.
func (h Header) ProducerEpoch() wire.ProducerEpoch {
	return wire.ProducerEpoch(binary.BigEndian.Uint16(h[producerEpochAt:]))
}

// BaseSequence returns the first record's sequence number, or [wire.NoSequence].
func (h Header) BaseSequence() wire.Sequence {
	return wire.Sequence(binary.BigEndian.Uint32(h[baseSequenceAt:]))
}

// LastSequence returns the last record's sequence number. After 2147483647, sequence numbers
// continue at 0.
func (h Header) LastSequence() wire.Sequence {
	base := h.BaseSequence()
	if base == wire.NoSequence {
		return wire.NoSequence
	}
	return AddSequence(base, h.LastOffsetDelta())
}

// Count returns the number of records according to the header. In a batch that [Validate] has
// accepted, this number matches the offsets in the header. If Validate has read the records, it
// also matches their real number.
func (h Header) Count() int32 { return int32(binary.BigEndian.Uint32(h[countAt:])) }

// Records returns the bytes after the header, compressed with the batch's Codec. h must be a whole
// batch.
func (h Header) Records() []byte { return h[HeaderSize:] }

// CheckCRC compares the checksum in the header with that of all bytes from the attributes on. h
// must be a whole batch.
func (h Header) CheckCRC() error {
	if got, want := crc32.Checksum(h[crcCoversFromByte:], castagnoli), h.CRC(); got != want {
		return fmt.Errorf("%w at offset %d: written %08x, computed %08x", ErrCRC, h.BaseOffset(), want, got)
	}
	return nil
}

// SetBaseOffset sets the base offset in place. The checksum does not cover it.
func (h Header) SetBaseOffset(o wire.Offset) {
	binary.BigEndian.PutUint64(h[baseOffsetAt:], uint64(o))
}

// SetLeaderEpoch sets the leader epoch in place. The checksum does not cover it.
func (h Header) SetLeaderEpoch(e wire.LeaderEpoch) {
	binary.BigEndian.PutUint32(h[leaderEpochAt:], uint32(e))
}

// SetLogAppendTime sets the broker's time t as the timestamp of all records, in place. The caller
// must then call SetCRC.
func (h Header) SetLogAppendTime(t wire.Timestamp) {
	h[attributesAt+1] |= timestampTypeBit
	binary.BigEndian.PutUint64(h[maxTimestampAt:], uint64(t))
}

// SetProducer makes the batch one of an idempotent producer, in place. The caller must then call
// SetCRC.
func (h Header) SetProducer(id wire.ProducerID, epoch wire.ProducerEpoch, base wire.Sequence) {
	binary.BigEndian.PutUint64(h[producerIDAt:], uint64(id))
	binary.BigEndian.PutUint16(h[producerEpochAt:], uint16(epoch))
	binary.BigEndian.PutUint32(h[baseSequenceAt:], uint32(base))
}

// setMaxTimestamp sets the largest timestamp in place. The caller must then call SetCRC.
func (h Header) setMaxTimestamp(t wire.Timestamp) {
	binary.BigEndian.PutUint64(h[maxTimestampAt:], uint64(t))
}

// setLength sets the length field for a batch that consists of all bytes of h. The field does not
// count the first [Overhead] bytes.
func (h Header) setLength() { binary.BigEndian.PutUint32(h[lengthAt:], uint32(len(h)-Overhead)) }

// SetCRC computes the checksum and writes it into the header. h must be a whole batch.
func (h Header) SetCRC() {
	binary.BigEndian.PutUint32(h[crcAt:], crc32.Checksum(h[crcCoversFromByte:], castagnoli))
}

// AddSequence returns s + n, for n >= 0. After 2147483647, sequence numbers continue at 0.
func AddSequence(s wire.Sequence, n int32) wire.Sequence {
	if int64(s)+int64(n) > maxSequence {
		return wire.Sequence(int64(s) + int64(n) - maxSequence - 1)
	}
	return s + wire.Sequence(n)
}
