package storage

import (
	"math"
	"path"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A segment begins where the one before it ends, so a gap between two shows that a power loss has
// cost the end of the first. But compaction can leave a gap that is wider than a segment can be. A
// copy then has to begin a segment after it. This invariant lets recovery tell the two apart:
//
//	A batch that ends more than maxSegmentSpan past Durable is appended only after a sync.
//
// So no record is lost before a batch that ends that far past the last one which recovery has found.
//
// Releases up to 0.6 do not keep the invariant. So the segment after the gap gets a snapshot at its
// base, which they never write there. Without that, only the noted offset proves a sync.

// maxSegmentSpan is how far the end of a segment may lie past its base.
const maxSegmentSpan = math.MaxInt32

// appendInSpans calls appendPart with consecutive parts of copied batches, and syncs the log between
// them where the invariant requires it. Nearly always there is one part, and no sync.
func (l *Log) appendInSpans(batches []byte, appendPart func([]byte) (Appended, wire.ErrorCode, error)) (Appended, wire.ErrorCode, error) {
	var all Appended
	for {
		size := sizeInSpan(batches, l.Durable())
		if size == 0 && len(batches) > 0 {
			if err := l.Sync(); err != nil {
				return all, wire.ErrNone, err
			}
			size = max(sizeInSpan(batches, l.End()), batch.Header(batches).Size())
		}
		part, code, err := appendPart(batches[:size])
		if all.Bytes == 0 {
			all = part
		} else if part.Bytes > 0 {
			all.Last = part.Last
			all.Bytes += part.Bytes
			all.MaxTimestamp = max(all.MaxTimestamp, part.MaxTimestamp)
		}
		batches = batches[size:]
		if len(batches) == 0 || code != wire.ErrNone || err != nil {
			return all, code, err
		}
	}
}

// sizeInSpan returns the size of the first batches that end at most maxSegmentSpan past an offset.
// Bytes that are no batch count too, so that the append refuses them.
func sizeInSpan(batches []byte, from wire.Offset) int {
	for rest := batches; len(rest) > 0; {
		h, after, err := batch.Next(rest)
		if err != nil {
			break
		}
		if h.NextOffset()-from > maxSegmentSpan {
			return len(batches) - len(rest)
		}
		rest = after
	}
	return len(batches)
}

// followsWideGap reports whether the invariant proves that no record is lost between v.next and a
// segment.
func (v *recovery) followsWideGap(s *segment.Segment) (bool, error) {
	if v.kept.Noted <= s.Base && !slices.Contains(v.names, path.Base(s.Path)+format.SnapshotSuffix) {
		return false, nil
	}
	f, err := s.OpenLog()
	if err != nil {
		return false, err
	}
	defer f.Release()
	h, err := segment.NewScanner(f, s.Size()).BatchAt(0)
	if IsDamage(err) {
		return false, nil
	}
	return err == nil && h.NextOffset()-v.next > maxSegmentSpan, err
}

// assignEpochsBefore restores the leader epochs that start in the gap between v.next and an offset.
func (v *recovery) assignEpochsBefore(end wire.Offset) {
	for _, e := range v.storedEpochs {
		if v.next <= e.Start && e.Start < end {
			v.log.epochs.assign(e.Epoch, e.Start)
		}
	}
}
