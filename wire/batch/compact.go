package batch

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// This file has what the compaction of logs needs: it reads the records of a batch, and writes the
// batch again with only some of them.

// DeleteHorizon returns the time from which compaction may remove the tombstones of the batch, or
// its transaction marker. ok is false if the batch has no such time yet.
func (h Header) DeleteHorizon() (t wire.Timestamp, ok bool) {
	if !h.HasDeleteHorizon() {
		return wire.NoTimestamp, false
	}
	return h.BaseTimestamp(), true
}

// Expanded has the uncompressed records of a batch. If the batch is compressed, they are in one of
// the buffers that all goroutines share, and the caller must call Release.
type Expanded struct {
	Records []byte
	buffer  *scratch // nil: Records are bytes of the batch
}

// Expand returns the uncompressed records of h, which must be a whole batch. If they have more than
// limit bytes, the error wraps [compress.ErrTooLarge]. Expand may wait until other goroutines
// release large batches. So the caller must release one batch before it expands the next. Otherwise
// two goroutines could wait for each other forever.
func (h Header) Expand(limit int) (Expanded, error) {
	if h.Codec() == compress.None {
		return Expanded{Records: h.Records()}, nil
	}
	buffer := borrowScratch()
	plain, err := buffer.decompress(h.Records(), h.Codec(), limit)
	if err != nil {
		buffer.release()
		return Expanded{}, err
	}
	return Expanded{plain, buffer}, nil
}

// HoldsUpOthers reports whether other goroutines may have to wait for Release. That is so only for a
// large batch.
func (e Expanded) HoldsUpOthers() bool { return e.buffer != nil && e.buffer.slotsFor != nil }

// Release gives the buffer back to the pool. The records must not be used any more.
func (e Expanded) Release() {
	if e.buffer != nil {
		e.buffer.release()
	}
}

// Rewriter writes batches again with only some of their records, and reuses its buffers. The
// remaining records keep their offsets, times, keys, values and headers. The batch keeps the fields
// of its own header that are not about the records. It also keeps its first and its last offset,
// even if the records with these offsets are gone, since the sequence numbers of the batch's
// producer are computed from the two offsets.
type Rewriter struct {
	original      Header
	buf           []byte // header and uncompressed records
	compressed    []byte // header and compressed records; unused if the codec is compress.None
	count         int32  // of the records in buf
	hasHorizon    bool   // baseTimestamp is the delete horizon
	baseTimestamp wire.Timestamp
	maxTimestamp  wire.Timestamp // the largest of the records in buf
}

// Reset begins a new version of the batch h. It invalidates the batch that the last
// [Rewriter.Finish] returned. The new version gets the given delete horizon, or none if that is
// [wire.NoTimestamp].
func (w *Rewriter) Reset(h Header, deleteHorizon wire.Timestamp) {
	if cap(w.buf) > maxPooledBytes {
		w.buf = nil
	}
	if cap(w.compressed) > maxPooledBytes {
		w.compressed = nil
	}
	w.original, w.count = h, 0
	w.buf = append(w.buf[:0], h[:HeaderSize]...)
	w.hasHorizon = deleteHorizon != wire.NoTimestamp
	w.baseTimestamp, w.maxTimestamp = deleteHorizon, wire.NoTimestamp
}

// Grow makes room for n more bytes of records, so that a long batch is not copied while it grows.
func (w *Rewriter) Grow(n int) { w.buf = slices.Grow(w.buf, n) }

// Append adds a record that an [Iterator] has returned for the original batch.
func (w *Rewriter) Append(r *Record) error {
	if w.count == 0 && !w.hasHorizon {
		w.baseTimestamp = r.Timestamp
	}
	timeDelta, offsetDelta := int64(r.Timestamp-w.baseTimestamp), int32(r.Offset-w.original.BaseOffset())
	size := 1 + wire.SizeVarlong(timeDelta) + wire.SizeVarint(offsetDelta) + sizeNullable(r.Key) + sizeNullable(r.Value) +
		wire.SizeVarint(int32(r.headerCount)) + len(r.headers)
	if len(w.buf)+size > math.MaxInt32-Overhead {
		return fmt.Errorf("%w: record of %d bytes for a batch that already has %d", ErrFull, size, len(w.buf))
	}
	w.buf = wire.AppendVarint(w.buf, int32(size))
	w.buf = append(w.buf, 0) // attributes: no bit has a meaning
	w.buf = wire.AppendVarlong(w.buf, timeDelta)
	w.buf = wire.AppendVarint(w.buf, offsetDelta)
	w.buf = appendNullable(w.buf, r.Key)
	w.buf = appendNullable(w.buf, r.Value)
	w.buf = wire.AppendVarint(w.buf, int32(r.headerCount))
	w.buf = append(w.buf, r.headers...)
	w.count++
	w.maxTimestamp = max(w.maxTimestamp, r.Timestamp)
	return nil
}

// Finish returns the batch, which is valid until the next Reset. A batch without records is not
// compressed, has no delete horizon, and keeps the largest timestamp of the original.
func (w *Rewriter) Finish() (Header, error) {
	out, codec := w.buf, w.original.Codec()
	switch {
	case w.count == 0:
		codec, w.hasHorizon, w.baseTimestamp = compress.None, false, wire.NoTimestamp
	case codec != compress.None:
		var err error
		w.compressed = append(w.compressed[:0], w.buf[:HeaderSize]...)
		if w.compressed, err = compress.Compress(w.compressed, w.buf[HeaderSize:], codec, compress.DefaultLevel); err != nil {
			return nil, fmt.Errorf("batch: compress: %w", err)
		}
		if out = w.compressed; cap(w.buf) > maxPooledBytes { // its memory counts only until the original is released
			w.buf = nil
		}
	}
	if len(out)-Overhead > math.MaxInt32 {
		return nil, fmt.Errorf("%w: batch of %d bytes", ErrFull, len(out))
	}
	h := Header(out[:len(out):len(out)])
	h.setLength()
	h[attributesAt+1] = h[attributesAt+1]&^(codecMask|deleteHorizonBit) | byte(codec)
	if w.hasHorizon {
		h[attributesAt+1] |= deleteHorizonBit
	}
	binary.BigEndian.PutUint64(h[baseTimestampAt:], uint64(w.baseTimestamp))
	if w.count > 0 && h.TimestampType() == CreateTime {
		h.setMaxTimestamp(w.maxTimestamp)
	}
	binary.BigEndian.PutUint32(h[countAt:], uint32(w.count))
	h.SetCRC()
	return h, nil
}

// Empty returns a new batch without records that stands for the offsets from base to end-1. A
// repair writes such a batch where no records are left. Compaction can also leave a batch without
// records: see [Rewriter.Finish].
func Empty(base, end wire.Offset, epoch wire.LeaderEpoch) (Header, error) {
	var b Builder
	b.Reset(Template{BaseOffset: base, LeaderEpoch: epoch})
	h, err := b.Finish()
	if err == nil {
		binary.BigEndian.PutUint32(h[lastOffsetDeltaAt:], uint32(end-base-1))
		h.SetCRC()
	}
	return h, err
}
