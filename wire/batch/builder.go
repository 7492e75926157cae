package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// ErrFull means that a record or batch is too long for the format, whose length fields have 32
// bits. It does not mean that a configured limit was reached.
var ErrFull = errors.New("batch: too large for the format")

// Template has the header fields of the batch that a [Builder] writes.
type Template struct {
	Codec compress.Codec
	// Level is the codec's compression level. 0 stands for its default.
	Level         int
	TimestampType TimestampType
	// LogAppendTime is the time that all records get if the field TimestampType has the constant
	// [LogAppendTime] as its value. Otherwise it is not used.
	LogAppendTime wire.Timestamp
	Transactional bool
	Control       bool
	// ProducerID, ProducerEpoch and BaseSequence are used only if Idempotent is set. Otherwise the
	// batch has no producer.
	Idempotent    bool
	ProducerID    wire.ProducerID
	ProducerEpoch wire.ProducerEpoch
	BaseSequence  wire.Sequence
	// BaseOffset is the offset of the first record. It is 0 for a batch that is yet to be
	// appended.
	BaseOffset wire.Offset
	// LeaderEpoch is the leader epoch in the header. The leader sets it again when it appends the
	// batch.
	LeaderEpoch wire.LeaderEpoch
}

// Builder writes batches, one after the other, and reuses its buffers. The offsets of the records
// are consecutive.
type Builder struct {
	template   Template
	buf        []byte // header and uncompressed records
	compressed []byte // header and compressed records; unused if the codec is compress.None
	count      int32  // of the records in buf
	// baseTimestamp is the time of the first record, and maxTimestamp the largest of all records.
	baseTimestamp, maxTimestamp wire.Timestamp
}

// Reset starts a new batch. It invalidates the batch that the last [Builder.Finish] returned.
func (b *Builder) Reset(t Template) {
	if cap(b.buf) < HeaderSize {
		b.buf = make([]byte, HeaderSize, 1024)
	}
	b.template, b.count, b.baseTimestamp, b.maxTimestamp = t, 0, 0, wire.NoTimestamp
	b.buf = b.buf[:HeaderSize]
}

// Append adds a record. A nil key or value is null. The key of a header must not be nil, its value
// may be.
func (b *Builder) Append(timestamp wire.Timestamp, key, value []byte, headers []RecordHeader) error {
	size, err := b.checkNewRecord(timestamp, key, value, headers)
	if err != nil {
		return err
	}
	b.appendHead(timestamp, size)
	b.buf = appendNullable(b.buf, key)
	b.buf = appendNullable(b.buf, value)
	b.buf = wire.AppendVarint(b.buf, int32(len(headers)))
	b.appendHeaders(headers)
	return nil
}

// AppendRecord adds a record that was read from another batch. The record gets the next offset,
// and keeps its timestamp, key, value and headers.
func (b *Builder) AppendRecord(r *Record) error { return b.AppendRecordWith(r, nil) }

// AppendRecordWith is AppendRecord with further headers after the record's own, which are not
// decoded. The key of a header must not be nil.
func (b *Builder) AppendRecordWith(r *Record, more []RecordHeader) error {
	size, err := b.checkNewRecord(r.Timestamp, r.Key, r.Value, more)
	if err != nil {
		return err
	}
	size += wire.SizeVarint(int32(r.headerCount+len(more))) - wire.SizeVarint(int32(len(more))) + len(r.headers)
	if err := b.checkSize(size); err != nil {
		return err
	}
	b.buf = slices.Grow(b.buf, wire.SizeVarint(int32(size))+size)
	b.appendHead(r.Timestamp, size)
	b.buf = appendNullable(b.buf, r.Key)
	b.buf = appendNullable(b.buf, r.Value)
	b.buf = wire.AppendVarint(b.buf, int32(r.headerCount+len(more)))
	b.buf = append(b.buf, r.headers...)
	b.appendHeaders(more)
	return nil
}

func (b *Builder) appendHeaders(headers []RecordHeader) {
	for _, h := range headers {
		b.buf = wire.AppendVarint(b.buf, int32(len(h.Key)))
		b.buf = append(b.buf, h.Key...)
		b.buf = appendNullable(b.buf, h.Value)
	}
}

// Count returns the number of records that were added.
func (b *Builder) Count() int { return int(b.count) }

// Size returns the size that the batch has so far. It is exact if the batch is not compressed.
func (b *Builder) Size() int { return len(b.buf) }

// SizeWith returns what Size would return after Append of a record.
func (b *Builder) SizeWith(timestamp wire.Timestamp, key, value []byte, headers []RecordHeader) int {
	size := b.recordSize(timestamp, key, value, headers)
	return len(b.buf) + wire.SizeVarint(int32(size)) + size
}

// Finish returns the batch, which is valid until the next Reset. A batch without records is
// allowed. Its last offset is one below its base offset.
func (b *Builder) Finish() (Header, error) {
	out := b.buf
	if b.template.Codec != compress.None {
		level := b.template.Level
		if level == 0 {
			level = compress.DefaultLevel
		}
		var err error
		b.compressed = append(b.compressed[:0], b.buf[:HeaderSize]...)
		if b.compressed, err = compress.Compress(b.compressed, b.buf[HeaderSize:], b.template.Codec, level); err != nil {
			return nil, fmt.Errorf("batch: compress: %w", err)
		}
		out = b.compressed
	}
	if len(out)-Overhead > math.MaxInt32 {
		return nil, fmt.Errorf("%w: batch of %d bytes", ErrFull, len(out))
	}
	b.writeHeader(out)
	return Header(out[:len(out):len(out)]), nil
}

func (b *Builder) writeHeader(out []byte) {
	t := b.template
	if !t.Idempotent {
		t.ProducerID, t.ProducerEpoch, t.BaseSequence = wire.NoProducerID, -1, wire.NoSequence
	}
	base, latest := b.baseTimestamp, b.maxTimestamp
	if b.count == 0 {
		base = wire.NoTimestamp
	}
	attributes := uint16(t.Codec) & codecMask
	if t.TimestampType == LogAppendTime {
		attributes |= timestampTypeBit
		latest = t.LogAppendTime
	}
	if t.Transactional {
		attributes |= transactionalBit
	}
	if t.Control {
		attributes |= controlBit
	}
	be := binary.BigEndian
	be.PutUint64(out[baseOffsetAt:], uint64(t.BaseOffset))
	be.PutUint32(out[lengthAt:], uint32(len(out)-Overhead))
	be.PutUint32(out[leaderEpochAt:], uint32(t.LeaderEpoch))
	out[magicAt] = Magic
	be.PutUint16(out[attributesAt:], attributes)
	be.PutUint32(out[lastOffsetDeltaAt:], uint32(b.count-1))
	be.PutUint64(out[baseTimestampAt:], uint64(base))
	be.PutUint64(out[maxTimestampAt:], uint64(latest))
	be.PutUint64(out[producerIDAt:], uint64(t.ProducerID))
	be.PutUint16(out[producerEpochAt:], uint16(t.ProducerEpoch))
	be.PutUint32(out[baseSequenceAt:], uint32(t.BaseSequence))
	be.PutUint32(out[countAt:], uint32(b.count))
	Header(out).SetCRC()
}

// checkNewRecord returns the length that the record would have, without its length field. It
// returns an error if the record cannot be added.
func (b *Builder) checkNewRecord(timestamp wire.Timestamp, key, value []byte, headers []RecordHeader) (int, error) {
	for i, h := range headers {
		if h.Key == nil {
			return 0, fmt.Errorf("%w: header %d has a null key", ErrRecords, i)
		}
	}
	size := b.recordSize(timestamp, key, value, headers)
	return size, b.checkSize(size)
}

// checkSize returns an error if one more record of size bytes would make the batch too large for
// the format.
func (b *Builder) checkSize(size int) error {
	if size > math.MaxInt32 || len(b.buf)+size > math.MaxInt32-Overhead || b.count == math.MaxInt32 {
		return fmt.Errorf("%w: record of %d bytes for a batch that already has %d", ErrFull, size, len(b.buf))
	}
	return nil
}

// appendHead writes the fields of a record that precede the key.
func (b *Builder) appendHead(timestamp wire.Timestamp, size int) {
	if b.count == 0 {
		b.baseTimestamp = timestamp
	}
	b.maxTimestamp = max(b.maxTimestamp, timestamp)
	b.buf = wire.AppendVarint(b.buf, int32(size))
	b.buf = append(b.buf, 0)
	b.buf = wire.AppendVarlong(b.buf, int64(timestamp-b.baseTimestamp))
	b.buf = wire.AppendVarint(b.buf, b.count)
	b.count++
}

// headSize returns how many bytes appendHead appends for the next record after the record's length:
// its attributes, timestamp and offset.
func (b *Builder) headSize(timestamp wire.Timestamp) int {
	delta := int64(0)
	if b.count > 0 {
		delta = int64(timestamp - b.baseTimestamp)
	}
	return 1 + wire.SizeVarlong(delta) + wire.SizeVarint(b.count)
}

// recordSize returns the length that the record would have, without its length field.
func (b *Builder) recordSize(timestamp wire.Timestamp, key, value []byte, headers []RecordHeader) int {
	size := b.headSize(timestamp) + sizeNullable(key) + sizeNullable(value) + wire.SizeVarint(int32(len(headers)))
	for _, h := range headers {
		size += wire.SizeVarint(int32(len(h.Key))) + len(h.Key) + sizeNullable(h.Value)
	}
	return size
}

// sizeNullable returns how many bytes appendNullable appends.
func sizeNullable(v []byte) int {
	if v == nil {
		return 1
	}
	return wire.SizeVarint(int32(len(v))) + len(v)
}

func appendNullable(b, v []byte) []byte {
	if v == nil {
		return wire.AppendVarint(b, -1)
	}
	return append(wire.AppendVarint(b, int32(len(v))), v...)
}
