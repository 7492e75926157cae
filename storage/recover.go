package storage

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// sectorBytes is the number of bytes that a disk writes whole or not at all.
const sectorBytes = 512

// recovery is the state of one recovery: a pass over the segments, from the recovery point on. Like
// its opener, it is used only by the goroutine that runs Open, which holds Log.mu.
type recovery struct {
	*opener
	// point is the recovery point. Records below it are read only if the log's state cannot be
	// restored without them, and are never cut off.
	point    wire.Offset
	next     wire.Offset // the offset past the last valid batch
	isSealed bool        // the segment that is being read is not the last one
	// damaged means that damage below point was found. From then on, nothing is cut off.
	damaged bool
}

// recoverLocked recovers the log after a stop that was not clean. It reads the records from the
// recovery point on, cuts off a torn tail, and rebuilds indexes, epochs and producers from the
// records that it reads.
func (v *recovery) recoverLocked() error {
	l := v.log
	segments := l.currentSegments()
	lost, err := v.loadEpochs(v.point)
	if err != nil {
		return err
	}
	// A segment that ends at the recovery point is included. It may have been the active one at the
	// checkpoint, and its time index then lacks the last entry.
	first := max(findSegment(segments, v.point-1), 0)
	if lost && v.point > segments[0].Base {
		if err := v.rebuildEpochs(v.point); err != nil {
			return err
		}
	}
	v.next = max(segments[first].Base, min(v.point, segments[len(segments)-1].End()))
	// If the log must be cut, cutAt is the index of the segment that becomes the last one, and `at`
	// is the place of the cut in that segment. Otherwise cutAt is -1.
	cutAt, at := -1, segment.Boundary{}
	for i := first; i < len(segments); i++ {
		s := segments[i]
		if i > first && s.Base > v.next && s.Base > v.point && !v.damaged {
			isWhole, err := v.followsWideGap(s.Segment)
			if err != nil {
				return err
			}
			if !isWhole { // the records between the two segments are lost
				cutAt, at = i-1, segment.Boundary{Offset: v.next, Position: segments[i-1].Size()}
				break
			}
			v.assignEpochsBefore(s.Base)
		}
		v.isSealed = i < len(segments)-1
		validEnd, err := v.recoverSegment(s.Segment)
		if err != nil {
			return err
		}
		if validEnd < s.Size() {
			cutAt, at = i, segment.Boundary{Offset: v.next, Position: validEnd}
			break
		}
		if !v.isSealed || s.End() > v.point { // below the recovery point, a segment may end with a gap
			s.SetEnd(max(v.next, s.Base))
		}
	}
	end := v.next
	// If the log ends below the recovery point, records are missing, and the log is damaged. But if
	// the recovery point is not above the start of the log, the missing records were deleted ones,
	// and a crash interrupted their deletion.
	if end < v.point && v.point > v.kept.LogStart {
		v.damaged = true
		end = v.point
		if err := l.suspect.markDamagedLocked(v.next, fmt.Sprintf("records end at offset %d, before the recovery point %d", v.next, v.point)); err != nil {
			return err
		}
		last := segments[len(segments)-1]
		last.SetEnd(max(end, last.Base))
	}
	l.end.Store(int64(end))
	if err := v.suspectUnlessTornTail(cutAt, at, end); err != nil {
		return err
	}
	return v.finishRecoveryLocked(first, cutAt, at)
}

// suspectUnlessTornTail marks the replica as suspect if the records that are about to be cut off
// are not just a torn tail. That is so if some of them were noted as durable, or if a valid batch
// follows damage that is no hole. The mark is durable before anything is cut off.
func (v *recovery) suspectUnlessTornTail(cutAt int, at segment.Boundary, end wire.Offset) error {
	l := v.log
	if mutant.CutDamage.On() { // a mistake that only tests switch on
		return nil
	}
	if noted := v.kept.Noted; end < noted && noted > v.kept.LogStart {
		return l.suspect.markSuspectLocked(fmt.Sprintf("records end at offset %d, though they were durable up to %d", end, noted))
	}
	if cutAt < 0 {
		return nil
	}
	from := at
	for i, s := range l.currentSegments()[cutAt:] {
		if i > 0 {
			from = segment.Boundary{Offset: s.Base, Position: -1}
		}
		switch o, isHole, err := v.findValidBatch(s.Segment, from); {
		case err != nil || isHole:
			return err
		case o != noOffset:
			return l.suspect.markSuspectLocked(fmt.Sprintf("a valid batch at offset %d follows corruption at %d", o, at.Offset))
		}
	}
	return nil
}

// finishRecoveryLocked cuts the log at a boundary in segment cutAt. If cutAt is -1, nothing is cut
// off. Then it restores the producers, and makes the remaining records and their indexes durable,
// from segment `first` on.
func (v *recovery) finishRecoveryLocked(first, cutAt int, at segment.Boundary) error {
	l := v.log
	segments := l.currentSegments()
	if cutAt >= 0 {
		before := l.Size()
		if err := l.cutLocked(cutAt, at, v.point, v.names); err != nil {
			return err
		}
		v.report.BytesCut += before - l.Size()
		segments = l.currentSegments()
	} else if err := l.reloadProducersLocked(l.End(), v.point, v.names); err != nil {
		return err
	}
	l.epochs.cutEnd(l.End())
	for i, s := range segments[first:] {
		f, err := s.OpenLog()
		if err != nil {
			return err
		}
		err = f.Sync()
		f.Release()
		if err != nil {
			return err
		}
		if first+i < len(segments)-1 {
			if err := s.FlushIndexes(true); err != nil {
				return err
			}
		}
	}
	// The segments that recovery has read may have no snapshot of the producers, and an older
	// snapshot may be deleted together with old segments. Without a snapshot, the next start must
	// read all batches, and does not know when the producers last wrote. So a
	// snapshot is written now. A small log gets its snapshot with the next checkpoint: there may be
	// thousands of small logs, and the node should start quickly.
	if end := l.End(); end > l.snapshots.last && l.suspect.damagedAt == noOffset && !l.isSmallLocked() && l.checkRoom() == nil {
		if err := segments[len(segments)-1].FlushAborted(); err != nil {
			return err
		}
		if err := l.snapshots.write(snapshot{end, l.mu.producers.encodeSnapshot()}); err != nil {
			return err
		}
		l.snapshots.last, l.snapshots.checkpoint = end, end
	}
	if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
		return err
	}
	if !l.syncer.dirDurable {
		if err := l.writePartitionMetadata(); err != nil {
			return err
		}
		if err := l.config.FS.SyncDir(l.parentDir); err != nil {
			return err
		}
		if err := l.config.Keeper.Begin(); err != nil {
			return err
		}
		l.syncer.dirDurable = true
	}
	l.durable.Store(int64(l.End()))
	l.config.Keeper.Note(l.End())
	return nil
}

// recoverSegment checks a segment from the recovery point on, and adds epochs for the batches that
// it reads. It also adds the entries that the segment's index files lack. It returns the position
// up to which the segment is valid, and sets v.next to the offset past the last valid batch. If
// there is damage below the recovery point, it marks the log as damaged, and continues after the
// damage.
func (v *recovery) recoverSegment(s *segment.Segment) (int64, error) {
	size := s.Size()
	// Index entries past the recovery point may be wrong. They are made again from the batches.
	w, err := s.OpenRecovery(min(max(v.point, s.Base), s.Base+1<<31))
	if err != nil {
		return 0, err
	}
	defer w.Close()
	position, interval := int64(0), int64(v.log.mu.options.IndexInterval)
	if v.point > s.Base {
		if position, v.next, err = w.AdoptBelow(v.point, interval); err != nil {
			return 0, err
		}
	} else {
		v.next = max(v.next, s.Base)
	}
	position, err = v.scan(s, &w, position, interval)
	w.EndRecovery(v.isSealed && position == size)
	return position, err
}

// acceptedBatch is the last batch that a scan has accepted. When the scan reads the next batch, it
// may have to reject the accepted one after all. So acceptedBatch also has the state from before
// that batch.
type acceptedBatch struct {
	header   batch.Header // nil: none
	position int64
	next     wire.Offset      // recovery.next before this batch
	epoch    wire.LeaderEpoch // latest leader epoch before this batch
	index    segment.Mark     // the indexes before this batch
}

// scan reads the batches from position to size, and adds each to the index and to the epochs. It
// returns the first position at which there is no valid batch. But below the recovery point it does
// not stop at such a position: it marks the log as damaged, and continues with the next valid
// batch.
func (v *recovery) scan(s *segment.Segment, w *segment.Writer, position, interval int64) (int64, error) {
	l := v.log
	size := s.Size()
	r := segment.NewScanner(w, size)
	defer func() { v.report.BytesRead += r.BytesRead() }()
	var last acceptedBatch
	var head [batch.HeaderSize]byte
	for position < size {
		h, err := r.BatchAt(position)
		if err != nil && !errors.Is(err, ErrCorrupt) {
			return position, err
		}
		if err == nil {
			if err = v.checkFollows(s, h); err == nil {
				last = acceptedBatch{append(head[:0], h[:batch.HeaderSize]...), position, v.next, l.epochs.epochBefore(h.BaseOffset()), w.Mark()}
				w.Adopt(h, position, interval)
				l.epochs.assignBatch(h.LeaderEpoch(), v.next, h.BaseOffset(), v.storedEpochs)
				v.next = max(v.next, h.NextOffset())
				position += int64(len(h))
				continue
			}
			if last.isTooHigh(h) && !isTornHead(h, position, v.next) {
				err = fmt.Errorf("%w: a batch at offset %d of epoch %d follows a batch that claims to end at offset %d", ErrCorrupt, h.BaseOffset(), h.LeaderEpoch(), v.next)
				position, v.next = last.position, last.next
				w.Rewind(last.index)
				l.epochs.cutEnd(v.next)
			}
			last = acceptedBatch{}
		}
		if v.next >= v.point && !v.damaged {
			return position, nil
		}
		v.damaged = true
		if err := l.suspect.markDamagedLocked(v.next, fmt.Sprintf("corruption at offset %d, below the recovery point %d: %v", v.next, v.point, err)); err != nil {
			return position, err
		}
		nextValid, _, found, err := r.FindValidBatch(position, s.Base, v.next, 0)
		if err != nil || !found {
			return size, err
		}
		position = nextValid
	}
	return position, nil
}

// checkFollows returns an error if h, a batch with a correct checksum, cannot follow the batches
// that were read so far. The checksum does not cover the base offset and the leader epoch, so these
// may be wrong.
func (v *recovery) checkFollows(s *segment.Segment, h batch.Header) error {
	base := h.BaseOffset()
	isSkipped := func(end wire.Offset) bool {
		return max(v.next, v.kept.LogStart, v.log.CleanedTo()) < end && end < h.NextOffset()
	}
	switch {
	case base < max(v.next, s.Base), h.LastOffset()-s.Base >= 1<<31, !v.log.epochs.mayFollow(h.LeaderEpoch(), base):
	case v.isSealed && h.NextOffset() > s.End(): // the batch reaches into the next segment
	// In a valid log, some batch ends at the noted offset, and one at the recovery point. If this
	// batch follows a gap and skips one of them, its offset must be wrong. But the two offsets may
	// be old, and compaction may have removed their batches.
	case base > v.next && !v.damaged && (isSkipped(v.kept.Noted) || isSkipped(v.point)):
	default:
		return nil
	}
	return fmt.Errorf("%w: a batch at offset %d of epoch %d does not fit into the log, whose valid batches end at offset %d", ErrCorrupt, base, h.LeaderEpoch(), v.next)
}

// isTooHigh is called when the batch h does not fit after the accepted batch `a`. One of these two
// batches then has a wrong offset or epoch. If h fits after the batch before `a`, the wrong one is
// `a`: its offset or epoch is too high. isTooHigh returns true in this case.
func (a *acceptedBatch) isTooHigh(h batch.Header) bool {
	switch x := a.header; {
	case x == nil:
		return false
	case h.BaseOffset() < x.NextOffset():
		return x.BaseOffset() > a.next && h.BaseOffset() >= a.next
	default:
		return h.LeaderEpoch() < x.LeaderEpoch() && h.LeaderEpoch() >= a.epoch
	}
}

// isTornHead reports whether the batch h has a wrong offset because the sector in which its header
// begins was never written. The batch is then part of a torn tail. The parameter next is the offset
// that the batch should have.
//
// A header begins with the offset (8 bytes) and the length of the batch (4 bytes). The bytes in the
// unwritten sector are zero. If that were all of these 12 bytes, the batch would have no length,
// and could not be read. So the sector ends within these 12 bytes.
func isTornHead(h batch.Header, position int64, next wire.Offset) bool {
	lost := sectorBytes - position%sectorBytes // bytes of the header in the unwritten sector
	if lost > 8 {
		return lost < 12 && h.BaseOffset() == 0
	}
	return uint64(h.BaseOffset()) == uint64(next)&(1<<(64-8*lost)-1)
}

// findValidBatch searches a segment, past a boundary, for a batch with a correct checksum that
// reaches past the start of the log. It returns the base offset of that batch, or noOffset. The result
// isHole says that the invalid bytes at the boundary have a block that was never written.
func (v *recovery) findValidBatch(s *segment.Segment, at segment.Boundary) (_ wire.Offset, isHole bool, _ error) {
	f, err := s.OpenLog()
	if err != nil {
		return noOffset, false, err
	}
	defer f.Release()
	r := segment.NewScanner(f, s.Size())
	position, o, found, err := r.FindValidBatch(at.Position, s.Base, at.Offset, v.kept.LogStart)
	if !found {
		position, o = s.Size(), noOffset
	}
	return o, at.Position >= 0 && r.HasHole(at.Position, position), err
}
