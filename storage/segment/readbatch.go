package segment

import (
	"fmt"
	"hash/crc32"
	"io"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// maxTrustedBytes is the length of a batch up to which memory is allocated for it before its checksum
// is verified. No checksum covers the length, so a flipped bit can make it that of a whole segment.
const maxTrustedBytes = 4 << 20

// CheckedFrom is the first byte of a batch that its checksum covers.
const CheckedFrom = 21

// checkLongBatch verifies the checksum of a batch in pieces, if its header claims more than
// maxTrustedBytes. The error wraps ErrCorrupt if it is wrong.
func checkLongBatch(f io.ReaderAt, position int64, h batch.Header) error {
	if h.Size() <= maxTrustedBytes {
		return nil
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	if _, err := io.CopyBuffer(sum, io.NewSectionReader(f, position+CheckedFrom, int64(h.Size()-CheckedFrom)), make([]byte, 256<<10)); err != nil {
		return err
	}
	if sum.Sum32() != h.CRC() {
		return fmt.Errorf("%w: %w at offset %d, in a batch that claims to have %d bytes", ErrCorrupt, batch.ErrCRC, h.BaseOffset(), h.Size())
	}
	return nil
}

// ReadBatch returns a copy of the batch that has `size` bytes at a position, and verifies its
// checksum. The error wraps ErrCorrupt if it is damaged.
func ReadBatch(f io.ReaderAt, position, size int64) (batch.Header, error) {
	r := io.NewSectionReader(f, position, size)
	b := make([]byte, min(size, maxTrustedBytes))
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	h, err := batch.ParseHead(b)
	if err == nil && int64(h.Size()) != size {
		err = fmt.Errorf("a batch claims to have %d bytes, and not %d", h.Size(), size)
	}
	if err == nil && size > maxTrustedBytes {
		if err := checkLongBatch(f, position, h); err != nil {
			return nil, err
		}
		b = append(make([]byte, 0, size), b...)[:size]
		if _, err := io.ReadFull(r, b[maxTrustedBytes:]); err != nil {
			return nil, err
		}
	}
	if err == nil {
		err = batch.Header(b).CheckCRC()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return b, nil
}

// VerifyBatchBefore verifies the last batch that claims to end at or below an offset. A read from that
// offset passes over it by its header alone. If the length or the last offset in the header is wrong,
// the read takes the records that it has missed for a gap. The error wraps ErrCorrupt then.
func (s *Segment) VerifyBatchBefore(o wire.Offset) error {
	from, err := s.StartBeforeOffset(o)
	if err != nil {
		return err
	}
	f, err := s.OpenLog()
	if err != nil {
		return err
	}
	defer f.Release()
	last := int64(-1)
	end, err := s.Walk(f, from, s.Size(), func(h batch.Header, position int64) bool {
		if h.NextOffset() > o {
			return false
		}
		last = position
		return true
	})
	if err == nil && last >= 0 {
		_, err = ReadBatch(f, last, end-last)
	}
	return err
}

// VerifyEnd verifies what [Segment.ReadEnd] relies on: the checksum of the last batch, and that it begins after the
// batches before it. The error wraps ErrCorrupt otherwise.
func (s *Segment) VerifyEnd() error {
	size := s.Size()
	entry, err := s.floorPosition(size)
	if err == nil && entry.position > 0 { // the last batch may be that of the entry
		entry, err = s.floorPosition(int64(entry.position) - 1)
	}
	if err != nil {
		return err
	}
	f, err := s.OpenLog()
	if err != nil {
		return err
	}
	defer f.Release()
	last, next := int64(-1), s.Base
	end, err := s.Walk(f, int64(entry.position), size, func(h batch.Header, position int64) bool {
		if last >= 0 && h.BaseOffset() < next {
			return false
		}
		last, next = position, h.NextOffset()
		return true
	})
	switch {
	case err != nil || last < 0:
		return err
	case end < size:
		return fmt.Errorf("%w: the batch at position %d begins below offset %d", ErrCorrupt, end, next)
	}
	_, err = ReadBatch(f, last, end-last)
	return err
}
