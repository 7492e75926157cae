package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// headerBlockBytes is how many bytes are read at once while walking over batch headers.
const headerBlockBytes = 8 << 10

// headerBuffers are buffers for walking over batch headers and for searching index files. With
// small batches, one read usually covers an index interval.
var headerBuffers = sync.Pool{New: func() any { b := make([]byte, headerBlockBytes); return &b }}

// errBadBatch means that there is no valid batch at a position where one should start.
var errBadBatch = errors.New("not a batch")

// Walk calls visit with the header of each batch between the positions `position` and `end`. It
// stops early if visit returns false. It returns the position after the last batch for which visit
// returned true. The error wraps ErrCorrupt if there are bytes that are no batch of this segment,
// or if a batch reaches past the position `end`.
func (s *Segment) Walk(f io.ReaderAt, position, end int64, visit func(h batch.Header, position int64) bool) (int64, error) {
	if position < 0 { // from a damaged index entry
		return position, fmt.Errorf("%w: the index of %s points to position %d", ErrCorrupt, s.LogName, position)
	}
	pooled := headerBuffers.Get().(*[]byte)
	defer headerBuffers.Put(pooled)
	buf, at := (*pooled)[:0], position // buf has the file's bytes from the position `at` on
	for position < end {
		if skip := position - at; skip < int64(len(buf)) && len(buf)-int(skip) >= batch.HeaderSize {
			buf = buf[skip:]
		} else {
			want := min(int64(len(*pooled)), end-position)
			n, err := f.ReadAt((*pooled)[:want], position)
			if int64(n) < want {
				return position, fmt.Errorf("read %s%s at %d: %w", s.Path, LogSuffix, position, err)
			}
			buf = (*pooled)[:n]
		}
		at = position
		h, err := batch.ParseHead(buf)
		if err == nil && (position+int64(h.Size()) > end || h.LastOffsetDelta() < 0 || h.BaseOffset() < s.Base) {
			err = errBadBatch
		}
		if err != nil {
			return position, fmt.Errorf("%w: %s%s at position %d: %w", ErrCorrupt, s.Path, LogSuffix, position, err)
		}
		if !visit(h[:batch.HeaderSize], position) {
			return position, nil
		}
		position += int64(h.Size())
	}
	return position, nil
}

// Boundary is the start of a batch, or the end of a segment.
type Boundary struct {
	// Offset is the base offset of the batch that starts here, or the end offset of the segment.
	Offset   wire.Offset
	Position int64
}

// StartBeforeOffset returns a position at which a batch starts: that of the batch with the offset
// o, or of an earlier batch.
func (s *Segment) StartBeforeOffset(o wire.Offset) (int64, error) {
	e, err := s.floorOffset(s.relative(o))
	return int64(e.position), err
}

// CheckedStartBeforeOffset is StartBeforeOffset for a walk that must not miss a batch. If the batch at the
// position shows that the index is wrong, it returns the start of the segment.
func (s *Segment) CheckedStartBeforeOffset(f io.ReaderAt, o wire.Offset) (int64, error) {
	position, err := s.StartBeforeOffset(o)
	if err != nil || position == 0 {
		return 0, err
	}
	var head [batch.HeaderSize]byte
	_, _ = f.ReadAt(head[:], position) // a failed read leaves no valid header, and the caller's walk reports it
	if h, err := batch.ParseHead(head[:]); err != nil || h.BaseOffset() < s.Base || h.BaseOffset() > o {
		return 0, nil
	}
	return position, nil
}

// StartBeforePosition returns a position at which a batch starts, at or before the given one.
func (s *Segment) StartBeforePosition(position int64) (int64, error) {
	e, err := s.floorPosition(position)
	return int64(e.position), err
}

// Seek returns the boundary before the first batch whose last offset is o or higher. If no batch
// has such an offset, Seek returns the end of the segment. It walks over the batch headers from the
// last index entry at or before o. The parameter size is how many bytes of the segment may be read.
//
// The error wraps ErrCorrupt if one of these batches is out of place, unless a later one begins at
// o. Otherwise a damaged base offset would hide a batch, or show it at another offset.
func (s *Segment) Seek(f io.ReaderAt, o wire.Offset, size int64) (Boundary, error) {
	e, err := s.floorOffset(s.relative(o))
	if err != nil {
		return Boundary{}, err
	}
	from := int64(e.position)
	var found Boundary
	search := func() error {
		found.Offset = s.End()
		previousEnd := s.Base
		var unsure Boundary // the end of the batch that was found, if it may be an earlier one with too high an offset
		found.Position, err = s.walkInOrder(f, from, size, func(h batch.Header, p int64) bool {
			if h.LastOffset() < o {
				previousEnd = h.NextOffset()
				return true
			}
			found.Offset = h.BaseOffset()
			if min(o, found.Offset) > previousEnd && !s.isIndexedAs(e, h, p) {
				unsure = Boundary{h.NextOffset(), p + int64(h.Size())}
			}
			return false
		})
		if err == nil && unsure.Position > 0 && unsure.Position < size {
			if err = s.checkSuccessor(f, previousEnd, unsure); err != nil {
				found.Position = unsure.Position
			}
		}
		return err
	}
	// An index entry for o points to a batch that begins at or below o. If the batch at that
	// position begins past o, the entry is wrong, and the batch with the offset o may be before it
	// in the file. If the entry has o itself, that batch must not be skipped. In both cases the
	// search begins again at the start of the segment. Without this check, a damaged index or base
	// offset would hide records.
	if err = search(); err == nil && from > 0 && (found.Position == from && found.Offset > o || found.Position > from && s.absolute(e.offset) == o) {
		from = 0
		err = search()
	}
	if errors.Is(err, ErrCorrupt) && found.Position >= 0 {
		if position, ok := s.seekPastDamage(f, found.Position, o, size); ok {
			return Boundary{Offset: o, Position: position}, nil
		}
	}
	return found, err
}

// isIndexedAs reports whether an index entry confirms the offsets of the batch at a position.
func (s *Segment) isIndexedAs(e offsetEntry, h batch.Header, position int64) bool {
	return position > 0 && position == int64(e.position) && h.LastOffset() == s.absolute(e.offset)
}

// checkSuccessor checks a batch that follows a gap from the offset gapStart on, and has its end at a boundary. An offset
// that is too high looks like such a gap, and shows only at the next batch. The error wraps ErrCorrupt.
func (s *Segment) checkSuccessor(f io.ReaderAt, gapStart wire.Offset, end Boundary) error {
	var head [batch.HeaderSize]byte
	if n, _ := f.ReadAt(head[:], end.Position); n < len(head) {
		return nil // the readers of that batch meet the error
	}
	if o := batch.Header(head[:]).BaseOffset(); o >= gapStart && o < end.Offset {
		return fmt.Errorf("%w: %s at position %d: a batch begins at offset %d, and the one before it ends at %d", ErrCorrupt, s.LogName, end.Position, o, end.Offset-1)
	}
	return nil
}

// seekPastDamage returns the position of a batch that begins exactly at o, behind the damaged batch
// at a position. A follower that has its own copy of the damaged batch can then catch up, and only
// then can the segment be repaired from that follower.
func (s *Segment) seekPastDamage(f io.ReaderAt, damaged int64, o wire.Offset, size int64) (position int64, ok bool) {
	var head [batch.HeaderSize]byte
	if _, err := f.ReadAt(head[:], damaged); err != nil || batch.Header(head[:]).Size() < batch.HeaderSize {
		return 0, false
	}
	position, err := s.walkInOrder(f, damaged+int64(batch.Header(head[:]).Size()), size, func(h batch.Header, _ int64) bool {
		ok = h.BaseOffset() == o
		return h.LastOffset() < o
	})
	return position, ok && err == nil
}

// walkInOrder is Walk with a check of the offsets, which the checksum of a batch does not cover.
// The error wraps ErrCorrupt if a batch overlaps with the one before it, or reaches past the end of
// the segment.
func (s *Segment) walkInOrder(f io.ReaderAt, position, end int64, visit func(h batch.Header, position int64) bool) (int64, error) {
	next, limit := s.Base, s.End()
	var misplaced error
	position, err := s.Walk(f, position, end, func(h batch.Header, p int64) bool {
		if h.BaseOffset() < next || h.BaseOffset() >= limit || h.NextOffset() > limit {
			misplaced = fmt.Errorf("%w: %s%s at position %d: a batch has the offsets %d to %d, which are not between %d and the end of the segment at %d",
				ErrCorrupt, s.Path, LogSuffix, p, h.BaseOffset(), h.LastOffset(), next, limit)
			return false
		}
		next = h.NextOffset()
		return visit(h, p)
	})
	return position, cmp.Or(err, misplaced)
}

// ReadEnd returns the offset past the last batch. It reads only the batches from the last index
// entry on, or a small segment from its start.
func (s *Segment) ReadEnd() (wire.Offset, error) {
	position, size := int64(0), s.size.Load()
	if size > headerBlockBytes {
		last, err := s.floorPosition(size)
		if err != nil {
			return 0, err
		}
		position = int64(last.position)
	}
	f, err := s.OpenLog()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	next := s.Base
	_, err = s.Walk(f, position, size, func(h batch.Header, _ int64) bool {
		next = h.NextOffset()
		return true
	})
	return next, err
}

// EndOfFile returns the record offset past the last batch in a file that has batches of the
// segment. It does not return a position in bytes. If a batch is damaged, EndOfFile returns the
// offset past the batch before it.
func (s *Segment) EndOfFile(name string) (wire.Offset, error) {
	f, err := s.dir.FS.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	size, err := f.Size()
	end := s.Base
	if err == nil {
		_, err = s.Walk(f, 0, size, func(h batch.Header, _ int64) bool {
			end = h.NextOffset()
			return true
		})
	}
	if errors.Is(err, ErrCorrupt) {
		err = nil // readers and recovery find the damage again
	}
	return end, err
}
