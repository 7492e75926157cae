package segment

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// DamageError is the error of a read that has met damaged batches.
type DamageError struct {
	From, To wire.Offset // the next sound batch, or the next segment, begins at To
	Bytes    []byte      // what the file has in their place, as far as it can be read; at most maxDamagedBytes
	Err      error
}

// maxDamagedBytes is above the size of the largest batch that a coordinator writes.
const maxDamagedBytes = 33 << 20

// Error names the offsets and the fault.
func (e *DamageError) Error() string {
	return fmt.Sprintf("the records from offset %d to %d are corrupt: %v", e.From, e.To-1, e.Err)
}

// Unwrap returns the fault.
func (e *DamageError) Unwrap() error { return e.Err }

// ReadVerified returns a copy of the batches that have records from an offset on, and end at or
// below upTo. It verifies their checksums and offsets. It stops when it has maxBytes or more, or
// before damage. If the first batch is damaged, the error is a [*DamageError]. Damage below `from`
// is passed over.
func (s *Segment) ReadVerified(from, upTo wire.Offset, maxBytes int) (batches []byte, _ error) {
	extent := s.Extent()
	if from >= extent.End || extent.Size == 0 {
		return nil, nil
	}
	f, err := s.OpenLog()
	if err != nil {
		return nil, err
	}
	defer f.Release()
	w := verifiedWalk{segment: s, scanner: NewScanner(f, extent.Size), limit: extent.End, sound: Boundary{Offset: s.Base}}
	if from > s.Base {
		if err := w.skipTo(from); err != nil && !IsDamage(err) {
			return nil, err
		}
	}
	for w.sound.Position < extent.Size && w.sound.Offset < upTo && len(batches) < max(maxBytes, 1) {
		h, suspectBytes, err := w.nextInPlace()
		switch {
		case err == nil && h.NextOffset() > upTo:
			return batches, nil
		case err == nil:
			if h.NextOffset() > from {
				batches = append(batches, h...)
			}
			w.sound = Boundary{h.NextOffset(), w.sound.Position + int64(len(h))}
			continue
		case !IsDamage(err):
			return nil, err
		case len(batches) > 0:
			return batches, nil
		}
		damaged := w.sound
		if err := w.passDamage(suspectBytes); err != nil {
			return nil, err
		}
		if from = max(from, damaged.Offset); w.sound.Offset > from {
			b := make([]byte, min(w.sound.Position-damaged.Position, maxDamagedBytes))
			n, _ := f.ReadAt(b, damaged.Position) // the error may be the damage
			return nil, &DamageError{from, w.sound.Offset, b[:n], fmt.Errorf("%s at position %d: %w", s.LogName, damaged.Position, err)}
		}
	}
	return batches, nil
}

// positionBehindDamage returns the position of the sound batch that has an offset, if there is one.
// Followers must get the batches behind a damaged length: a repair needs one with the whole segment.
func (s *Segment) positionBehindDamage(f *File, o wire.Offset, size int64) (_ int64, ok bool) {
	w := verifiedWalk{segment: s, scanner: NewScanner(f, size), limit: s.End(), sound: Boundary{Offset: s.Base}}
	if err := w.skipTo(o); err != nil && !IsDamage(err) {
		return 0, false
	}
	for isBehind := false; w.sound.Position < size && w.sound.Offset <= o; {
		switch h, suspectBytes, err := w.nextInPlace(); {
		case err == nil && h.NextOffset() > o:
			return w.sound.Position, isBehind && h.BaseOffset() <= o // or else the index is damaged, which must show
		case err == nil:
			w.sound = Boundary{h.NextOffset(), w.sound.Position + int64(len(h))}
		case !IsDamage(err) || w.passDamage(suspectBytes) != nil:
			return 0, false
		default:
			isBehind = true
		}
	}
	return 0, false
}

// nextInPlace returns the batch at w.sound, if its checksum and its offsets are right. After an
// error, the next sound batch is at least suspectBytes away.
func (w *verifiedWalk) nextInPlace() (h batch.Header, suspectBytes int64, err error) {
	at := w.sound
	if h, err = w.scanner.BatchAt(at.Position); err != nil {
		return nil, 1, err
	}
	base, size := h.BaseOffset(), int64(len(h))
	if base < at.Offset || base >= w.limit || h.NextOffset() > w.limit {
		return nil, size, fmt.Errorf("%w: a batch has the offsets %d to %d, which are not between %d and the end of the segment at %d", ErrCorrupt, base, h.LastOffset(), at.Offset, w.limit)
	}
	if base == at.Offset || at.Position+size+batch.HeaderSize > w.scanner.size {
		return h, 0, nil
	}
	// An offset that is too high looks like a gap, and shows only at the next batch. But it may also
	// be that batch whose offset is wrong, so both count as damaged.
	both, err := w.scanner.fill(at.Position, int(size)+batch.HeaderSize)
	if err != nil {
		return nil, size, err
	}
	h = both[:size]
	if o := batch.Header(both[size:]).BaseOffset(); o >= at.Offset && o < h.NextOffset() {
		return nil, size + 1, fmt.Errorf("%w: a batch has the offsets %d to %d, and the next one begins at %d", ErrCorrupt, base, h.LastOffset(), o)
	}
	return h, 0, nil
}

// passDamage moves w.sound to the next batch that has a correct checksum and fits into the segment,
// or else to the end of the segment.
func (w *verifiedWalk) passDamage(suspectBytes int64) error {
	for position := w.sound.Position + suspectBytes - 1; ; {
		next, base, found, err := w.scanner.FindValidBatch(position, w.segment.Base, w.sound.Offset, 0)
		switch {
		case err != nil && !IsDamage(err):
			return err
		case err == nil && found && base >= w.limit:
			position = next
		case err == nil && found:
			w.sound = Boundary{base, next}
			return nil
		default:
			w.sound = Boundary{w.limit, w.scanner.size}
			return nil
		}
	}
}
