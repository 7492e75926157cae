package storage

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// BatchAtTimestamp returns the first batch whose largest timestamp is at least t. It ignores the
// batches that end before the offset `from`, and those that end before Start. The slice is empty if
// there is no such batch. The caller releases the slice.
//
// The caller then searches the batch for its first record with a timestamp of at least t. If all
// such records of the batch are below `from` or Start, the caller continues with the next batch.
func (l *Log) BatchAtTimestamp(t wire.Timestamp, from wire.Offset) (Slice, error) {
	return l.Tiers().inBothTiers(from, func(tier *Tier) (Slice, error) {
		if s, err := l.Tiers().tieredBatchAt(tier, t, max(from, l.Start())); err != nil || s.Len() > 0 {
			return s, err
		}
		return l.lookUp(func(segments []*logSegment) (Slice, error) {
			return l.batchAtTimestamp(segments, t, max(from, l.Start()))
		})
	})
}

// lookUp calls find with the segments of the log. If find fails, and some of the segments were
// replaced meanwhile, lookUp calls it again with the new ones.
func (l *Log) lookUp(find func([]*logSegment) (Slice, error)) (Slice, error) {
	for {
		segments := l.currentSegments()
		r, err := find(segments)
		if err == nil || !slices.ContainsFunc(segments, func(s *logSegment) bool { return s.replaced.Load() }) {
			return r, l.lookupError(err)
		}
	}
}

func (l *Log) batchAtTimestamp(segments []*logSegment, t wire.Timestamp, from wire.Offset) (Slice, error) {
	for i, s := range segments {
		r, err := s.BatchAtTimestamp(t, from)
		if err == nil && r.Size > 0 && r.Position == 0 { // a missing batch may be the first one of that time
			if i == 0 {
				err = l.checkPresent(from)
			} else if from < s.Base {
				err = l.checkOnlyHole(segments, i-1)
			}
			if err != nil {
				r.File.Release()
				return Slice{}, err
			}
		}
		if err != nil || r.Size > 0 {
			return Slice{found: r}, err
		}
	}
	return Slice{}, nil
}

// BatchOfMaxTimestamp is BatchOfMaxTimestampFrom for all records of the log.
func (l *Log) BatchOfMaxTimestamp() (Slice, error) { return l.BatchOfMaxTimestampFrom(l.Start()) }

// BatchOfMaxTimestampFrom returns the batch with the largest timestamp. It ignores the batches that
// end before the offset `from`, and those that end before Start. If several batches have that
// timestamp, it returns the first of them. The slice is empty if no batch has a timestamp. The
// caller releases the slice.
func (l *Log) BatchOfMaxTimestampFrom(from wire.Offset) (Slice, error) {
	return l.Tiers().inBothTiers(from, func(tier *Tier) (Slice, error) {
		from, local, tiered := max(from, l.Start()), wire.NoTimestamp, wire.NoTimestamp
		s, err := l.lookUp(func(segments []*logSegment) (Slice, error) { return l.batchOfMaxTimestamp(segments, from, &local) })
		if err != nil || tier == nil {
			return s, err
		}
		err = l.Tiers().withRemote(func(r Remote) (err error) { tiered, err = r.MaxTimestamp(tier, from, local); return err })
		if err == nil && tiered < max(local, 0) {
			return s, nil
		}
		if s.Release(); err != nil {
			return Slice{}, err
		}
		return l.Tiers().tieredBatchAt(tier, tiered, from)
	})
}

// batchOfMaxTimestamp also sets largest to that timestamp.
func (l *Log) batchOfMaxTimestamp(segments []*logSegment, from wire.Offset, largest *wire.Timestamp) (Slice, error) {
	var best *logSegment
	newest, at := wire.NoTimestamp, noOffset
	for _, s := range segments {
		if s.End() <= from {
			continue
		}
		t, o, err := s.NewestTimestamp()
		if err == nil && t > newest && o < from {
			t, o, err = s.NewestTimestampFrom(from)
		}
		if err != nil {
			return Slice{}, err
		}
		if t > newest {
			best, newest, at = s, t, o
		}
	}
	if *largest = newest; best == nil {
		return Slice{}, nil
	}
	r, err := best.FindBatch(at, func(h batch.Header) bool { return h.MaxTimestamp() >= newest })
	return Slice{found: r}, err
}

// OffsetsBefore returns the offsets for a response to version 0 of ListOffsets: at most n offsets
// at which segments start, the newest first. If the parameter `before` is -1, the end of the log
// comes first, and then the starts of all segments. If `before` is -2, OffsetsBefore returns only
// the start of the log. Otherwise `before` is a time in Unix milliseconds, and segments with a
// newer record are left out.
func (l *Log) OffsetsBefore(before int64, n int) []wire.Offset {
	var out []wire.Offset
	if before == -1 {
		out = append(out, l.End())
	}
	segments := l.currentSegments()
	for i := len(segments) - 1; i >= 0; i-- {
		start := max(segments[i].Base, l.Start())
		if before >= 0 {
			if newest, _, err := segments[i].NewestTimestamp(); err != nil || int64(newest) > before {
				continue
			}
		}
		if before == -2 && i > 0 || len(out) > 0 && out[len(out)-1] == start {
			continue
		}
		out = append(out, start)
	}
	if l.tier.Load() != nil { // the tier counts as one segment, which is old enough for every time
		if before == -2 {
			out = nil
		}
		out = append(out, l.Start())
	} else if len(segments) == 0 && before == -2 {
		out = append(out, l.Start())
	}
	return out[:min(len(out), max(n, 0))]
}

// BytesFrom returns about how many bytes the log has from offset o on. The result may be too large
// by index.interval.bytes and one batch.
// The tier does not count.
func (l *Log) BytesFrom(o wire.Offset) (n int64) {
	for _, s := range l.currentSegments() {
		if s.End() <= o {
			continue
		}
		n += s.Size()
		if s.Base < o {
			// If the index cannot be read, the segment is about to be deleted, or the log has a
			// fault that is reported elsewhere. In both cases the error does not matter here, and
			// all bytes of the segment count.
			if position, err := s.StartBeforeOffset(o); err == nil {
				n -= position
			}
		}
	}
	return n
}

func (l *Log) lookupError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("look up a time in %s: %w", l.config.Dir, err)
}

// TimestampAt returns about when the record at an offset was written. If there is no record at that
// offset, it returns the time of the next one. It reads only the header of the batch, and assumes
// that the timestamps of the records in a batch rise evenly. It returns wire.NoTimestamp if there
// is no next record either.
func (l *Log) TimestampAt(o wire.Offset) (wire.Timestamp, error) {
	t := wire.NoTimestamp
	if tier := l.tier.Load(); tier != nil && o < tier.End {
		err := l.Tiers().withRemote(func(r Remote) (err error) { t, err = r.TimestampAt(tier, max(o, tier.Start)); return err })
		return t, err
	}
	s, err := l.lookUp(func(segments []*logSegment) (Slice, error) {
		for i := max(findSegment(segments, o), 0); i < len(segments); i++ {
			r, err := segments[i].FindBatch(o, func(h batch.Header) bool { t = backlog.TimestampIn(h, o); return true })
			if err != nil || r.Size > 0 {
				return Slice{found: r}, err
			}
		}
		return Slice{}, nil
	})
	s.Release()
	return t, err
}
