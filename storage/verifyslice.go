package storage

import (
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// sliceOrigin says which read has returned a slice.
type sliceOrigin struct {
	log     *Log
	segment *logSegment // nil: the slice is in a cached piece of the tier
	from    wire.Offset // that was requested
}

// Verify checks a slice of [Log.Read] or [Tiers.ReadAny] before a client gets it, since most clients
// verify no checksum. It shortens the slice to the batches before the first corrupt one. If none is
// left, it releases the slice, and returns the error of [Slice.VerifyRange].
func (s *Slice) Verify() error {
	if s.found.Size == 0 {
		return nil
	}
	intact, err := s.verify(0, s.found.Size)
	if intact.Position == 0 {
		s.Release()
		return err
	}
	if err != nil {
		s.found.OmittedBytes += s.found.Size - intact.Position
		s.found.Size, s.found.End = intact.Position, intact.Offset
	}
	return nil
}

// VerifyRange checks the batch at the position `from`, and the following ones that end at or before
// the position upTo. It returns the position up to which the batches are intact. If the first one is
// not, it returns an error: one that wraps [ErrRemote] for a tier, whose piece is then downloaded
// again, and otherwise one for which [IsDamage] is true, as a rule.
func (s *Slice) VerifyRange(from, upTo int64) (intactTo int64, _ error) {
	intact, err := s.verify(from, min(upTo, s.found.Size))
	if intact.Position > from {
		err = nil
	}
	return intact.Position, err
}

// verifyBuffers are small enough to stay in the processor's cache between the read and the checksum.
var verifyBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// verify returns the end of the intact batches, and why the next one is not intact.
func (s *Slice) verify(from, upTo int64) (segment.Boundary, error) {
	local := s.origin.segment
	if local != nil && local.fresh.includes(s.found.Position+from) {
		return segment.Boundary{Offset: s.found.End, Position: s.found.Size}, nil
	}
	buffer := verifyBuffers.Get().(*[256 << 10]byte)
	defer verifyBuffers.Put(buffer)
	vfs.AwaitTurn(s.found.File.File, s.found.Position+from, upTo-from)
	c := sliceCheck{slice: s, buffer: buffer[:], upTo: upTo, intact: segment.Boundary{Offset: s.origin.from, Position: from}}
	err := c.run()
	switch {
	case err == nil:
	case local == nil:
		s.found.File.MarkDamaged()
		err = fmt.Errorf("%w: their cached copy: %w", ErrRemote, err)
	default:
		err = fmt.Errorf("%s at position %d: %w", local.LogName, s.found.Position+c.intact.Position, err)
	}
	return c.intact, err
}

// sliceCheck is one pass over batches of a slice. Its positions count from the start of the slice.
type sliceCheck struct {
	slice  *Slice
	upTo   int64
	intact segment.Boundary // the end of the batches that have passed

	buffer   []byte
	window   []byte // the part of buffer that has the bytes from windowAt on
	windowAt int64
}

func (c *sliceCheck) run() error {
	var head [batch.HeaderSize]byte
	for first := c.intact.Position; ; {
		position := c.intact.Position
		h, err := c.headerAt(position)
		if err != nil {
			return err
		}
		h = head[:copy(head[:], h)] // the window moves on
		end := position + int64(h.Size())
		switch {
		case end > c.slice.found.Size:
			return fmt.Errorf("%w: %w", ErrCorrupt, batch.ErrShort)
		case end > c.upTo && position > first:
			return nil
		}
		c.upTo = max(c.upTo, end)
		if err := c.checkSum(h, position); err != nil {
			return err
		}
		if err := c.checkPlace(h, position, position == first); err != nil {
			return err
		}
		c.intact = segment.Boundary{Offset: h.NextOffset(), Position: end}
		if end >= c.upTo {
			return nil
		}
	}
}

// bytesAt returns at least `least` bytes from a position on. They are valid until the next call.
func (c *sliceCheck) bytesAt(position, least int64) ([]byte, error) {
	if skip := position - c.windowAt; skip >= 0 && skip+least <= int64(len(c.window)) {
		return c.window[skip:], nil
	}
	found := &c.slice.found
	// One header past upTo may be needed, to confirm the offsets of the batch before it.
	n := min(int64(len(c.buffer)), min(c.upTo+batch.HeaderSize, found.Size)-position)
	if n < least {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, batch.ErrShort)
	}
	c.window, c.windowAt = c.buffer[:n], position
	if got, err := found.File.ReadAt(c.window, found.Position+position); int64(got) < n {
		return nil, c.slice.readError(err)
	}
	return c.window, nil
}

func (c *sliceCheck) headerAt(position int64) (batch.Header, error) {
	b, err := c.bytesAt(position, batch.HeaderSize)
	if err != nil {
		return nil, err
	}
	h, err := batch.ParseHead(b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return h, nil
}

// checkSum verifies the checksum in pieces, so a corrupt length allocates nothing.
func (c *sliceCheck) checkSum(h batch.Header, position int64) error {
	sum := uint32(0)
	for at, end := position+segment.CheckedFrom, position+int64(h.Size()); at < end; {
		b, err := c.bytesAt(at, 1)
		if err != nil {
			return err
		}
		b = b[:min(int64(len(b)), end-at)]
		sum = crc32.Update(sum, castagnoli, b)
		at += int64(len(b))
	}
	if sum != h.CRC() {
		return fmt.Errorf("%w: %w in the batch at offset %d", ErrCorrupt, batch.ErrCRC, h.BaseOffset())
	}
	return nil
}

// checkPlace checks the base offset and the leader epoch, which the checksum does not cover. It
// refuses nothing that [Log.VerifySegment] accepts, or no repair would ever let the reader go on.
func (c *sliceCheck) checkPlace(h batch.Header, position int64, isFirst bool) error {
	found, origin := &c.slice.found, &c.slice.origin
	base, expected := h.BaseOffset(), c.intact.Offset
	if base < 0 || base >= found.End || h.NextOffset() <= expected || h.NextOffset() > found.End || base < expected && !isFirst {
		return fmt.Errorf("%w: a batch with the offsets %d to %d is where offset %d should be", ErrCorrupt, base, h.LastOffset(), expected)
	}
	if base != expected {
		if err := c.confirmOffset(h, position); err != nil {
			return err
		}
	}
	if origin.segment == nil {
		return nil
	}
	if position == 0 && base > origin.from {
		if err := origin.log.confirmGap(origin.from); err != nil {
			return err
		}
	}
	return origin.log.checkPlace(h, origin.segment.Base, found.End)
}

// confirmOffset checks a batch that does not begin where it was expected. That is right after a gap,
// and for a read from the middle of a batch. A wrong offset makes the batch overlap with a neighbor.
func (c *sliceCheck) confirmOffset(h batch.Header, position int64) error {
	found, local := &c.slice.found, c.slice.origin.segment
	next := found.End
	if end := position + int64(h.Size()); end < found.Size {
		b, err := c.bytesAt(end, batch.HeaderSize)
		if err != nil {
			return err
		}
		next = batch.Header(b).BaseOffset()
	}
	switch {
	// If the next batch begins even before this one should, its own offset is the wrong one.
	case next < h.NextOffset() && next >= min(c.intact.Offset, h.BaseOffset()):
		return fmt.Errorf("%w: a batch has the offsets %d to %d, and the next one begins at %d", ErrCorrupt, h.BaseOffset(), h.LastOffset(), next)
	case next <= h.NextOffset() || h.BaseOffset() > c.intact.Offset || local == nil:
		return nil
	}
	// The batch begins early and a gap follows, so its offset may be too low. The batch before it is
	// not in the slice.
	own, err := local.Seek(found.File, h.BaseOffset(), local.Size())
	if err == nil && own.Position != found.Position+position {
		err = fmt.Errorf("%w: a batch begins at offset %d, which an earlier batch has", ErrCorrupt, h.BaseOffset())
	}
	return err
}

// confirmGap checks that the log has no batch with an offset, after a read has found none.
func (l *Log) confirmGap(o wire.Offset) error {
	segments := l.currentSegments()
	i := findSegment(segments, o)
	if i < 0 {
		return nil
	}
	s := segments[i]
	if err := s.VerifyBatchBefore(o); err != nil && !s.deleted.Load() && !s.replaced.Load() {
		return fmt.Errorf("the batch before offset %d: %w", o, err)
	}
	return nil
}
