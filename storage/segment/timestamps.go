package segment

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// BatchAtTimestamp returns the first batch whose last offset is `from` or higher, and whose largest
// timestamp is at least t. The range is empty if there is no such batch.
func (s *Segment) BatchAtTimestamp(t wire.Timestamp, from wire.Offset) (Range, error) {
	newest, _, err := s.NewestTimestamp()
	if err != nil || newest < t || s.End() <= from {
		return Range{}, err
	}
	entry, ok, err := s.timeEntryBelow(t)
	if err != nil {
		return Range{}, err
	}
	first := max(from, s.Base)
	if ok && !s.contradicts(entry) {
		first = max(first, s.absolute(entry.offset))
	}
	return s.FindBatch(first, func(h batch.Header) bool { return h.MaxTimestamp() >= t })
}

// contradicts reports whether the log shows that an entry of the time index is wrong. The index has no
// checksum, and a timestamp that is too low would let retention delete the segment early. The caller then
// does without the index, until the scrubber has repaired it. A damaged batch proves nothing.
func (s *Segment) contradicts(e timeEntry) bool {
	var isConfirmed bool
	r, err := s.FindBatch(s.absolute(e.offset), func(h batch.Header) bool {
		isConfirmed = h.LastOffset() == s.absolute(e.offset) && h.MaxTimestamp() == e.timestamp
		return true
	})
	if err != nil {
		return false
	}
	if r.File == nil {
		return true
	}
	defer r.File.Release()
	if isConfirmed {
		return false
	}
	_, err = ReadBatch(r.File, r.Position, r.Size)
	return err == nil
}

// FirstTimestamp returns the largest timestamp of the segment's first batch. The first record of
// that batch may have a lower one. If there is no batch, FirstTimestamp returns wire.NoTimestamp.
// It reads the file.
func (s *Segment) FirstTimestamp() (wire.Timestamp, error) {
	if s.size.Load() == 0 {
		return wire.NoTimestamp, nil
	}
	f, err := s.OpenLog()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	t := wire.NoTimestamp
	_, err = s.Walk(f, 0, s.size.Load(), func(h batch.Header, _ int64) bool {
		t = h.MaxTimestamp()
		return false
	})
	return t, err
}

// NewestTimestamp returns the largest timestamp in the segment, and the last offset of the batch
// that has it. If no batch has a timestamp, it returns wire.NoTimestamp.
func (s *Segment) NewestTimestamp() (wire.Timestamp, wire.Offset, error) {
	x := &s.index
	x.mu.Lock()
	t, o := x.mu.maxTimestamp, x.mu.maxTimestampAt
	x.mu.Unlock()
	if t != unread {
		return t, o, nil
	}
	return s.readNewestTimestamp()
}

// readNewestTimestamp reads the largest timestamp from the last time entry and from the batches
// past the last offset entry.
func (s *Segment) readNewestTimestamp() (wire.Timestamp, wire.Offset, error) {
	x := &s.index
	t, at := wire.NoTimestamp, s.Base
	size := s.size.Load()
	if size > 0 {
		e, ok, err := s.lastTime()
		if err != nil {
			return 0, 0, err
		}
		o, err := s.floorPosition(size)
		if err != nil {
			return 0, 0, err
		}
		if ok && !s.contradicts(e) {
			t, at = e.timestamp, s.absolute(e.offset)
		} else if ok {
			o = offsetEntry{}
		}
		f, err := s.OpenLog()
		if err != nil {
			return 0, 0, err
		}
		defer f.Release()
		if _, err := s.Walk(f, int64(o.position), size, func(h batch.Header, _ int64) bool {
			if h.MaxTimestamp() > t {
				t, at = h.MaxTimestamp(), h.LastOffset()
			}
			return true
		}); err != nil {
			return 0, 0, err
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.mu.maxTimestamp == unread {
		x.mu.maxTimestamp, x.mu.maxTimestampAt = t, at
	}
	return x.mu.maxTimestamp, x.mu.maxTimestampAt, nil
}

// NewestTimestampFrom is NewestTimestamp for the batches whose last offset is `from` or higher. It
// reads the headers of all these batches. The time index does not help here, because the timestamp
// in an entry may be that of a batch below `from`.
func (s *Segment) NewestTimestampFrom(from wire.Offset) (wire.Timestamp, wire.Offset, error) {
	t, at := wire.NoTimestamp, noOffset
	_, err := s.FindBatch(from, func(h batch.Header) bool {
		if h.MaxTimestamp() > t {
			t, at = h.MaxTimestamp(), h.LastOffset()
		}
		return false
	})
	return t, at, err
}

// FindBatch returns the first batch whose last offset is `from` or higher, and for which the
// function `matches` returns true. The range is empty if there is no such batch.
func (s *Segment) FindBatch(from wire.Offset, matches func(batch.Header) bool) (Range, error) {
	f, err := s.OpenLog()
	if err != nil {
		return Range{}, err
	}
	var r Range
	size := s.size.Load()
	position, err := s.CheckedStartBeforeOffset(f, from)
	if err == nil {
		_, err = s.Walk(f, position, size, func(h batch.Header, p int64) bool {
			if h.LastOffset() < from || !matches(h) {
				return true
			}
			r = Range{File: f, Position: p, Size: int64(h.Size())}
			return false
		})
	}
	if r.File == nil {
		f.Release()
	}
	return r, err
}
