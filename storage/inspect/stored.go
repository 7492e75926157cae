package inspect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// noOffset stands for an unknown offset.
const noOffset wire.Offset = -1

// maxSegmentOffsets is how many offsets a segment can have. The indexes have them relative to its
// base offset, in 31 bits.
const maxSegmentOffsets = 1 << 31

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// These errors say why there is no valid batch at a position.
var (
	errNoBatch  = errors.New("no batch begins here")
	errCutShort = errors.New("the file ends in the middle of a batch")
	errChecksum = format.ErrChecksum
)

// The positions of the fields in a message of format 0 or 1. Both begin with an offset and a
// length.
const (
	messageCRCAt        = 12
	magicAt             = 16 // in all formats
	messageAttributesAt = 17
	messageTimeAt       = 18 // only format 1 has a time
	minMessage0         = batch.Overhead + 14
	minMessage1         = batch.Overhead + 22
)

// storedBatch is a batch in a segment, or a message of the old formats 0 and 1.
type storedBatch struct {
	position, end int64 // its bytes in the file; end is past the last one
	magic         int8
	// base is the offset of the first record. It is noOffset for a compressed message of an old
	// format, since only its uncompressed content has that offset.
	base, last   wire.Offset
	epoch        wire.LeaderEpoch
	maxTimestamp wire.Timestamp
	crc          uint32
	attributes   int16
	head         [batch.HeaderSize]byte // the first bytes
}

// header returns the header of a batch of format 2, without the records. So the caller may use only
// methods that need no records, such as Count.
func (s *storedBatch) header() batch.Header { return s.head[:] }

// headerForIndexes returns a header that has what the entries of indexes are made from: the last
// offset, the size and the largest timestamp.
func (s *storedBatch) headerForIndexes() batch.Header {
	if s.magic == batch.Magic {
		return s.header()
	}
	h := batch.Header(make([]byte, batch.HeaderSize))
	copy(h, s.head[:batch.Overhead]) // the offset and the length, which old formats have there too
	h.SetLogAppendTime(s.maxTimestamp)
	return h
}

// next returns the offset that the following batch has, if there is no gap between them.
func (s *storedBatch) next() wire.Offset { return s.last + 1 }

// lacksRecords reports whether compaction has removed records from the batch.
func (s *storedBatch) lacksRecords() bool {
	return s.magic == batch.Magic && (s.header().Count() <= s.header().LastOffsetDelta() || s.header().HasDeleteHorizon())
}

// headAt parses the header of the batch at a position. If the batch reaches past the end of the
// file, it returns the header and errCutShort.
func (r *reader) headAt(position int64) (s storedBatch, err error) {
	b := r.read(position, batch.HeaderSize)
	if len(b) < minMessage0 {
		return s, errCutShort
	}
	n := copy(s.head[:], b)
	s.position, s.end = position, position+batch.Overhead+int64(int32(binary.BigEndian.Uint32(b[8:])))
	s.magic, s.epoch, s.maxTimestamp = int8(b[magicAt]), wire.NoLeaderEpoch, wire.NoTimestamp
	minSize := int64(batch.HeaderSize)
	switch s.magic {
	case batch.Magic:
		if n < batch.HeaderSize {
			return s, errCutShort
		}
		h := s.header()
		s.base, s.last, s.epoch, s.maxTimestamp = h.BaseOffset(), h.LastOffset(), h.LeaderEpoch(), h.MaxTimestamp()
		s.crc, s.attributes = h.CRC(), h.Attributes()
		if h.LastOffsetDelta() < 0 || h.Count() < 0 {
			return s, errNoBatch
		}
	case 0, 1:
		minSize = minMessage0
		if s.magic == 1 {
			minSize = minMessage1
			s.maxTimestamp = wire.Timestamp(binary.BigEndian.Uint64(b[messageTimeAt:]))
		}
		s.last = wire.Offset(binary.BigEndian.Uint64(b))
		s.base = s.last
		s.crc, s.attributes = binary.BigEndian.Uint32(b[messageCRCAt:]), int16(b[messageAttributesAt])
		if s.codec() != compress.None {
			s.base = noOffset
		}
	default:
		return s, errNoBatch
	}
	switch {
	case s.end-position < minSize || s.last < 0 || s.magic == batch.Magic && s.base < 0:
		return s, errNoBatch
	case s.end > r.size:
		return s, errCutShort
	}
	return s, nil
}

// codec returns how the records are compressed.
func (s *storedBatch) codec() compress.Codec { return compress.Codec(s.attributes & 7) }

// checkCRC compares the checksum of a batch with its bytes.
func (r *reader) checkCRC(s *storedBatch) error {
	got := uint32(0)
	if s.magic == batch.Magic {
		got = r.checksum(castagnoli, s.position+21, s.end)
	} else {
		got = r.checksum(crc32.IEEETable, s.position+magicAt, s.end)
	}
	if got != s.crc {
		return fmt.Errorf("%w: the header says %08x, and the bytes give %08x", errChecksum, s.crc, got)
	}
	return nil
}

// batchAt parses the batch at a position, and verifies its checksum.
func (r *reader) batchAt(position int64) (storedBatch, error) {
	s, err := r.headAt(position)
	if err == nil {
		err = r.checkCRC(&s)
	}
	return s, err
}

// maxSearchFactor limits how many bytes a search for the next batch reads, as a multiple of the
// file's size. Bytes that look like many large batches could otherwise take hours.
const maxSearchFactor = 16

// findNext searches for the first valid batch past a position. The batch must have offsets that fit
// into a segment with the base offset `base`, and begin at `least` or later. If the bytes at that
// position look like a batch, findNext first tries the position where that batch ends, since the
// damage is mostly within one batch.
func (r *reader) findNext(position int64, base, least wire.Offset) (s storedBatch, found bool) {
	fits := func(s *storedBatch) bool {
		return s.last >= least && (s.base == noOffset || s.base >= least) && s.last-base < maxSegmentOffsets
	}
	if damaged, err := r.headAt(position); err == nil {
		if s, err := r.batchAt(damaged.end); err == nil && fits(&s) {
			return s, true
		}
	}
	budget := maxSearchFactor * r.size
	for position = r.nextCandidate(position + 1); position < r.size && budget > 0; position = r.nextCandidate(position + 1) {
		s, err := r.headAt(position)
		if err != nil || !fits(&s) {
			continue
		}
		budget -= s.end - s.position
		if r.checkCRC(&s) == nil {
			return s, true
		}
	}
	return s, false
}

// nextCandidate returns the first position, at or past the given one, whose bytes may begin a
// batch: its format and its length are possible. It returns the size of the file if there is none.
func (r *reader) nextCandidate(position int64) int64 {
	for r.size-position >= minMessage0 {
		b := r.chunk(position, r.size)
		if len(b) < minMessage0 {
			b = r.read(position, windowBytes)
		}
		for len(b) >= minMessage0 {
			if b[magicAt] <= batch.Magic {
				if n := int64(binary.BigEndian.Uint32(b[8:])); n >= minMessage0-batch.Overhead && n <= r.size-position-batch.Overhead {
					return position
				}
			}
			position, b = position+1, b[1:]
		}
	}
	return r.size
}
