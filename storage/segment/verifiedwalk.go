package segment

import (
	"errors"
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// VisitBatches calls visit with each batch that has records in [from, end), and with its position.
// It stops at an error. The batch is valid only during the call.
//
// It verifies the checksums and the order of the batches, so the caller may derive state from them.
// The error wraps ErrCorrupt if one is damaged. The result sound is the end of the last batch that
// can be trusted. A batch whose offset is too high shows only at the next one, so after ErrCorrupt,
// the last visited batch may be past sound.
func (s *Segment) VisitBatches(from, end wire.Offset, visit func(h batch.Header, position int64) error) (sound Boundary, _ error) {
	extent := s.Extent()
	f, err := s.OpenLog()
	if err != nil {
		return Boundary{Offset: s.Base}, err
	}
	defer f.Release()
	w := verifiedWalk{segment: s, scanner: NewScanner(f, extent.Size), limit: extent.End, sound: Boundary{Offset: s.Base}}
	if w.limit == s.Base { // recovery has not found the end yet
		w.limit = math.MaxInt64
	}
	if from > s.Base {
		if err := w.skipTo(from); err != nil {
			return w.sound, err
		}
	}
	err = w.run(from, end, visit)
	return w.sound, err
}

// verifiedWalk is one call of VisitBatches.
type verifiedWalk struct {
	segment *Segment
	scanner *Scanner
	limit   wire.Offset // the end of the segment
	sound   Boundary
}

// skipTo moves to the last index entry at or below the offset o. If the batch there does not match
// the entry, one of the two is damaged, and the walk begins at the start of the segment.
func (w *verifiedWalk) skipTo(o wire.Offset) error {
	s := w.segment
	e, err := s.floorOffset(s.relative(o))
	position := int64(e.position)
	if err != nil || position <= 0 || position >= w.scanner.size {
		return err
	}
	h, err := w.scanner.BatchAt(position)
	if errors.Is(err, ErrCorrupt) {
		return nil
	}
	if err == nil && h.BaseOffset() >= s.Base && h.LastOffset() == s.absolute(e.offset) {
		w.sound = Boundary{h.BaseOffset(), position}
	}
	return err
}

// run reads the batches from w.sound on, and advances w.sound.
//
// The checksum does not cover a batch's offset. An offset that is too high looks like a gap, as
// compaction leaves them. So a batch after a gap counts only if the next one does not overlap with
// it, and run reads past end to find that out.
func (w *verifiedWalk) run(from, end wire.Offset, visit func(batch.Header, int64) error) error {
	at, beforeLast := w.sound, w.sound // at is past the last batch that was read
	for followsGap := false; at.Position < w.scanner.size && (at.Offset < end || followsGap); {
		h, err := w.scanner.BatchAt(at.Position)
		if errors.Is(err, ErrCorrupt) && at.Offset >= end {
			return nil // a torn tail may follow
		}
		if err != nil {
			return fmt.Errorf("%s at position %d: %w", w.segment.LogName, at.Position, err)
		}
		base := h.BaseOffset()
		if base < at.Offset || base >= w.limit || h.NextOffset() > w.limit {
			if followsGap && base >= beforeLast.Offset && base < at.Offset {
				w.sound = beforeLast
			} else if at.Offset >= end {
				return nil
			}
			return fmt.Errorf("%w: %s at position %d: a batch has the offsets %d to %d, which are not between %d and the end of the segment at %d",
				ErrCorrupt, w.segment.LogName, at.Position, base, h.LastOffset(), at.Offset, w.limit)
		}
		if at.Offset >= end {
			return nil
		}
		if base < end && h.LastOffset() >= from {
			if err := visit(h, at.Position); err != nil {
				return err
			}
		}
		followsGap, beforeLast, at = base > at.Offset, at, Boundary{h.NextOffset(), at.Position + int64(len(h))}
		if base < end {
			w.sound = at
		}
	}
	return nil
}
