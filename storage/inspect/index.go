package inspect

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// OffsetEntry is an entry of an offset index (.index): the last offset of a batch, and the position
// of that batch in the segment.
type OffsetEntry struct {
	Offset   wire.Offset `json:"offset"`
	Position int64       `json:"position"`
}

// TimeEntry is an entry of a time index (.timeindex): the largest timestamp so far in the segment,
// and the last offset of the first batch that has it.
type TimeEntry struct {
	Timestamp wire.Timestamp `json:"timestamp"`
	Offset    wire.Offset    `json:"offset"`
}

// AbortedTransaction is an entry of a transaction index (.txnindex): a transaction whose abort
// marker is in the segment.
type AbortedTransaction struct {
	Version    int16           `json:"version"`
	ProducerID wire.ProducerID `json:"producerId"`
	// First is the offset of the transaction's first record, and Last is that of its marker.
	First wire.Offset `json:"firstOffset"`
	Last  wire.Offset `json:"lastOffset"`
	// LastStable is the last stable offset right after the marker.
	LastStable wire.Offset `json:"lastStableOffset"`
}

func decodeOffsetEntry(b []byte, base wire.Offset) OffsetEntry {
	offset, position := format.ParseOffsetEntry(b)
	return OffsetEntry{base + wire.Offset(offset), int64(position)}
}

func decodeTimeEntry(b []byte, base wire.Offset) TimeEntry {
	t, offset := format.ParseTimeEntry(b)
	return TimeEntry{t, base + wire.Offset(offset)}
}

func decodeAborted(b []byte, _ wire.Offset) AbortedTransaction {
	version, e := format.ParseAbortedEntry(b)
	return AbortedTransaction{version, e.ProducerID, e.First, e.Last, e.LastStable}
}

// entries reads the entries of an index file from start to end.
type entries[E any] struct {
	r      *reader
	size   int64 // of an entry
	base   wire.Offset
	decode func(b []byte, base wire.Offset) E
	nextAt int64 // position of the entry after the current one
	// current is the entry that was read last. It is not valid if isOver is true.
	current E
	isOver  bool
	// contentEnd is the position past the last byte that is not zero. It is set when the first
	// entry of zeros is read, and is 0 before that. If there are only zeros from that entry on, it
	// is 1.
	contentEnd int64
}

// openEntries opens an index file, and reads its first entry. If there is no such file, it returns
// nil.
func openEntries[E any](fsys vfs.FS, name string, size int64, base wire.Offset, decode func([]byte, wire.Offset) E) (*entries[E], error) {
	r, err := openReader(fsys, name, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	e := &entries[E]{r: r, size: size, base: base, decode: decode}
	e.advance()
	return e, nil
}

// advance reads the next entry. Zeros up to the end of the file are no entries: Kafka makes an
// index file as large as it may become, and cuts it when the segment is complete.
func (e *entries[E]) advance() {
	b := e.r.read(e.nextAt, int(e.size))
	if int64(len(b)) < e.size || isZero(b) && e.isZeroFrom(e.nextAt) {
		e.isOver = true
		return
	}
	e.current = e.decode(b, e.base)
	e.nextAt += e.size
}

// isZeroFrom reports whether the file has only zeros from a position on.
func (e *entries[E]) isZeroFrom(position int64) bool {
	if e.contentEnd == 0 {
		e.contentEnd = 1
		for at := position; at < e.r.size; {
			b := e.r.chunk(at, e.r.size)
			for i, c := range b {
				if c != 0 {
					e.contentEnd = at + int64(i) + 1
				}
			}
			at += int64(len(b))
		}
	}
	return position >= e.contentEnd
}

// checkSize returns an error if the file ends in the middle of an entry.
func (e *entries[E]) checkSize() error {
	if e.r.size%e.size == 0 {
		return nil
	}
	return fmt.Errorf("the file has %d bytes, which is no multiple of %d, the size of an entry", e.r.size, e.size)
}
