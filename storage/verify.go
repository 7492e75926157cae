package storage

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Damage is a range of a segment in which batches are damaged. The batches of the segment outside
// of this range are sound.
type Damage struct {
	From, To wire.Offset // To is past the range
	Err      error       // the first fault in the range
}

// Verified is what [Log.VerifySegment] has found in a segment.
type Verified struct {
	Base, End wire.Offset // the range of the segment
	Bytes     int64       // that were read from its .log file
	Damage    *Damage     // nil: all batches are sound
	Reindexed bool        // an index file was wrong, and was written again from the batches
}

// IsDamage reports whether err means that a file does not have what was written to it.
func IsDamage(err error) bool { return segment.IsDamage(err) }

// VerifySegment reads one segment from the disk: the first one that ends past the offset `from`. It
// checks all batches and the index files of the segment. It writes wrong index files again, but
// leaves damaged batches to [Log.Repair]. The result checked is true if a segment was checked, even
// if it is the last one of the log. It is false if no segment ends past `from`, if the log is
// marked as damaged already ([Log.Intact]), or if an error has closed the log ([Log.Err]). If the
// segment is cut or replaced meanwhile, VerifySegment finds no damage.
//
// The function pace is called after each portion, with the number of bytes that were read. It may
// wait. An error ends the check, and VerifySegment returns that error.
func (l *Log) VerifySegment(from wire.Offset, pace func(bytes int) error) (v Verified, checked bool, err error) {
	segments := l.currentSegments()
	i := slices.IndexFunc(segments, func(s *logSegment) bool { return s.End() > from })
	if i < 0 || l.Intact() < l.End() || l.Err() != nil {
		return v, false, nil
	}
	s := segments[i]
	c := segmentCheck{log: l, segment: s, extent: s.Extent(), isSealed: i+1 < len(segments), pace: pace}
	v.Base, v.End = s.Base, max(c.extent.End, s.Base+1)
	err = c.run()
	if err == nil && c.damage == nil && c.isSealed {
		if c.next < c.extent.End {
			_ = l.checkNoHole(segments, i) // a hole is refilled, and other errors the check has just ruled out
		}
		v.Reindexed, err = c.repairIndexes()
	}
	v.Bytes = c.read
	if c.damage != nil || err != nil {
		// The check opens files by their names. A replacement, truncation or deletion changes these
		// files before the segment shows it, and holds syncing until it does.
		l.syncing.Lock()
		defer l.syncing.Unlock()
	}
	switch {
	case c.paceErr != nil:
		return v, true, c.paceErr
	case !c.isCurrent() || l.isClosed():
		return v, true, nil
	case err != nil:
		return v, true, fmt.Errorf("verify %s: %w", s.Path, err)
	}
	v.Damage = c.damage
	return v, true, nil
}

// segmentCheck is one check of a segment.
type segmentCheck struct {
	log      *Log
	segment  *logSegment
	extent   segment.Extent // what is checked
	isSealed bool
	pace     func(bytes int) error
	paceErr  error // that pace has returned
	unpaced  int   // bytes that were read since the last call of pace
	read     int64

	damage       *Damage // found so far
	hasOpenRange bool    // the end of the damaged range is not known yet
	// next is the offset past the last sound batch, and previousNext is the offset past the sound
	// batch before that one. If these two batches have the offsets 10 to 14 and 15 to 19,
	// previousNext is 15, and next is 20.
	next, previousNext wire.Offset
	lastBase           wire.Offset // of the last sound batch
	index              segment.IndexCheck
	hasMarkers         bool // there are control batches
}

// isClosed reports whether the log was closed.
func (l *Log) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkOpenLocked() != nil
}

// isCurrent reports whether the segment still is what it was when the check began.
func (c *segmentCheck) isCurrent() bool {
	s := c.segment
	return !s.deleted.Load() && !s.replaced.Load() && !s.IsCutSince(c.extent)
}

func (c *segmentCheck) run() error {
	s, l := c.segment, c.log
	if c.isSealed {
		var err error
		if c.index, err = s.CheckIndexes(int64(l.Options().IndexInterval)); err != nil {
			return err
		}
	}
	c.next, c.previousNext, c.lastBase = s.Base, s.Base, s.Base
	f, err := s.OpenDirect(c.extent.Size)
	if IsDamage(err) {
		c.damage = &Damage{s.Base, c.extent.End, err}
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	r := segment.NewScanner(f, c.extent.Size)
	for position := int64(0); position < c.extent.Size; {
		h, err := r.BatchAt(position)
		if err == nil {
			if err = l.checkPlace(h, c.next, c.extent.End); err == nil {
				c.accept(h, position)
				position += int64(len(h))
				if err := c.noteRead(len(h)); err != nil {
					return err
				}
				continue
			}
		}
		if !IsDamage(err) {
			return err
		}
		// The checksum does not cover the offset. So either h has a wrong offset, or the batch
		// before h has one that is too high. For example, three successive batches have the offsets
		// 10 to 14, 40 to 44 and 20 to 24, and h is the third. Without the second batch, h would be
		// in the right place. So the second one is wrong. The damage then begins at the second
		// batch, and h is checked again.
		if h != nil && h.BaseOffset() < c.next && h.BaseOffset() >= c.previousNext && c.lastBase > c.previousNext {
			c.next = c.previousNext
			c.noteDamage(err)
			continue
		}
		c.noteDamage(err)
		next := position + int64(len(h))
		if h == nil {
			var found bool
			next, _, found, err = r.FindValidBatch(position, s.Base, c.next, 0)
			if err != nil && !IsDamage(err) {
				return err
			}
			if !found || err != nil {
				next = c.extent.Size // there is no sound batch any more, or the rest cannot be read
			}
		}
		if err := c.noteRead(int(next - position)); err != nil {
			return err
		}
		position = next
	}
	if c.hasOpenRange {
		c.damage.To = max(c.extent.End, c.damage.From+1)
	}
	return nil
}

// checkPlace returns an error if a batch with a correct checksum has an offset or a leader epoch
// that it cannot have. The checksum does not cover these. The batch before it ends at the offset
// next, and its segment at end.
//
// A gap between two batches is no damage. Compaction leaves gaps, also in the logs of followers
// that were never compacted themselves. A wrong offset is found nevertheless where the log has no
// gap, because the batch then overlaps with one of its neighbours, or reaches past the end of the
// segment. Next to a gap, a wrong offset may remain unnoticed.
func (l *Log) checkPlace(h batch.Header, next, end wire.Offset) error {
	base, epoch := h.BaseOffset(), h.LeaderEpoch()
	if base < next || base >= end || h.NextOffset() > end {
		return fmt.Errorf("%w: a batch has the offsets %d to %d, which are not between %d and the end of the segment at %d", ErrCorrupt, base, h.LastOffset(), next, end)
	}
	if known := l.EpochAt(base); base >= l.Start() && known != wire.NoLeaderEpoch && epoch != wire.NoLeaderEpoch && epoch != known {
		return fmt.Errorf("%w: the batch at offset %d has leader epoch %d, but the log has epoch %d for that offset", ErrCorrupt, base, epoch, known)
	}
	return nil
}

// accept notes a sound batch.
func (c *segmentCheck) accept(h batch.Header, position int64) {
	if c.hasOpenRange {
		c.damage.To, c.hasOpenRange = max(h.BaseOffset(), c.damage.From+1), false
	}
	c.previousNext, c.lastBase, c.next = c.next, h.BaseOffset(), h.NextOffset()
	c.index.Visit(h, position)
	c.hasMarkers = c.hasMarkers || h.Control()
}

// noteDamage notes that the batches from c.next on are damaged, up to the next sound one.
func (c *segmentCheck) noteDamage(err error) {
	if c.damage == nil {
		c.damage = &Damage{From: c.next, Err: err}
	}
	c.hasOpenRange = true
}

// paceBytes is how many bytes a check reads between two calls of pace.
const paceBytes = 1 << 20

// noteRead calls pace if enough bytes were read since the last call.
func (c *segmentCheck) noteRead(bytes int) error {
	c.read += int64(bytes)
	if c.unpaced += bytes; c.unpaced < paceBytes || c.pace == nil {
		return nil
	}
	c.paceErr, c.unpaced = c.pace(c.unpaced), 0
	if c.paceErr == nil && (!c.isCurrent() || c.log.isClosed()) {
		return ErrClosed // the open file would keep the space of a deleted segment for minutes
	}
	return c.paceErr
}

// DropCache makes the kernel forget what it has cached of the segment that starts at the offset
// `base`, except for what is yet to be written. It is called if a reader has met damage, but
// VerifySegment has found none on the disk. In that case the damaged bytes are in the page cache.
func (l *Log) DropCache(base wire.Offset) {
	segments := l.currentSegments()
	i := findSegment(segments, base)
	if i < 0 {
		return
	}
	if f, err := segments[i].OpenLog(); err == nil {
		vfs.DropCache(f.File)
		f.Release()
	}
}
