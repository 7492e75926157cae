package segment

import (
	"math"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Range is a range of whole batches in the .log file of a segment.
type Range struct {
	File     *File // nil if Size is 0
	Position int64
	Size     int64
	// HasBatch means that the segment has the requested batch. The range may be empty nevertheless:
	// the batch may be larger than maxBytes, or end past upTo (see [Segment.Read]).
	HasBatch     bool
	OmittedBytes int64 // bytes that Read did not return because of maxBytes
	// End is the offset past the last batch of the range. Only Read sets it, and only if the range
	// is not empty.
	End wire.Offset
}

// Read returns whole batches, starting with the one that has the offset `from`, or with the next
// one if there is no such batch. All of them are below upTo. They fit into maxBytes, except that
// the first one may be larger if minOne is set. If the range is not empty, the caller releases its
// file.
func (s *Segment) Read(from wire.Offset, maxBytes int, upTo wire.Offset, minOne bool) (r Range, err error) {
	readable := s.Extent()
	if from >= readable.End || readable.Size == 0 {
		return r, nil
	}
	f, err := s.OpenLog()
	if err != nil {
		return r, err
	}
	if r, err = s.findRange(f, from, maxBytes, upTo, readable, minOne); r.Size > 0 {
		r.File = f
	} else {
		f.Release()
	}
	return r, err
}

// findRange finds the range that Read returns, in a file that is open.
func (s *Segment) findRange(f *File, from wire.Offset, maxBytes int, upTo wire.Offset, readable Extent, minOne bool) (r Range, err error) {
	first, err := s.positionOf(f, from, readable.Size)
	if err != nil || first >= readable.Size {
		return r, err
	}
	limit := readable.Size
	if upTo < readable.End {
		if limit, err = s.positionOf(f, upTo, readable.Size); err != nil {
			return r, err
		}
	}
	r.HasBatch = true
	if limit <= first {
		return r, nil
	}
	stop, end := limit, min(upTo, readable.End)
	if limit-first > int64(maxBytes) {
		if stop, end, err = s.lastBoundary(f, first, first+int64(maxBytes), limit, minOne, readable.cuts); err != nil {
			return r, err
		}
	}
	r.OmittedBytes = limit - stop
	if stop > first {
		r.Position, r.Size, r.End = first, stop-first, end
	}
	return r, nil
}

// positionOf returns the position of the batch that has the offset o. If there is no such batch, it
// returns the position of the next one, or the end of the segment. The parameter size is how many
// bytes of the segment may be read.
func (s *Segment) positionOf(f *File, o wire.Offset, size int64) (int64, error) {
	if o <= s.Base {
		return 0, nil
	}
	if o-s.Base > math.MaxInt32 { // in the gap after the segment
		return size, nil
	}
	relative := s.relative(o)
	if p, ok := s.index.recentAt(relative); ok && p < size {
		return p, nil
	}
	if p, ok := s.cursorAt(o); ok && p < size {
		return p, nil
	}
	b, err := s.Seek(f, o, size)
	if IsDamage(err) {
		if position, ok := s.positionBehindDamage(f, o, size); ok {
			return position, nil
		}
	}
	return b.Position, err
}

// lastBoundary returns the end of the last batch that ends at or before the position `want`, and
// the offset past that batch. If minOne is set, it returns at least the end of the first batch. The
// parameter first is where that batch starts, and limit is where the readable range ends. The
// parameter cuts is how often the segment had been cut when the read began.
func (s *Segment) lastBoundary(f *File, first, want, limit int64, minOne bool, cuts uint32) (int64, wire.Offset, error) {
	e, err := s.floorPosition(want)
	if err != nil {
		return 0, 0, err
	}
	stop := first
	next := noOffset
	isSure := true // false: next follows a gap, and may be a damaged offset that only Seek notices
	_, err = s.walkInOrder(f, max(first, int64(e.position)), limit, func(h batch.Header, p int64) bool {
		if p+int64(h.Size()) > want && !(minOne && p == first) {
			isSure = h.BaseOffset() == next || s.isIndexedAs(e, h, p)
			stop, next = p, h.BaseOffset()
			return false
		}
		stop, next = p+int64(h.Size()), h.NextOffset()
		return true // the next header shows whether this batch is in its place
	})
	if err == nil && next != noOffset && isSure {
		s.setCursor(next, stop, cuts)
	}
	return stop, next, err
}

// Extent is how much of a segment a read may use: the segment's cuts, size and end when the read
// began.
type Extent struct {
	cuts uint32
	Size int64
	End  wire.Offset
}

// Extent returns how much of the segment may be read now. It loads the size before the end, because
// [Writer.Publish] stores the end before the size. So the end is never too low for the size.
func (s *Segment) Extent() Extent {
	for {
		e := Extent{s.cuts.Load(), s.size.Load(), s.End()}
		// If this check fails, the segment was cut while its fields were loaded, and they may not
		// belong together.
		if s.size.Load() >= e.Size && s.cuts.Load() == e.cuts {
			return e
		}
	}
}

// IsCutSince reports whether the segment was cut after Extent has returned e.
func (s *Segment) IsCutSince(e Extent) bool { return s.cuts.Load() != e.cuts }

// setCursor stores where a read ended, for cursorAt. The parameter cuts is how often the segment
// had been cut when the read began. If the segment was cut since, the cursor is not stored,
// because its position may now be within a batch:
//
//	reader: batches up to offset 130 end at position 7000
//	appender: truncate to 120, and write larger batches
//	reader: the cursor is at 130, position 7000
func (s *Segment) setCursor(o wire.Offset, position int64, cuts uint32) {
	if !s.settingCursor.TryLock() {
		// Another goroutine is changing the cursor. The new value need not be stored: a cursor
		// only saves a look at the index.
		return
	}
	defer s.settingCursor.Unlock()
	if s.cuts.Load() == cuts {
		s.cursor.Store(uint64(o-s.Base)<<32 | uint64(uint32(position)))
	}
}

// forgetCursor removes the cursor after a cut, and counts the cut. The new size must be stored
// before that. Otherwise a reader could load the new number of cuts with the old size, and then
// store a cursor to a batch that is cut off.
func (s *Segment) forgetCursor() {
	s.settingCursor.Lock()
	defer s.settingCursor.Unlock()
	s.cuts.Add(1)
	s.cursor.Store(0)
}

// cursorAt returns the position of the batch that starts at o, if the last read ended there.
func (s *Segment) cursorAt(o wire.Offset) (int64, bool) {
	c := s.cursor.Load()
	if c != 0 && wire.Offset(c>>32) == o-s.Base {
		return int64(uint32(c)), true
	}
	return 0, false
}
