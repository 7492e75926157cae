package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// scanBytes is how many bytes a scan reads at once, except for larger batches.
const scanBytes = 1 << 20

// Scanner reads a file of batches from start to end.
type Scanner struct {
	f    io.ReaderAt
	size int64
	buf  []byte // the file's bytes from the position `at` on
	at   int64
	read int64 // number of bytes that were read from the file
}

// NewScanner returns a scanner for the first `size` bytes of a .log file.
func NewScanner(f io.ReaderAt, size int64) *Scanner { return &Scanner{f: f, size: size} }

// BytesRead returns how many bytes were read from the file.
func (r *Scanner) BytesRead() int64 { return r.read }

// fill returns the bytes of the file from `position` on. These are at least `want` bytes, or all up
// to the end of the file.
func (r *Scanner) fill(position int64, want int) ([]byte, error) {
	want = int(min(int64(want), r.size-position))
	if skip := position - r.at; skip >= 0 && skip+int64(want) <= int64(len(r.buf)) {
		return r.buf[skip:], nil
	}
	n := max(want, int(min(scanBytes, r.size-position)))
	if cap(r.buf) < n {
		r.buf = make([]byte, n)
	}
	r.buf, r.at = r.buf[:n], position
	got, err := r.f.ReadAt(r.buf, position)
	r.read += int64(got)
	if got < n {
		r.buf = r.buf[:0]
		return nil, fmt.Errorf("read %d bytes at %d: %w", n, position, err)
	}
	return r.buf, nil
}

// BatchAt returns the batch at position, and verifies its checksum. If there is no valid batch at
// that position, the error wraps ErrCorrupt.
func (r *Scanner) BatchAt(position int64) (batch.Header, error) {
	b, err := r.fill(position, batch.HeaderSize)
	if err != nil {
		return nil, err
	}
	h, err := batch.ParseHead(b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if int64(h.Size()) > r.size-position {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, batch.ErrShort)
	}
	if err := checkLongBatch(r.f, position, h); err != nil {
		return nil, err
	}
	if b, err = r.fill(position, h.Size()); err != nil {
		return nil, err
	}
	if h, err = batch.Parse(b); err == nil {
		err = h.CheckCRC()
	}
	if err == nil && h.LastOffsetDelta() < 0 {
		err = errBadBatch
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return h, nil
}

// FindValidBatch is called after damage, and finds the next batch with a correct checksum. It tries
// every position in the file past the given one.
//
// The base offset of the batch must be `least` or higher, and its offsets must fit into a segment
// that starts at `base`. Batches that are completely below `start`, the start of the log, are
// skipped. Recovery takes a valid batch after damage as a sign that records are lost, but records
// below the start of the log were deleted on purpose.
//
// FindValidBatch returns the position and the base offset of the batch, and whether there is one.
func (r *Scanner) FindValidBatch(position int64, base, least, start wire.Offset) (int64, wire.Offset, bool, error) {
	for position++; r.size-position >= batch.HeaderSize; position++ {
		b, err := r.fill(position, batch.HeaderSize)
		if err != nil {
			return 0, 0, false, err
		}
		h, err := batch.ParseHead(b)
		if err != nil || int64(h.Size()) > r.size-position || h.BaseOffset() < least || h.LastOffset() < start || h.BaseOffset()-base >= 1<<31 || h.LastOffsetDelta() < 0 {
			continue
		}
		if h, err = r.BatchAt(position); err == nil {
			return position, h.BaseOffset(), true, nil
		} else if !errors.Is(err, ErrCorrupt) {
			return 0, 0, false, err
		}
	}
	return 0, 0, false, nil
}

// WholeBatch returns the batch at a position, without a check of its content unless it is very long.
func (r *Scanner) WholeBatch(position int64) (batch.Header, error) {
	b, err := r.fill(position, batch.HeaderSize)
	if err != nil {
		return nil, err
	}
	h, err := batch.ParseHead(b)
	if err == nil && int64(h.Size()) > r.size-position {
		err = batch.ErrShort
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err := checkLongBatch(r.f, position, h); err != nil {
		return nil, err
	}
	size := h.Size()
	if b, err = r.fill(position, size); err != nil {
		return nil, err
	}
	return b[:size], nil
}

// HasHole is [format.HasHole].
func (r *Scanner) HasHole(from, to int64) bool {
	return format.HasHole(from, to, func(position int64, n int) []byte {
		b, _ := r.fill(position, n) // what cannot be read is no hole
		return b[:min(n, len(b))]
	})
}
