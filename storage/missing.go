package storage

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A log whose oldest files are lost keeps its start. Otherwise its followers would take the loss for a
// deletion and repeat it, and consumers would skip the records. The records between the start and the
// first file are missing, until Refill has copied them or the start has risen past them.
//
// No file says so. Open finds it again, since the stored start is below the first segment.

// ErrMissing is the error of a read of records that are missing.
var ErrMissing = errors.New("the files with these records are missing")

// Missing returns the range of the missing records. ok is false if none is missing.
func (l *Log) Missing() (from, to wire.Offset, ok bool) {
	to = l.LocalStart() // first, since a refill lowers it before it resets missingFrom
	from = wire.Offset(l.missingFrom.Load())
	return from, to, from != noOffset
}

// PresentStart is [Log.Start] without the missing records. A copy of the log can begin there.
func (l *Log) PresentStart() wire.Offset {
	if _, to, ok := l.Missing(); ok {
		return to
	}
	return l.Start()
}

// checkPresent returns an error if the record at an offset is missing.
func (l *Log) checkPresent(o wire.Offset) error {
	if from, to, ok := l.Missing(); ok && from <= o && o < to {
		return fmt.Errorf("%s: offsets %d to %d: %w", l.config.Dir, from, to-1, ErrMissing)
	}
	return nil
}

// raiseMissingLocked is called when the start of the log rises to an offset.
func (l *Log) raiseMissingLocked(start wire.Offset) {
	switch from, to, ok := l.Missing(); {
	case ok && start >= to:
		l.missingFrom.Store(int64(noOffset))
	case ok && start > from:
		l.missingFrom.Store(int64(start))
	}
}

// MarkMissing lowers the start of a copy that has begun behind records which its source misses. The copy
// then misses them too, and does not make others delete them if it leads.
func (r Receiver) MarkMissing(from wire.Offset) error {
	l := r.Log
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkWritableLocked(); err != nil || from >= l.Start() || l.tier.Load() != nil {
		return err
	}
	if l.activeLocked() == nil { // only a file can say where the missing records end
		if _, err := l.beginSegmentLocked(nil, l.End()); err != nil {
			return err
		}
		l.syncer.markDirtyLocked()
	}
	if err := l.saveStartLocked(from); err != nil {
		return fmt.Errorf("lower the start of %s to %d: %w", l.config.Dir, from, err)
	}
	l.missingFrom.Store(int64(from))
	if l.config.OnMissing != nil {
		l.config.OnMissing()
	}
	return nil
}

// Refill copies the missing records from other replicas, while readers and appends go on. If r.Copy says
// that no replica has the oldest of them, Refill gives these up, and raises the start of the log. It
// returns [ErrNotSealed] while r.Limit is below the first file.
func (l *Log) Refill(r Repair) (hasCopied bool, err error) {
	l.waitingRepairs.Add(1)
	l.cleaning.Lock()
	defer l.cleaning.Unlock()
	l.waitingRepairs.Add(-1)
	w := repairer{log: l, read: r.Copy}
	l.mu.Lock()
	w.noteStateLocked(r.Limit)
	_, _, isMissing := l.Missing()
	segments := l.currentSegments()
	l.mu.Unlock()
	if !isMissing {
		return false, nil
	}
	to := segments[0].Base
	if to > r.Limit {
		return false, ErrNotSealed
	}
	w.isDescribed = true
	hasCopied, err = w.refill(to)
	if err == errUnknownTransaction {
		// The log's index of aborted transactions may lack it. No index is needed for records that are left out.
		w.abortedBelow, w.isCompacted = to, true
		hasCopied, err = w.refill(to)
	}
	if err != nil {
		return false, fmt.Errorf("copy the missing records of %s: %w", l.config.Dir, err)
	}
	return hasCopied, nil
}

var errUnknownTransaction = errors.New("a transaction reaches from the missing records into the log, which does not know where it began")

// refill writes the records below an offset into new segments, and attaches these to the log.
func (w *repairer) refill(to wire.Offset) (hasCopied bool, _ error) {
	l := w.log
	first, err := w.readFirstMissing(to)
	if err != nil || first == nil {
		return false, err
	}
	b := newBridge(l, first.from, to)
	defer b.Close()
	b.producers.settle(first.from, w.abortedBelow)
	m := logcopy.NewMending(l.Compacted(), first.from, to, true)
	whole := l.newSegment(0) // the first batch may begin below the start
	whole.SetEnd(to)
	part := first.Copied
	for next := first.from; ; {
		if part.Source.Start > next || m.Add(part.compaction()) != logcopy.Fits {
			return false, fmt.Errorf("%w: it has just deleted them, or is not compacted far enough", ErrUnfit)
		}
		if _, err := w.checkPart(&part, next, whole); err != nil {
			return false, fmt.Errorf("%w: %w", ErrUnfit, err)
		}
		if err := b.Add(part.Batches); err != nil {
			return false, err
		}
		if next = part.Next; next == to {
			break
		}
		if part, err = w.read(w.wantedOf(next, to, &m)); err != nil {
			return false, err
		}
	}
	if b.next < to { // as in copyBatches
		h, err := batch.Empty(to-1, to, max(l.EpochAt(to-1), part.Source.EpochAt(to-1)))
		if err == nil {
			err = b.Add(h)
		}
		if err != nil {
			return false, err
		}
	}
	if b.hasUnknownTransaction() {
		return false, errUnknownTransaction
	}
	after := m.Result()
	after.CleanedTo = min(after.CleanedTo, l.CleanedTo())
	if err := l.whileUncut(w.cuts, func() error { return w.storeBeforeReplacing(after) }); err != nil {
		return false, err
	}
	return true, b.attach(func() (start wire.Offset, ok bool) {
		start, _, ok = l.Missing() // the start may have risen meanwhile
		return start, ok && l.mu.truncations == w.cuts
	})
}

// missingPart is a part that was requested from an offset on.
type missingPart struct {
	Copied
	from wire.Offset
}

// readFirstMissing returns the first part of the missing records that another replica has, and gives up
// the records before it. The part is nil if no record is missing any more.
func (w *repairer) readFirstMissing(to wire.Offset) (*missingPart, error) {
	l := w.log
	for {
		from, _, isMissing := l.Missing()
		if !isMissing {
			return nil, nil
		}
		m := logcopy.NewMending(l.Compacted(), from, to, true)
		part, err := w.read(w.wantedOf(from, to, &m))
		if err != nil {
			return nil, err
		}
		if part.Source.Start <= from {
			return &missingPart{part, from}, nil
		}
		code, err := Deleter{l, DeletedAsMissing}.SetLogStart(min(part.Source.Start, l.LocalStart()))
		if err != nil || code != wire.ErrNone {
			return nil, errors.Join(err, ErrLogChanged)
		}
	}
}
