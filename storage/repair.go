package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Wanted is a range of records that Repair needs from another replica.
type Wanted struct {
	From, UpTo wire.Offset
	// CleanedTo is the offset up to which the other replica must be compacted, because this log was
	// compacted up to there. Compaction first removes a deleted record, and later also its
	// tombstone. If the tombstone is gone here, and the other replica still has the record, the
	// repair would bring the record back.
	CleanedTo wire.Offset
}

// Copied is a part of the log of another replica.
type Copied struct {
	Batches []byte // whole batches
	// Next is the offset up to which Batches has all records of the other log. The next part starts
	// there.
	Next wire.Offset
	// CleanedTo is the offset below which the other log was compacted before these batches were
	// read.
	CleanedTo wire.Offset
}

// Repair is an argument of [Log.Repair]. It says which segments may be replaced, and where their
// new records come from.
type Repair struct {
	// Limit is an offset at or above which nothing may be replaced. It must not be above the high
	// watermark, nor above the recovery point that is stored.
	Limit wire.Offset
	// Copy reads the first part of a range from another replica.
	Copy func(Wanted) (Copied, error)
}

var (
	// ErrNotSealed means that a segment cannot be repaired yet. One reason is that the segment is
	// not sealed. But a sealed segment cannot be repaired either, as long as it has records that no
	// checkpoint has covered, or that are at or above the high watermark.
	ErrNotSealed = errors.New("the damaged segment cannot be replaced yet: it must be sealed, covered by a checkpoint, and below the high watermark")
	// ErrUnfit means that the records of another replica cannot replace the damaged ones.
	ErrUnfit = errors.New("the records of the other replica do not fit")
)

// Repair replaces the segment that starts at the offset `base` by one with the records of another
// replica. Readers, appends and syncs go on meanwhile. If the segment is the active one, Repair
// seals it, and returns [ErrNotSealed]. If there is no such segment any more, or if the log is cut
// meanwhile, Repair does not replace it, and hasReplaced is false.
//
// If the other replica has compacted more of the segment than this log, it may have removed a
// tombstone or a marker whose records this log still has. Repair then replaces all earlier segments
// first.
func (l *Log) Repair(base wire.Offset, r Repair) (hasReplaced bool, err error) {
	l.cleaning.Lock()
	defer l.cleaning.Unlock()
	s, cuts, err := l.segmentToRepair(base, r.Limit)
	if err == nil && s != nil {
		err = l.copyWithEarlierSegments(s, cuts, r.Copy)
	}
	if errors.Is(err, errSegmentsChanged) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("repair %s: %w", l.config.Dir, err)
	}
	return s != nil, nil
}

// segmentToRepair returns the segment that starts at the offset `base`, and the present value of
// l.mu.truncations. The segment is nil if there is none any more. It returns ErrNotSealed if the
// segment must not be replaced yet.
func (l *Log) segmentToRepair(base, limit wire.Offset) (*logSegment, uint64, error) {
	l.mu.Lock()
	segments, cuts := l.currentSegments(), l.mu.truncations
	for _, s := range l.mu.unsynced {
		limit = min(limit, s.Base)
	}
	err := l.checkOpenLocked()
	l.mu.Unlock()
	i := findSegment(segments, base)
	switch {
	case err != nil || i < 0 || segments[i].Base != base:
		return nil, cuts, err
	case i == len(segments)-1:
		return nil, cuts, errors.Join(ErrNotSealed, l.Roll())
	case segments[i].End() > limit:
		return nil, cuts, ErrNotSealed
	}
	return segments[i], cuts, nil
}

// errCompactedFurther ends the copying of a segment of which the other replica has compacted more
// than this log.
var errCompactedFurther = errors.New("the other replica is compacted further")

// copyWithEarlierSegments replaces a segment, and the earlier ones if that is necessary (see
// [Log.Repair]). It replaces the oldest one first, so that a crash leaves no record without its
// tombstone.
func (l *Log) copyWithEarlierSegments(damaged *logSegment, cuts uint64, read func(Wanted) (Copied, error)) error {
	// The segments before the damaged one are compacted up to this offset, at least. Each round of
	// the loop raises it, but not above the end of the damaged segment.
	cleanedTo := l.CleanedTo()
	readCompacted := func(q Wanted) (Copied, error) {
		q.CleanedTo = cleanedTo
		part, err := read(q)
		if err == nil && part.CleanedTo < cleanedTo {
			err = fmt.Errorf("%w: it must be compacted up to offset %d, but is only up to %d", ErrUnfit, cleanedTo, part.CleanedTo)
		}
		return part, err
	}
	for {
		err := l.copySegment(damaged, cuts, func(q Wanted) (Copied, error) {
			part, err := readCompacted(q)
			if to := min(part.CleanedTo, damaged.End()); err == nil && to > max(cleanedTo, damaged.Base) {
				cleanedTo, err = to, errCompactedFurther
			}
			return part, err
		})
		if !errors.Is(err, errCompactedFurther) {
			return err
		}
		segments := l.currentSegments()
		for _, s := range segments[:max(0, slices.Index(segments, damaged))] {
			if err := l.copySegment(s, cuts, readCompacted); err != nil {
				return err
			}
		}
	}
}

// copySegment writes a new segment with the records of another replica, and puts it in the place of
// the old one.
func (l *Log) copySegment(old *logSegment, cuts uint64, read func(Wanted) (Copied, error)) error {
	w, err := l.newReplacement(old.Base)
	if err != nil {
		return err
	}
	err = l.copyBatches(w, old, read)
	var aborted []segment.AbortedEntry
	if err == nil {
		aborted, err = l.abortedInNew(w, old)
	}
	if err == nil {
		err = w.Finish(old.End(), aborted)
	}
	// The write-ahead log must not write old bytes into the new segment after a crash.
	if err == nil && l.wal != nil {
		err = l.wal.VoidBelow(old.End())
	}
	if err == nil {
		err = l.replaceSegments([]*logSegment{old}, w, cuts)
	}
	if err != nil {
		w.Discard()
	}
	return err
}

// copyBatches reads the batches for the range of the old segment from another replica, and adds
// them to w.
func (l *Log) copyBatches(w *segment.Replacement, old *logSegment, read func(Wanted) (Copied, error)) error {
	l.mu.Lock()
	mayHaveGaps := l.mu.options.Compaction != nil || l.CleanedTo() > 0
	l.mu.Unlock()
	for next := max(old.Base, l.Start()); next < old.End(); {
		part, err := read(Wanted{From: next, UpTo: old.End()})
		if err != nil {
			return err
		}
		if part.Next <= next || part.Next > old.End() {
			return fmt.Errorf("%w: a part from offset %d ends at %d", ErrUnfit, next, part.Next)
		}
		expected := next
		for rest := part.Batches; len(rest) > 0; {
			h, after, err := batch.Next(rest)
			if err == nil {
				err = h.CheckCRC()
			}
			if err == nil && h.BaseOffset() < old.Base {
				err = fmt.Errorf("a batch has the offset %d, but the segment starts only at %d", h.BaseOffset(), old.Base)
			}
			if err == nil {
				err = l.checkCopied(h, expected, part.Next, mayHaveGaps)
			}
			if err != nil {
				return fmt.Errorf("%w: after offset %d: %w", ErrUnfit, expected, err)
			}
			expected, rest = h.NextOffset(), after
		}
		if expected < part.Next && !mayHaveGaps {
			return fmt.Errorf("%w: there are no records from offset %d to %d", ErrUnfit, expected, part.Next)
		}
		if err := w.Add(part.Batches); err != nil {
			return err
		}
		next = part.Next
	}
	if w.Size() > 0 {
		return nil
	}
	// Compaction has removed all batches of this range from the other replica. But a segment must
	// have at least one batch. So it gets a batch without records.
	h, err := batch.Empty(old.Base, old.End(), l.EpochAt(old.Base))
	if err != nil {
		return err
	}
	return w.Add(h)
}

// checkCopied returns an error if a batch of another replica cannot be at this place in the log.
// The parameter next is the offset past the previous batch. The batch must not reach past the
// offset `end`.
func (l *Log) checkCopied(h batch.Header, next, end wire.Offset, mayHaveGaps bool) error {
	base := h.BaseOffset()
	containsStart := base < next && next == l.Start() // the log may start within a batch
	switch {
	case base < next && !containsStart, h.NextOffset() <= next, h.NextOffset() > end, h.LastOffsetDelta() < 0, base > next && !mayHaveGaps:
		return fmt.Errorf("a batch has the offsets %d to %d", base, h.LastOffset())
	case h.LeaderEpoch() != l.EpochAt(max(base, l.Start())) && l.EpochAt(max(base, l.Start())) != wire.NoLeaderEpoch:
		return fmt.Errorf("the batch at offset %d has leader epoch %d, but this log has epoch %d for that offset", base, h.LeaderEpoch(), l.EpochAt(base))
	}
	return nil
}

// abortedInNew returns the aborted transactions whose marker is in the new segment. Such a
// transaction may have begun in an earlier segment, which abortedInNew then must read too. If that
// segment is damaged, abortedInNew returns the transactions that the index of the old segment has.
// If that index cannot be read either, it returns an error.
func (l *Log) abortedInNew(w *segment.Replacement, old *logSegment) ([]segment.AbortedEntry, error) {
	s, err := w.WrittenSegment(old.End())
	if err != nil {
		return nil, err
	}
	defer s.RetireFiles()
	entries, err := l.abortedIn(s)
	if !IsDamage(err) {
		return entries, err
	}
	oldEntries, oldErr := old.AbortedEntries()
	if oldErr != nil {
		return nil, err
	}
	return oldEntries, nil
}

// CleanedTo returns the offset below which the log was compacted.
func (l *Log) CleanedTo() wire.Offset { return wire.Offset(l.cleanedTo.Load()) }
