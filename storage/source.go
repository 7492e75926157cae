package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Source reads parts of a log for a copy of it. Any goroutine may call the methods.
type Source struct{ Log *Log }

// Read is [Log.Read], and also sets d to the description that goes with the batches. It reuses the
// memory of d.Epochs.
func (s Source) Read(from wire.Offset, maxBytes int, upTo wire.Offset, minOneBatch bool, d *logcopy.Description) (Slice, wire.ErrorCode, error) {
	l := s.Log
	// The compaction state is right for the segments that the log has at any moment. So if these
	// stay the same, the description fits the batches.
	for {
		segments := l.segments.Load()
		slice, code, err := l.Read(from, maxBytes, upTo, minOneBatch)
		if err != nil || code != wire.ErrNone {
			return slice, code, err
		}
		*d = logcopy.Description{Start: l.Start(), Next: slice.End(), Compaction: l.Compacted(), Epochs: d.Epochs[:0]}
		if slice.Len() == 0 {
			return slice, code, nil
		}
		d.Epochs = l.epochs.appendFrom(d.Epochs, from)
		if d.CleanedTo > 0 && d.CleanedTo <= l.End() {
			d.CleanedEpoch = l.EpochAt(d.CleanedTo - 1)
		}
		if l.segments.Load() == segments {
			return slice, code, nil
		}
		slice.Release()
	}
}

// maxCopiedBytes bounds the batches that [Source.Copy] returns, unless the first of them is larger.
const maxCopiedBytes = 4 << 20

// Copy returns the first batches of a range, for the repair of another replica. It checks them, and
// the error wraps [ErrCorrupt] if they are damaged. The parameter highWatermark must not be below
// q.UpTo.
func (s Source) Copy(q Wanted, highWatermark wire.Offset) (Copied, error) {
	if q.From == WantedStart.From {
		return Copied{Source: &logcopy.Description{Start: s.Log.PresentStart(), Next: s.Log.End()}}, nil
	}
	// A repair would delete its own copy of records that this log claims to have deleted.
	if err := s.Log.checkPresent(q.From); err != nil {
		return Copied{}, err
	}
	if start := s.Log.Start(); q.From < start && q.Described {
		return Copied{Source: &logcopy.Description{Start: start}}, nil
	}
	for {
		segments := s.Log.segments.Load()
		c, err := s.copyOnce(q, highWatermark)
		if hole := (*holeError)(nil); errors.As(err, &hole) {
			// The other replica may have the same hole, and must not wait for this one. It sees a gap,
			// which no repair of a log without compaction accepts.
			c, err = Copied{Next: min(hole.to, q.UpTo)}, nil
			if q.Described {
				c.Source = &logcopy.Description{Start: s.Log.Start(), Next: c.Next}
			}
		}
		if s.Log.segments.Load() == segments { // otherwise the aborted transactions may not fit the batches
			return c, err
		}
	}
}

func (s Source) copyOnce(q Wanted, highWatermark wire.Offset) (Copied, error) {
	d := new(logcopy.Description)
	slice, code, err := s.Read(q.From, maxCopiedBytes, highWatermark, true, d)
	if err == nil && code != wire.ErrNone {
		err = code
	}
	if err != nil {
		return Copied{}, err
	}
	defer slice.Release()
	if d.CleanedTo < q.CleanedTo {
		return Copied{}, fmt.Errorf("the replica is compacted up to offset %d, and must be up to %d", d.CleanedTo, q.CleanedTo)
	}
	b := make([]byte, slice.Len())
	if _, err := slice.ReadInto(b); err != nil {
		return Copied{}, err
	}
	if err := CheckCopied(b, q.From, d); err != nil {
		return Copied{}, err
	}
	var aborted abortedRanges
	if q.From < q.AbortedBelow {
		if stable := s.Log.LastStableOffset(highWatermark); stable < min(q.AbortedBelow, q.UpTo) {
			return Copied{}, fmt.Errorf("the replica does not know yet how the transaction at offset %d has ended", stable)
		}
		if aborted, err = s.abortedIn(q.From, q.UpTo); err != nil {
			return Copied{}, err
		}
	}
	c := Copied{Batches: b[:0], Next: q.UpTo, CleanedTo: d.CleanedTo} // Next stays if compaction has removed all batches
	for rest := b; len(rest) > 0; {
		h := batch.Header(rest)
		if h, rest = h[:h.Size()], rest[h.Size():]; h.BaseOffset() >= q.UpTo {
			c.Next = q.UpTo
			break
		}
		if c.Next = h.NextOffset(); h.BaseOffset() >= q.AbortedBelow || !aborted.has(h) {
			c.Batches = append(c.Batches, h...) // moves h towards the beginning of b
		}
	}
	if q.Described {
		d.Next, c.Source = c.Next, d
	}
	return c, nil
}

// abortedRanges has the offsets of aborted transactions by producer: the first offset of each, and
// that of its marker, in ascending order.
type abortedRanges map[wire.ProducerID][][2]wire.Offset

// abortedIn returns the aborted transactions that have records in [from, upTo).
func (s Source) abortedIn(from, upTo wire.Offset) (abortedRanges, error) {
	ranges := abortedRanges{}
	segments := s.Log.currentSegments()
	for _, t := range segments[max(findSegment(segments, from), 0):] {
		entries, err := t.AbortedEntries()
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if e.Last >= from && e.First < upTo {
				ranges[e.ProducerID] = append(ranges[e.ProducerID], [2]wire.Offset{e.First, e.Last})
			}
			if e.LastStable >= upTo {
				return ranges, nil
			}
		}
	}
	return ranges, nil
}

// has reports whether h has records of an aborted transaction.
func (a abortedRanges) has(h batch.Header) bool {
	if !h.Transactional() || h.Control() {
		return false
	}
	list := a[h.ProducerID()]
	i, _ := slices.BinarySearchFunc(list, h.BaseOffset(), func(r [2]wire.Offset, o wire.Offset) int { return int(max(-1, min(1, r[1]-o))) })
	return i < len(list) && list[i][0] <= h.LastOffset()
}

// CheckCopied checks the whole batches that were read from another log, from an offset on: their
// checksums, and their places. The error wraps [ErrCorrupt].
func CheckCopied(batches []byte, from wire.Offset, source *logcopy.Description) error {
	for rest := batches; len(rest) > 0; {
		h, after, err := batch.Next(rest)
		if err == nil {
			err = h.CheckCRC()
		}
		if err != nil {
			return fmt.Errorf("%w: after offset %d: %w", ErrCorrupt, from, err)
		}
		rest = after
	}
	return CheckPlaces(batches, from, source)
}

// CheckPlaces checks the offsets and leader epochs of whole batches that were read from another
// log, which their checksums do not cover. The first batch may begin below the offset `from`. source
// may be nil. The error wraps [ErrCorrupt].
func CheckPlaces(batches []byte, from wire.Offset, source *logcopy.Description) (err error) {
	next, epoch := wire.Offset(0), wire.NoLeaderEpoch
	for rest := batches; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		h := batch.Header(rest)
		switch {
		case h.BaseOffset() < next || h.NextOffset() <= max(from, h.BaseOffset()):
			err = fmt.Errorf("a batch has the offsets %d to %d, and should have records from %d on", h.BaseOffset(), h.LastOffset(), max(from, next))
		case h.LeaderEpoch() < epoch:
			err = fmt.Errorf("the batch at offset %d has leader epoch %d, and the one before it has %d", h.BaseOffset(), h.LeaderEpoch(), epoch)
		case source != nil:
			err = source.CheckBatch(h.BaseOffset(), h.NextOffset(), h.LeaderEpoch())
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		next, epoch = h.NextOffset(), h.LeaderEpoch()
	}
	return nil
}
