package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// ErrRecords means that the records of a batch are malformed, or do not match its header.
var ErrRecords = errors.New("batch: malformed records")

// Record is one record of a batch. Its bytes alias the batch, or the buffer into which the batch
// was decompressed.
type Record struct {
	Offset    wire.Offset
	Timestamp wire.Timestamp
	// Key and Value are nil if they are null. An empty one is not nil.
	Key, Value []byte

	headers     []byte // encoded; the Iterator has checked that these are headerCount headers
	headerCount int
}

// RecordHeader is a key and a value that belong to a record. A nil Value is null.
type RecordHeader struct {
	Key   []byte
	Value []byte
}

// HeaderCount returns the number of headers.
func (r *Record) HeaderCount() int { return r.headerCount }

// ContentBytes returns the length of the key, the value and the encoded headers.
func (r *Record) ContentBytes() int { return len(r.Key) + len(r.Value) + len(r.headers) }

// Clone returns a copy of the record that aliases nothing.
func (r *Record) Clone() Record {
	c := *r
	c.Key, c.Value, c.headers = bytes.Clone(r.Key), bytes.Clone(r.Value), bytes.Clone(r.headers)
	return c
}

// Headers appends the headers to dst. They alias the batch.
func (r *Record) Headers(dst []RecordHeader) []RecordHeader {
	c := cursor{b: r.headers}
	for range r.headerCount {
		dst = append(dst, RecordHeader{Key: c.bytes(), Value: c.bytes()})
	}
	return dst
}

// AllHeaders returns the headers of the record one by one, without an allocation.
func (r *Record) AllHeaders() iter.Seq[RecordHeader] {
	return func(yield func(RecordHeader) bool) {
		c := cursor{b: r.headers}
		for range r.headerCount {
			if !yield(RecordHeader{Key: c.bytes(), Value: c.bytes()}) {
				return
			}
		}
	}
}

// Iterator returns the records of a batch in their order. Like Kafka, it accepts exactly as many
// records as the header says, each as long as its length field says, and no bytes after them.
//
//	it := h.Iterate(plain)
//	for it.Next(&r) {
//		...
//	}
//	if err := it.Err(); err != nil {
//		return err
//	}
type Iterator struct {
	c                cursor
	remaining        int32 // number of records that are yet to be read
	baseOffset       wire.Offset
	baseTimestamp    wire.Timestamp
	hasLogAppendTime bool // baseTimestamp is the time of every record
	err              error
}

// Iterate returns an iterator over plain, the uncompressed records of h. These are [Header.Records]
// itself, or what [Header.Plain] returned. h may consist of the header alone.
func (h Header) Iterate(plain []byte) Iterator {
	it := Iterator{c: cursor{b: plain}, remaining: h.Count(), baseOffset: h.BaseOffset(), baseTimestamp: h.BaseTimestamp()}
	if h.TimestampType() == LogAppendTime {
		it.baseTimestamp, it.hasLogAppendTime = h.MaxTimestamp(), true
	}
	if it.remaining < 0 {
		it.err = fmt.Errorf("%w: count %d", ErrRecords, it.remaining)
	}
	return it
}

// Plain returns the uncompressed records of h, which must be a whole batch. If the batch is not
// compressed, the result aliases h. Otherwise the records are decompressed, and appended to
// scratch[:0]. If they have more than limit bytes then, the error wraps [compress.ErrTooLarge].
// That memory is outside of the shared budget: a node uses [Header.Expand] or [Header.EachRecord].
func (h Header) Plain(scratch []byte, limit int) ([]byte, error) {
	if h.Codec() == compress.None {
		return h.Records(), nil
	}
	return compress.Decompress(scratch[:0], h.Records(), h.Codec(), limit)
}

// Next reads the next record into r. It returns false at the end or after an error.
func (it *Iterator) Next(r *Record) bool {
	if it.err != nil {
		return false
	}
	if it.remaining == 0 {
		if len(it.c.b) > 0 {
			it.err = fmt.Errorf("%w: %d bytes after the last record", ErrRecords, len(it.c.b))
		}
		return false
	}
	it.remaining--
	size := it.c.varint()
	if it.c.bad || size < 0 || int(size) > len(it.c.b) {
		it.err = fmt.Errorf("%w: record of %d bytes, %d left", ErrRecords, size, len(it.c.b))
		return false
	}
	body := cursor{b: it.c.b[:size:size]}
	it.c.b = it.c.b[size:]
	it.readHead(&body, r)
	r.Key, r.Value = body.bytes(), body.bytes()
	count := body.varint()
	if body.bad || count < 0 || int(count) > len(body.b) {
		it.err = fmt.Errorf("%w: record of %d bytes does not parse, or is too short for its header count %d", ErrRecords, size, count)
		return false
	}
	r.headers, r.headerCount = body.b, int(count)
	if !body.skipHeaders(count) || len(body.b) > 0 {
		it.err = fmt.Errorf("%w: the %d headers do not end with the record", ErrRecords, count)
		return false
	}
	return true
}

// readHead reads the fields that precede a record's key, and sets the record's offset and time.
func (it *Iterator) readHead(body *cursor, r *Record) {
	body.byte() // attributes: no bit has a meaning
	timestampDelta, offsetDelta := body.varlong(), body.varint()
	r.Offset = it.baseOffset + wire.Offset(offsetDelta)
	r.Timestamp = it.baseTimestamp
	if !it.hasLogAppendTime {
		r.Timestamp += wire.Timestamp(timestampDelta)
	}
}

// Err returns the error that stopped Next, or nil if there was none.
func (it *Iterator) Err() error { return it.err }

// Check reads all remaining records, and returns the first error.
func (it *Iterator) Check() error {
	var r Record
	for it.Next(&r) {
	}
	return it.err
}

// cursor reads the fields of records. Once bad is set, its results have no meaning.
type cursor struct {
	b   []byte
	bad bool
}

func (c *cursor) byte() byte {
	if len(c.b) == 0 {
		c.bad = true
		return 0
	}
	v := c.b[0]
	c.b = c.b[1:]
	return v
}

// varint reads a zig-zag encoded number of at most five bytes. Like Kafka, it ignores bits beyond
// the 32nd.
func (c *cursor) varint() int32 {
	var u uint32
	for i := range min(5, len(c.b)) {
		b := c.b[i]
		u |= uint32(b&0x7f) << (7 * i)
		if b < 0x80 {
			c.b = c.b[i+1:]
			return int32(u>>1) ^ -int32(u&1)
		}
	}
	c.bad = true
	return 0
}

// varlong reads a zig-zag encoded number of at most ten bytes.
func (c *cursor) varlong() int64 {
	v, n := binary.Varint(c.b)
	if n <= 0 {
		c.bad = true
		return 0
	}
	c.b = c.b[n:]
	return v
}

// bytes reads a length and that many bytes. Any negative length is null, as in Kafka.
func (c *cursor) bytes() []byte {
	n := c.varint()
	if n < 0 || c.bad {
		return nil
	}
	if int(n) > len(c.b) {
		c.bad = true
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

// skipHeaders skips count headers. It returns false if one is malformed or has a null key.
func (c *cursor) skipHeaders(count int32) bool {
	for range count {
		n := c.varint()
		if c.bad || n < 0 || int(n) > len(c.b) {
			return false
		}
		c.b = c.b[n:]
		if n = c.varint(); c.bad || int(n) > len(c.b) {
			return false
		}
		c.b = c.b[max(n, 0):]
	}
	return true
}
