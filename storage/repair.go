package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Wanted is a range of records that Repair needs from another replica.
type Wanted struct {
	From, UpTo wire.Offset
	// CleanedTo is the offset up to which the other replica must be compacted, because this log may
	// have removed tombstones below it. Compaction first removes a deleted record, and later also
	// its tombstone. If the tombstone is gone here, and the other replica still has the record, the
	// repair would bring the record back.
	CleanedTo wire.Offset
	// AbortedBelow is the offset below which the batches of aborted transactions must be left out.
	// This log may have removed them, together with their entries in the index. So the other replica
	// refuses if it has a transaction in this part of the range that is still open.
	AbortedBelow wire.Offset
	// Described requests Copied.Source.
	Described bool
	// IsCommitted lets a replica that is not in sync return records past its high watermark. This log knows that the
	// range is committed, and checks the leader epochs of the batches.
	IsCommitted bool
}

// WantedStart requests no records, but only the offsets that a replica has: from Copied.Source.Start up to
// Copied.Source.Next. Releases up to 0.7 leave Next at 0.
var WantedStart = Wanted{From: -1, UpTo: 0, Described: true}

// Copied is a part of the log of another replica.
type Copied struct {
	Batches []byte // whole batches
	// Next is the offset up to which Batches has all records of the other log. The next part starts
	// there.
	Next wire.Offset
	// CleanedTo is the offset below which the other log was compacted before these batches were
	// read.
	CleanedTo wire.Offset
	// Source describes the other log, if Wanted.Described is set. If Source.Start is past the start
	// of the range, the other log has deleted these records, and there are no batches.
	Source *logcopy.Description
	// HasSameHistory is set by the receiver if it knows that the other log does not diverge from this one. The leader
	// epochs of the batches then count: this log may have lost its own with the files.
	HasSameHistory bool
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
	ErrNotSealed = errors.New("the corrupt segment cannot be replaced yet: it must be sealed, covered by a checkpoint, and below the high watermark")
	// ErrUnfit means that the records of another replica cannot replace the damaged ones.
	ErrUnfit = errors.New("the records of the other replica do not fit")
)

// Repair replaces the segment that starts at the offset `base` by one with the records of another
// replica. Readers, appends and syncs go on meanwhile. If the segment is the active one, Repair
// seals it, and returns [ErrNotSealed]. If there is no such segment any more, or if the log is cut
// meanwhile, Repair does not replace it, and hasReplaced is false.
//
// If the other replica has removed a tombstone or a marker whose records this log may still have,
// Repair replaces all earlier segments first ([logcopy.Repair]). If retention has deleted the first
// records of the segment on the other replica, Repair deletes them here too. This log's own
// retention may never do that, if a timestamp is what is damaged.
func (l *Log) Repair(base wire.Offset, r Repair) (hasReplaced bool, err error) {
	l.waitingRepairs.Add(1)
	l.cleaning.Lock()
	defer l.cleaning.Unlock()
	l.waitingRepairs.Add(-1)
	w := repairer{log: l, read: r.Copy}
	s, err := w.findSegment(base, r.Limit)
	if err == nil && s != nil {
		err = w.copyWithEarlierSegments(s)
	}
	if errors.Is(err, errSegmentsChanged) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("repair %s: %w", l.config.Dir, err)
	}
	return s != nil, nil
}

// repairer is one call of Repair.
type repairer struct {
	log  *Log
	read func(Wanted) (Copied, error) // Repair.Copy
	cuts uint64                       // value of Log.mu.truncations when the repair began
	// isCompacted means that the log is compacted, or was, so that gaps between batches are right.
	isCompacted  bool
	abortedBelow wire.Offset // see Wanted.AbortedBelow
}

// findSegment returns the segment that starts at the offset `base`, and notes the state of the log.
// The segment is nil if there is none any more. It returns ErrNotSealed if the segment must not be
// replaced yet.
func (w *repairer) findSegment(base, limit wire.Offset) (*logSegment, error) {
	l := w.log
	l.mu.Lock()
	segments := l.currentSegments()
	for _, s := range l.syncer.unsynced {
		limit = min(limit, s.Base)
	}
	w.noteStateLocked(limit)
	err := l.checkOpenLocked()
	l.mu.Unlock()
	i := findSegment(segments, base)
	switch {
	case err != nil || i < 0 || segments[i].Base != base:
		return nil, err
	case i == len(segments)-1:
		return nil, errors.Join(ErrNotSealed, l.Roll())
	case segments[i].End() > limit:
		return nil, ErrNotSealed
	}
	return segments[i], nil
}

// noteStateLocked notes the state of the log. The parameter limit is Repair.Limit.
func (w *repairer) noteStateLocked(limit wire.Offset) {
	l := w.log
	w.cuts = l.mu.truncations
	w.isCompacted = l.mu.options.Compaction != nil || l.CleanedTo() > 0
	if w.abortedBelow = l.CleanedTo(); l.mu.options.Compaction != nil {
		// A cleaning that was interrupted has gone past CleanedTo, but not past an open transaction.
		w.abortedBelow = max(w.abortedBelow, l.LastStableOffset(limit))
	}
}

// wantedOf returns the request for a range.
func (w *repairer) wantedOf(from, upTo wire.Offset, m *logcopy.Repair) Wanted {
	return Wanted{From: from, UpTo: upTo, CleanedTo: m.Needed(), AbortedBelow: w.abortedBelow, Described: true}
}

// errSourceIsAhead ends the copying of a segment: see [logcopy.SourceIsAhead].
var errSourceIsAhead = fmt.Errorf("%w: it has removed tombstones that earlier segments need", ErrUnfit)

// copyWithEarlierSegments replaces a segment, and the earlier ones if that is necessary (see
// [Log.Repair]). It replaces the oldest one first, so that a crash leaves no record without its
// tombstone.
func (w *repairer) copyWithEarlierSegments(damaged *logSegment) error {
	segments := w.log.currentSegments()
	at := slices.Index(segments, damaged)
	if at < 0 {
		return errSegmentsChanged
	}
	m := logcopy.NewRepair(w.log.Compacted(), damaged.Base, damaged.End(), at == 0)
	if err := w.copySegment(damaged, &m); err != errSourceIsAhead {
		return err
	}
	m = logcopy.NewRepair(w.log.Compacted(), segments[0].Base, segments[0].End(), true)
	for i, s := range segments[:at+1] {
		if i > 0 {
			m = m.Next(s.Base, s.End())
		}
		if err := w.copySegment(s, &m); err != nil {
			return err
		}
	}
	return nil
}

// copySegment writes a new segment with the records of another replica, and puts it in the place of
// the old one.
func (w *repairer) copySegment(old *logSegment, m *logcopy.Repair) error {
	l := w.log
	out, err := l.newReplacement(old.Base)
	if err != nil {
		return err
	}
	err = w.copyBatches(out, old, m)
	after := m.Result()
	var aborted []format.AbortedEntry
	if err == nil {
		aborted, err = w.abortedInNew(out, old, after.CleanedTo)
	}
	if err == nil {
		err = out.Finish(old.End(), aborted)
	}
	// The write-ahead log must not write old bytes into the new segment after a crash.
	if err == nil && l.wal.client != nil {
		err = l.wal.client.VoidBelow(old.End())
	}
	if err == nil {
		err = l.whileUncut(w.cuts, func() error { return w.storeBeforeReplacing(after) })
	}
	if err == nil {
		err = l.replaceSegments([]*logSegment{old}, out, w.cuts)
	}
	if err != nil {
		out.Discard()
		return err
	}
	return l.whileUncut(w.cuts, func() error {
		// If the log is an incomplete copy, its follower may have lowered CleanedTo meanwhile.
		return l.compacted.storeCleaned(max(l.CleanedTo(), min(after.CleanedTo, old.End())))
	})
}

// storeBeforeReplacing stores what must be durable before a segment is replaced: the epochs that
// were corrected, and the part of the new compaction state that promises less than the old one.
func (w *repairer) storeBeforeReplacing(after logcopy.Compaction) error {
	l := w.log
	if b := l.epochs.encode(); b != nil {
		if err := l.writeEpochs(b); err != nil {
			l.epochs.markChanged()
			return err
		}
	}
	now := l.Compacted()
	if max(after.CleanedTo, after.RemovedBelow, now.CleanedTo) == 0 {
		return nil
	}
	if err := l.compacted.storeRemoved(max(now.RemovedBelow, after.RemovedBelow), now.CleanedEpoch); err != nil {
		return err
	}
	return l.compacted.storeCleaned(min(now.CleanedTo, after.CleanedTo))
}

// copyBatches reads the batches for the range of the old segment from another replica, and adds
// them to out.
func (w *repairer) copyBatches(out *segment.Replacement, old *logSegment, m *logcopy.Repair) error {
	l, written := w.log, old.Base
	for next := max(old.Base, l.Start()); next < old.End(); {
		part, err := w.read(w.wantedOf(next, old.End(), m))
		if err != nil {
			return err
		}
		if s := part.Source; s.Start > next {
			if next = min(s.Start, old.End()); written > old.Base {
				return fmt.Errorf("%w: it has just deleted the records below offset %d", ErrUnfit, s.Start)
			}
			if err := w.deleteBelow(next, old); err != nil {
				return err
			}
			continue
		}
		switch source := part.Source.Compaction; m.Add(source) {
		case logcopy.SourceIsAhead:
			return errSourceIsAhead
		case logcopy.SourceIsBehind:
			return fmt.Errorf("%w: it must be compacted up to offset %d, but is only up to %d", ErrUnfit, max(m.Needed(), m.Result().RemovedBelow, min(source.RemovedBelow, old.End())), source.CleanedTo)
		}
		end, err := w.checkPart(&part, next, old)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrUnfit, err)
		}
		if err := out.Add(part.Batches); err != nil {
			return err
		}
		next, written = part.Next, max(written, end)
	}
	if written == old.End() {
		return nil
	}
	// Compaction has removed the last batch of this range from the other replica. But a segment must
	// end with a batch, or readers may never reach the end of the log. So it gets one without
	// records. That has a single offset: a follower could not continue within a wider one.
	h, err := batch.Empty(old.End()-1, old.End(), l.EpochAt(old.End()-1))
	if err != nil {
		return err
	}
	return out.Add(h)
}

// deleteBelow raises the start of the log, because the other replica has deleted the records below
// an offset in the segment old, or at its end.
func (w *repairer) deleteBelow(start wire.Offset, old *logSegment) error {
	if w.log.Options().KeepOld {
		return fmt.Errorf("%w: it has deleted the records below offset %d, and this log has no retention", ErrUnfit, start)
	}
	if _, err := (Deleter{w.log, DeletedAsDamaged}).SetLogStart(start); err != nil {
		return err
	}
	if old.deleted.Load() {
		return errSegmentsChanged
	}
	return nil
}

// checkPart returns an error if a part that was requested from an offset on cannot be in the
// segment. Otherwise it returns the offset past the last batch of the part, or 0 if it has none.
func (w *repairer) checkPart(part *Copied, from wire.Offset, old *logSegment) (end wire.Offset, _ error) {
	l := w.log
	if part.Next <= from || part.Next > old.End() {
		return 0, fmt.Errorf("a part from offset %d ends at %d", from, part.Next)
	}
	if err := CheckCopied(part.Batches, from, part.Source); err != nil {
		return 0, err
	}
	mayHaveGaps := w.isCompacted || part.CleanedTo > 0
	for rest := part.Batches; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		h, next := batch.Header(rest), max(from, end)
		base := h.BaseOffset()
		containsStart := base >= old.Base && next <= l.Start() // the log may start within a batch
		if base < next && !containsStart || h.NextOffset() > part.Next || base > next && !mayHaveGaps {
			return 0, fmt.Errorf("after offset %d, a batch has the offsets %d to %d", next, base, h.LastOffset())
		}
		end, base = h.NextOffset(), max(base, l.Start())
		switch own := l.EpochAt(base); {
		case own == wire.NoLeaderEpoch, own == h.LeaderEpoch() && own == l.EpochAt(end-1):
		// The other replica has checked the epoch. If both logs have the same epoch at the end of the
		// segment, they have the same history, and this log has only assumed where an epoch starts.
		case h.LeaderEpoch() >= 0 && (part.HasSameHistory || mayHaveGaps && part.Source.EpochAt(old.End()-1) == l.EpochAt(old.End()-1)):
			l.epochs.correct(h.LeaderEpoch(), base, end)
		default:
			return 0, fmt.Errorf("the batch at offset %d has leader epoch %d, but this log has epoch %d for that offset", base, h.LeaderEpoch(), own)
		}
	}
	if max(from, end) < part.Next && !mayHaveGaps {
		return 0, fmt.Errorf("there are no records from offset %d to %d", max(from, end), part.Next)
	}
	return end, nil
}

// abortedInNew returns the aborted transactions whose marker is in the new segment. Such a
// transaction may have begun in an earlier segment, which abortedInNew then must read too. If that
// segment is damaged, abortedInNew returns the transactions that the index of the old segment has
// from cleanedTo on. If that index cannot be read either, it returns an error.
func (w *repairer) abortedInNew(out *segment.Replacement, old *logSegment, cleanedTo wire.Offset) ([]format.AbortedEntry, error) {
	s, err := out.WrittenSegment(old.End())
	if err != nil {
		return nil, err
	}
	defer s.RetireFiles()
	entries, err := w.log.abortedIn(s, cleanedTo)
	if !IsDamage(err) {
		return entries, err
	}
	oldEntries, oldErr := old.AbortedEntries()
	if oldErr != nil {
		return nil, err
	}
	return slices.DeleteFunc(oldEntries, func(e format.AbortedEntry) bool { return e.Last < cleanedTo }), nil
}
