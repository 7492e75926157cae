package storage

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
)

// A log whose oldest files are lost keeps its start. Otherwise its followers would take the loss for a
// deletion and repeat it, and consumers would skip the records. The records between the start and the
// first file are missing, until Refill has copied them or the start has risen past them.
//
// No file says so. Open finds it again, since the stored start is below the first segment.
//
// A lost file between two others leaves a hole: the segment before it ends without a batch. Compaction
// never leaves that, since it keeps the last batch of each segment. A cut within a gap can, and Refill then finds
// the same gap on another replica. Whatever passes from one segment to the next looks for a hole, and so does the scrubber.

// ErrMissing is the error of a read of records that are missing.
var ErrMissing = errors.New("the files with these records are missing")

// Missing returns the range of the records that are missing at the start. ok is false if there are none.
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

// offsetRange is the offsets from `from` up to, and without, `to`.
type offsetRange struct{ from, to wire.Offset }

// ToRefill returns the records that [Log.Refill] would copy: those of [Log.Missing], or else of the hole
// that was found last.
func (l *Log) ToRefill() (from, to wire.Offset, ok bool) {
	if from, to, ok = l.Missing(); ok {
		return from, to, true
	}
	if hole := l.hole.Load(); hole != nil {
		return hole.from, hole.to, true
	}
	return 0, 0, false
}

// holeAfter returns the hole between a segment and the next one, or nil.
func (l *Log) holeAfter(segments []*logSegment, i int) (*offsetRange, error) {
	if i+1 >= len(segments) || wire.Offset(segments[i].reachesTo.Load()) >= segments[i+1].Base {
		return nil, nil
	}
	s, next := segments[i], segments[i+1]
	end, err := s.ReadEnd()
	if err != nil {
		return nil, err
	}
	if end >= next.Base || next.End()-end > maxSegmentSpan || next.Base <= l.Start() {
		s.reachesTo.Store(int64(next.Base))
		return nil, nil
	}
	// A wrong offset in the last header would look the same.
	return &offsetRange{max(end, l.Start()), next.Base}, s.VerifyEnd()
}

// checkNoHole returns an error if there is a hole after a segment, and has it refilled.
func (l *Log) checkNoHole(segments []*logSegment, i int) error {
	hole, err := l.holeAfter(segments, i)
	if hole == nil || err != nil {
		return err
	}
	if l.hole.CompareAndSwap(nil, hole) && l.config.OnMissing != nil {
		l.config.OnMissing()
	}
	return &holeError{*hole}
}

// checkOnlyHole is checkNoHole for a caller that does not need the segment's last batches to be intact.
func (l *Log) checkOnlyHole(segments []*logSegment, i int) error {
	if err := l.checkNoHole(segments, i); errors.Is(err, ErrMissing) {
		return err
	}
	return nil
}

// holeError is the error of a read that has met a hole. It wraps [ErrMissing].
type holeError struct{ offsetRange }

func (e *holeError) Error() string {
	return fmt.Sprintf("offsets %d to %d: %v", e.from, e.to-1, ErrMissing)
}

func (e *holeError) Unwrap() error { return ErrMissing }
