package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// ErrNoOldForm means that records cannot be converted to the old formats, because their codec is
// unknown. The broker returns UNSUPPORTED_COMPRESSION_TYPE.
var ErrNoOldForm = errors.New("batch: the codec has no form in message formats 0 and 1")

// ToLegacy appends batches to dst as a message set, for consumers that do not know format 2. The
// parameter magic is the number of the set's format, 0 or 1. ToLegacy leaves out records below the
// offset `start`, control batches, and the headers of records. It also leaves out the last batch if
// that is cut short, as it may be in the result of a fetch. The codec stays, except that zstd
// becomes gzip: the old formats do not have zstd, and every client knows gzip. If the records of a
// batch have more than limit uncompressed bytes, the error wraps [compress.ErrTooLarge]. The same
// holds for its messages, and no further batch is converted once the result has that size. If a batch
// is damaged, the error wraps [ErrCRC].
//
// If a batch cannot be converted, ToLegacy returns the messages of the batches before that one, and
// no error, so that a consumer gets at least these. If there are no such messages, ToLegacy returns
// the error, and dst unchanged.
func ToLegacy(dst, batches []byte, magic int8, start wire.Offset, limit int) ([]byte, error) {
	if magic != 0 && magic != 1 {
		panic(fmt.Sprintf("batch: no conversion to format %d", magic))
	}
	initialLength := len(dst)
	for len(batches) > 0 && len(dst)-initialLength < max(limit, 1) {
		h, rest, err := Next(batches)
		if errors.Is(err, ErrShort) {
			break
		}
		if err == nil {
			err = h.CheckCRC() // the messages get checksums of their own, which would hide damage
		}
		if err == nil {
			batches = rest
			if h.Control() || h.LastOffset() < start {
				continue
			}
			dst, err = appendLegacy(dst, h, magic, start, limit)
		}
		if err != nil {
			if len(dst) > initialLength {
				return dst, nil
			}
			return dst, err
		}
	}
	return dst, nil
}

// appendLegacy converts one batch. On error it returns dst unchanged.
func appendLegacy(dst []byte, h Header, magic int8, start wire.Offset, limit int) ([]byte, error) {
	codec := h.Codec()
	switch {
	case codec > compress.Zstd:
		return dst, ErrNoOldForm
	case codec == compress.Zstd:
		codec = compress.Gzip
	}
	// The records stay expanded until the messages are compressed, so that these are within the budget too.
	expanded, err := h.Expand(limit)
	if err != nil {
		return dst, err
	}
	defer expanded.Release()
	set := dst
	if codec != compress.None {
		buffer := borrowScratch()
		defer buffer.release()
		set = buffer.b
		defer func() { buffer.b = set[:0] }() // set may have grown into a larger buffer, which the pool then gets
	}
	w := legacyWriter{magic: magic, relative: magic == 1 && codec != compress.None, attributes: 0, maxTimestamp: wire.NoTimestamp}
	if magic == 1 && h.TimestampType() == LogAppendTime {
		w.attributes = timestampTypeBit
	}
	if codec != compress.None {
		most := len(expanded.Records) + int(max(h.Count(), 0))*(Overhead+messageOverhead1)
		set = slices.Grow(set, min(most, limit))
	}
	var r Record
	it := h.Iterate(expanded.Records)
	for err == nil && it.Next(&r) {
		if r.Offset >= start {
			set, err = w.appendMessage(set, &r)
		}
		if err == nil && codec != compress.None && len(set) > limit {
			err = fmt.Errorf("%w: the messages have more than %d bytes", compress.ErrTooLarge, limit)
		}
	}
	if err = errors.Join(err, it.Err()); err != nil {
		return dst, err
	}
	if codec == compress.None {
		return set, nil
	}
	if w.count == 0 {
		return dst, nil
	}
	return w.wrap(dst, set, codec)
}

// legacyWriter writes the records of one batch as messages of format 0 or 1.
type legacyWriter struct {
	magic      int8
	relative   bool // offsets are relative to that of the first record
	attributes byte
	// These describe the records that were written so far.
	count                   int
	firstOffset, lastOffset wire.Offset
	maxTimestamp            wire.Timestamp
}

func (w *legacyWriter) appendMessage(set []byte, r *Record) ([]byte, error) {
	if w.count == 0 {
		w.firstOffset = r.Offset
	}
	w.count++
	w.lastOffset, w.maxTimestamp = r.Offset, max(w.maxTimestamp, r.Timestamp)
	offset := r.Offset
	if w.relative {
		offset -= w.firstOffset
	}
	if len(r.Key)+len(r.Value) > math.MaxInt32-messageOverhead1 {
		return set, fmt.Errorf("%w: message of %d bytes", ErrFull, len(r.Key)+len(r.Value))
	}
	at := len(set)
	set = w.appendHead(set, offset, w.attributes, r.Timestamp)
	set = wire.AppendNullableBytes(set, r.Key, false)
	set = wire.AppendNullableBytes(set, r.Value, false)
	finishMessage(set[at:])
	return set, nil
}

// appendHead writes the fields that precede the key, with zeros for length and checksum.
func (w *legacyWriter) appendHead(set []byte, offset wire.Offset, attributes byte, t wire.Timestamp) []byte {
	set = wire.AppendInt64(set, int64(offset))
	set = append(set, 0, 0, 0, 0, 0, 0, 0, 0, byte(w.magic), attributes)
	if w.magic == 1 {
		set = wire.AppendInt64(set, int64(t))
	}
	return set
}

// wrap appends set to dst as one compressed message, which has the offset of the last record in
// the set.
func (w *legacyWriter) wrap(dst, set []byte, codec compress.Codec) ([]byte, error) {
	at := len(dst)
	out := w.appendHead(dst, w.lastOffset, w.attributes|byte(codec), w.maxTimestamp)
	out = wire.AppendNullableBytes(out, nil, false)
	valueLengthAt := len(out)
	out = append(out, 0, 0, 0, 0)
	var err error
	if w.magic == 0 && codec == compress.LZ4 {
		out, err = compress.CompressLegacyLZ4(out, set, compress.DefaultLevel)
	} else {
		out, err = compress.Compress(out, set, codec, compress.DefaultLevel)
	}
	if err != nil {
		return dst, fmt.Errorf("batch: compress: %w", err)
	}
	if len(out)-at > math.MaxInt32 {
		return dst, fmt.Errorf("%w: message of %d bytes", ErrFull, len(out)-at)
	}
	binary.BigEndian.PutUint32(out[valueLengthAt:], uint32(len(out)-valueLengthAt-4))
	finishMessage(out[at:])
	return out, nil
}

// finishMessage sets the length and the checksum of a message. b is the whole entry of the message
// set: the offset, the length, and the message.
func finishMessage(b []byte) {
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-entryOverhead))
	binary.BigEndian.PutUint32(b[messageCRCAt:], crc32.ChecksumIEEE(b[messageMagicAt:]))
}
