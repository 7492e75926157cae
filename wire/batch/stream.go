package batch

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// maxStreamedBytes is the maximum number of uncompressed bytes that are read from a batch that is
// decompressed in pieces. To read so many bytes takes some seconds. Without this maximum it could
// take much longer, since a compressed megabyte may expand to more than 4 GiB.
const maxStreamedBytes = 4 << 30

// Selection says of which records [Header.EachRecord] must return key, value and headers.
type Selection struct {
	// NeedsContent reports whether the record at an offset is one of them. Of the others, only offset
	// and time may be set. nil: none is.
	NeedsContent func(wire.Offset) bool
	// MaxRecordBytes limits the length of such a record in a compressed batch. A value below 8 MiB
	// counts as that.
	MaxRecordBytes int
	// KeyBytes, up to 32 KiB, is how much of the beginning of their keys the other records have at least.
	KeyBytes int
}

// EachRecord calls visit with each record of h, which must be a whole batch, until visit returns
// false. The bytes of a record are valid only during the call.
//
// The batch may have any uncompressed size: a large one is decompressed in pieces. The memory for
// that comes from a budget that all goroutines share, as for [Header.Expand]. So EachRecord may wait,
// and visit must not: neither for the network, nor for another batch. If a record that is needed is
// too long, the error wraps [compress.ErrTooLarge].
func (h Header) EachRecord(s Selection, visit func(r *Record) bool) error {
	return h.eachRecord(expansionSteps[1].plainBytes, s, visit)
}

// eachRecord is EachRecord that decompresses up to wholeBytes at once.
func (h Header) eachRecord(wholeBytes int, s Selection, visit func(r *Record) bool) error {
	err := h.forEachRecord(min(wholeBytes, expansionSteps[1].plainBytes), visit)
	stream := recordStream{batch: h, needsContent: s.NeedsContent, keyBytes: s.KeyBytes, visit: visit}
	// Most batches need little memory in pieces, and then leave the other slots free.
	for i := 1; i < len(expansionSteps) && errors.Is(err, compress.ErrTooLarge); i++ {
		err = stream.read(&expansionSteps[i], max(s.MaxRecordBytes, expansionSteps[1].plainBytes))
	}
	return err
}

// recordStream decompresses the records of a batch in pieces.
type recordStream struct {
	batch        Header
	needsContent func(wire.Offset) bool
	keyBytes     int
	visit        func(*Record) bool
	visited      int32 // records; a second call of read passes over them
}

// read reads the batch with the slots of a step. The error wraps [compress.ErrTooLarge] if the codec
// or a record needs more memory than the step allows.
func (s *recordStream) read(step *expansionStep, maxRecordBytes int) error {
	_ = freeSlots.Acquire(context.Background(), step.slots) // fails only if the context ends
	defer freeSlots.Release(step.slots)
	plain, err := compress.NewReaderWithin(s.batch.Records(), s.batch.Codec(), step.plainBytes)
	if err != nil {
		return err
	}
	defer plain.Close()
	in, it := bufio.NewReaderSize(io.LimitReader(plain, maxStreamedBytes), 64<<10), s.batch.Iterate(nil)
	var content []byte
	key := []byte{} // an empty key is not nil
	for i := range s.batch.Count() {
		var r Record
		size, err := it.peekRecord(in, &r, s.keyBytes)
		if err != nil {
			return err
		}
		if i < s.visited || s.needsContent == nil || !s.needsContent(r.Offset) {
			if r.Key != nil { // it is in the buffer, which the next read overwrites
				key = append(key[:0], r.Key...)
				r.Key = key
			}
			_, err = in.Discard(size)
		} else if limit := min(maxRecordBytes, step.plainBytes); size > limit {
			return fmt.Errorf("%w: the record at offset %d has %d bytes, and the limit is %d", compress.ErrTooLarge, r.Offset, size, limit)
		} else {
			if cap(content) < size+binary.MaxVarintLen32 {
				content = make([]byte, 0, max(size+binary.MaxVarintLen32, min(2*cap(content), limit)))
			}
			content = wire.AppendVarint(content[:0], int32(size))
			_, err = io.ReadFull(in, content[len(content):len(content)+size])
			if it.c = (cursor{b: content[:len(content)+size]}); err == nil && !it.Next(&r) {
				return it.Err()
			}
		}
		if err != nil {
			return fmt.Errorf("%w: record of %d bytes is cut short: %w", ErrRecords, size, err)
		}
		if i >= s.visited {
			if s.visited++; !s.visit(&r) {
				return nil
			}
		}
	}
	if _, err := in.Peek(1); err == nil {
		return fmt.Errorf("%w: bytes after the last record", ErrRecords)
	}
	return it.Err()
}

// maxRecordHeadBytes is the maximum length of the fields before a record's key: attributes,
// timestamp delta, offset delta.
const maxRecordHeadBytes = 1 + binary.MaxVarintLen64 + binary.MaxVarintLen32

// peekRecord reads the length of the next record, and sets the record's offset and time, and some bytes of its key.
func (it *Iterator) peekRecord(in *bufio.Reader, r *Record, keyBytes int) (size int, _ error) {
	length, err := binary.ReadVarint(in)
	if err != nil {
		return 0, fmt.Errorf("%w: the records end too soon: %w", ErrRecords, err)
	}
	if length < 0 || length != int64(int32(length)) {
		return 0, fmt.Errorf("%w: record of %d bytes", ErrRecords, length)
	}
	head, err := in.Peek(int(min(length, maxRecordHeadBytes+binary.MaxVarintLen32+int64(keyBytes))))
	if err != nil {
		return 0, fmt.Errorf("%w: record of %d bytes is cut short: %w", ErrRecords, length, err)
	}
	c := cursor{b: head}
	if it.readHead(&c, r); keyBytes > 0 {
		if n := int(c.varint()); n >= 0 {
			r.Key = c.b[:min(n, keyBytes, len(c.b))]
		}
	}
	if c.bad {
		return 0, fmt.Errorf("%w: record of %d bytes does not parse", ErrRecords, length)
	}
	return int(length), nil
}
