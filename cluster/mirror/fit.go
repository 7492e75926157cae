package mirror

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// The functions in this file decide whether batches of the source fit a copy. They only compute.

var errOldFormat = errors.New("the source has records in a format from before Kafka 0.11, which a mirror does not copy; delete them there, or copy the topic with MirrorMaker")

// wholeBatches returns the batches of a fetch from an offset on, without an incomplete one at the end. It checks
// their checksums and their order. Only the first may begin below the offset.
func wholeBatches(records []byte, from wire.Offset) (list []batch.Header, size int, err error) {
	for next := wire.Offset(0); size < len(records); {
		h, err := batch.Parse(records[size:])
		switch {
		case errors.Is(err, batch.ErrShort):
			return list, size, nil
		case errors.Is(err, batch.ErrMagic) && len(list) > 0:
			return list, size, nil // the next fetch begins with this batch
		case errors.Is(err, batch.ErrMagic) && batch.Header(records).Magic() < batch.Magic:
			return nil, 0, errOldFormat
		case err == nil:
			err = h.CheckCRC()
		}
		if err == nil && (h.BaseOffset() < next || h.LastOffsetDelta() < 0 || h.NextOffset() <= max(from, h.BaseOffset())) {
			err = fmt.Errorf("a batch has the offsets %d to %d", h.BaseOffset(), h.LastOffset())
		}
		if err != nil {
			return nil, 0, fmt.Errorf("the source has sent corrupt records after offset %d: %w", max(from, next), err)
		}
		list, size, next = append(list, h), size+len(h), h.NextOffset()
	}
	return list, size, nil
}

// withoutUnsurePlace leaves out the last batch of a fetch from an offset on, if a gap is before it. No checksum covers
// the offsets of a batch, and only the batch after it would show that they are too high. If the batch is the only
// one, it stays, and isUnsure is true.
func withoutUnsurePlace(list []batch.Header, size int, from wire.Offset) (_ []batch.Header, _ int, isUnsure bool) {
	switch n := len(list); {
	case n == 1:
		return list, size, list[0].BaseOffset() > from
	case n > 1 && list[n-1].BaseOffset() > list[n-2].NextOffset():
		return list[:n-1], size - len(list[n-1]), false
	}
	return list, size, false
}

// isThinned reports whether compaction has removed records from a batch.
func isThinned(h batch.Header) bool { return int64(h.Count()) != int64(h.LastOffsetDelta())+1 }

// isPlaceholder reports whether a batch only stands for removed records.
func isPlaceholder(h batch.Header) bool { return h.Count() == 0 && h.ProducerID() == wire.NoProducerID }

// hasGap reports whether the source lacks a record between the offset end and the end of the batches.
func hasGap(list []batch.Header, end wire.Offset) bool {
	for _, h := range list {
		if h.BaseOffset() != end || isThinned(h) {
			return true
		}
		end = h.NextOffset()
	}
	return false
}

// difference returns how two batches with common offsets differ, or "" if they are the same one. Compaction may
// have rewritten either. It keeps the offsets and the producer of a batch.
func difference(own, theirs batch.Header) string {
	switch {
	case isPlaceholder(own), isPlaceholder(theirs):
		return ""
	case own.BaseOffset() != theirs.BaseOffset() || own.LastOffset() != theirs.LastOffset():
		return fmt.Sprintf("a batch has the offsets %d to %d here, and %d to %d at the source", own.BaseOffset(), own.LastOffset(), theirs.BaseOffset(), theirs.LastOffset())
	case own.CRC() == theirs.CRC():
		return ""
	case own.ProducerID() == theirs.ProducerID() && own.ProducerEpoch() == theirs.ProducerEpoch() && own.BaseSequence() == theirs.BaseSequence() &&
		(isThinned(own) || isThinned(theirs) || own.HasDeleteHorizon() || theirs.HasDeleteHorizon()):
		return ""
	case own.Transactional() != theirs.Transactional() && own.BaseTimestamp() == theirs.BaseTimestamp() && bytes.Equal(own.Records(), theirs.Records()):
		return "" // Redpanda's cleaner clears the bit of a committed batch
	}
	return fmt.Sprintf("the batch at offset %d has checksum %08x here, and %08x at the source", own.BaseOffset(), own.CRC(), theirs.CRC())
}
