package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// Index has the uncompressed records of a batch, and finds them by their offsets. Any goroutine may use it.
type Index struct {
	header Header // without records
	plain  []byte
	places []place // of each record, and of the end
}

// place says at which byte of the uncompressed records one of them begins.
type place struct{ offsetDelta, position int32 }

// NewIndex returns the index of a whole batch, which must not change afterwards. It verifies the checksum, since that
// of an excerpt would hide any damage. The parameter limit is that of [Header.Expand].
func NewIndex(h Header, limit int) (*Index, error) {
	if err := h.CheckCRC(); err != nil {
		return nil, err
	}
	expanded, err := h.Expand(limit)
	if err != nil {
		return nil, err
	}
	defer expanded.Release()
	x := &Index{header: bytes.Clone(h[:HeaderSize]), plain: expanded.Records}
	if h.Codec() != compress.None {
		x.plain = bytes.Clone(x.plain)
	}
	it, next := h.Iterate(x.plain), place{}
	for r := new(Record); it.Next(r); {
		if r.Offset < h.BaseOffset()+wire.Offset(next.offsetDelta) || r.Offset > h.LastOffset() {
			return nil, fmt.Errorf("%w: offset %d is out of order", ErrRecords, r.Offset)
		}
		delta := int32(r.Offset - h.BaseOffset())
		x.places = append(x.places, place{delta, next.position})
		next = place{delta + 1, int32(len(x.plain) - len(it.c.b))}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	x.places = append(x.places, next)
	return x, nil
}

// Size returns the memory that the index takes, in bytes.
func (x *Index) Size() int { return HeaderSize + len(x.plain) + 8*cap(x.places) }

// AppendOffsets appends the offset of each record.
func (x *Index) AppendOffsets(offsets []wire.Offset) []wire.Offset {
	for _, p := range x.places[:len(x.places)-1] {
		offsets = append(offsets, x.header.BaseOffset()+wire.Offset(p.offsetDelta))
	}
	return offsets
}

// search returns the index of the first record at or after an offset.
func (x *Index) search(o wire.Offset) int {
	return sort.Search(len(x.places)-1, func(i int) bool { return x.header.BaseOffset()+wire.Offset(x.places[i].offsetDelta) >= o })
}

// Excerpt returns an uncompressed batch with only the records in some ascending ranges, each given by its first and
// last offset. The records and the rest of the header are unchanged, so clients read it like a compacted batch.
// The result is nil if it would have no record, or more than maxBytes.
func (x *Index) Excerpt(ranges iter.Seq2[wire.Offset, wire.Offset], maxBytes int) Header {
	parts, size, count := [][]byte{x.header}, HeaderSize, 0
	for first, last := range ranges {
		from, to := x.search(first), x.search(last+1)
		part := x.plain[x.places[from].position:x.places[to].position]
		parts, size, count = append(parts, part), size+len(part), count+to-from
	}
	if count == 0 || size > maxBytes {
		return nil
	}
	h := Header(bytes.Join(parts, nil))
	h.setLength()
	h[attributesAt+1] &^= codecMask
	binary.BigEndian.PutUint32(h[countAt:], uint32(count))
	h.SetCRC()
	return h
}
