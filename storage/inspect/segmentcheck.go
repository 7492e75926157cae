package inspect

import (
	"errors"
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// segmentCheck is the check of one segment.
type segmentCheck struct {
	*logCheck
	r        *reader
	file     string
	base     wire.Offset
	isSealed bool // it is not the last segment of the log

	// An index that is missing or unreadable is nil.
	offsets      *offsetIndexCheck
	times        *timeIndexCheck
	hasOldFormat bool
	// newest is the last valid batch, if hasNewest is true. It may still be rejected. So it is
	// compared with the indexes only after the next batch was read.
	newest    storedBatch
	hasNewest bool
}

// checkSegment checks a segment. The parameter number is its index in l.segments.
func (l *logCheck) checkSegment(number int) {
	s := segmentCheck{logCheck: l, base: l.segments[number], isSealed: number+1 < len(l.segments)}
	path := segment.Path(l.dir, s.base)
	s.file = path + logSuffix
	l.c.report.Segments++
	if err := s.open(path); err != nil {
		s.reportUnreadable(s.file, err)
		l.passOver(number)
		return
	}
	defer s.close()
	s.read()
	if s.isSealed {
		l.noteUnfinishedRoll(l.segments[number+1:])
		l.endSegment(l.segments[number+1])
	} else {
		l.endLog(s.file)
	}
	s.confirm()
	s.reportIndexes(path)
}

// passOver continues after a segment whose file cannot be opened, as if the segment had all of its
// records. It may have them, because the user may only lack the permission to read the file.
func (l *logCheck) passOver(number int) {
	l.settleGap()
	l.last, l.transactions.isPartial = lastBatch{}, true
	l.next = max(l.next, l.recordedEnd())
	if number+1 < len(l.segments) {
		l.next = l.segments[number+1]
	}
}

// open opens the files of the segment. An index that cannot be opened is reported. A missing index
// is not reported: the node makes it again when it needs it.
func (s *segmentCheck) open(path string) error {
	key := segmentKey{s.recorded.replica, s.base}
	r, err := openReader(s.c.fsys, s.file, s.wal.patchesOf(key))
	if err != nil {
		return err
	}
	s.r = r
	if r.size > math.MaxInt32 {
		s.reportFinding(Finding{Kind: DamagedBatch, File: s.file, From: math.MaxInt32, To: r.size, Detail: fmt.Sprintf("the segment has %d bytes; it can have at most %d", r.size, math.MaxInt32)})
	}
	offsets, err := openEntries(s.c.fsys, path+indexSuffix, format.OffsetEntrySize, s.base, decodeOffsetEntry)
	s.reportUnreadable(path+indexSuffix, err)
	if offsets != nil {
		s.offsets = &offsetIndexCheck{entries: offsets, mustBeRight: s.mustBeRight, awaited: noOffset}
	}
	times, err := openEntries(s.c.fsys, path+timeIndexSuffix, format.TimeEntrySize, s.base, decodeTimeEntry)
	s.reportUnreadable(path+timeIndexSuffix, err)
	if times != nil {
		s.times = &timeIndexCheck{entries: times, mustBeRight: s.mustBeRight, largest: wire.NoTimestamp, lastTimestamp: wire.NoTimestamp}
	}
	aborted, err := openEntries(s.c.fsys, path+txnIndexSuffix, format.AbortedEntrySize, s.base, decodeAborted)
	s.reportUnreadable(path+txnIndexSuffix, err)
	isMissing := aborted == nil && err == nil
	s.transactions.startSegment(aborted, s.base, isMissing && offsets != nil)
	return nil
}

func (s *segmentCheck) reportUnreadable(file string, err error) {
	if err != nil {
		s.reportFinding(Finding{Kind: Unreadable, File: file, Detail: errorWithoutPath(err).Error()})
	}
}

func (s *segmentCheck) close() {
	s.r.close()
	if s.offsets != nil {
		s.offsets.r.close()
	}
	if s.times != nil {
		s.times.r.close()
	}
	if s.transactions.index != nil {
		s.transactions.index.r.close()
	}
}

// read checks all batches of the segment.
func (s *segmentCheck) read() {
	for position := int64(0); position < s.r.size; {
		b, err := s.r.batchAt(position)
		if err == nil {
			if s.damage != nil {
				s.r.findBase(&b)
			}
			err = s.checkOffset(&b, s.base)
		}
		s.confirm()
		to := b.end
		switch {
		case err == nil:
			s.accept(s.file, &b)
			s.newest, s.hasNewest = b, true
		case !errors.Is(err, errOrder):
			to = s.r.size
			if following, found := s.r.findNext(position, s.base, max(s.next, s.base)); found {
				to = following.position
			}
			if s.r.isBad(position, to) {
				err = fmt.Errorf("the bytes cannot be read: %w", errorWithoutPath(s.r.err))
			}
			fallthrough
		default:
			s.addDamage(s.file, position, to, err)
			s.noteHole(position, to)
			s.skip(to)
		}
		s.c.addProgress(to - position)
		position = to
	}
}

// confirm compares the last valid batch with the epochs and the indexes. It is called when it is
// certain whether that batch is right.
func (s *segmentCheck) confirm() {
	if !s.hasNewest {
		return
	}
	b := &s.newest
	s.hasNewest = false
	if s.isLastRejected {
		s.isLastRejected = false
		s.skip(b.end)
		return
	}
	s.epochs.see(s.file, b)
	s.transactions.see(s.r, b)
	if s.offsets != nil {
		s.offsets.see(b)
	}
	if s.times != nil {
		s.times.see(b)
	}
	if b.magic < batch.Magic && !s.hasOldFormat {
		s.hasOldFormat = true
		s.reportFinding(Finding{Kind: OldFormat, File: s.file, From: b.position, To: b.end, Detail: fmt.Sprintf("it has messages of format %d, which only Kafka can read", b.magic)})
	}
}

// skip passes over the index entries for invalid bytes, which end at a position.
func (s *segmentCheck) skip(to int64) {
	if s.offsets != nil {
		s.offsets.skip(to)
	}
	if s.times != nil {
		s.times.skip()
	}
}

// reportIndexes reports what is wrong with the indexes of the segment.
func (s *segmentCheck) reportIndexes(path string) {
	if s.offsets != nil {
		s.offsets.finish(s.r.size)
		reportIndex(s, path+indexSuffix, s.offsets.faults, s.offsets.entries)
	}
	if s.times != nil {
		s.times.finish(s.next-1, s.isSealed)
		reportIndex(s, path+timeIndexSuffix, s.times.faults, s.times.entries)
	}
	s.transactions.finishSegment()
	reportIndex(s, path+txnIndexSuffix, s.transactions.faults, s.transactions.index)
}

// reportIndex reports what is wrong with an index file, whose entries were all read. The parameter
// e is nil if the file does not exist.
func reportIndex[E any](s *segmentCheck, file string, f faults, e *entries[E]) {
	switch {
	case e != nil && e.r.err != nil:
		s.reportUnreadable(file, e.r.err)
		return
	case e != nil && e.r.size%e.size != 0 && s.mustBeRight(s.next-1):
		f.first = e.checkSize().Error()
	case f.count > 1:
		f.first = fmt.Sprintf("%d entries are wrong; the first fault: %s", f.count, f.first)
	}
	if f.first != "" {
		s.reportFinding(Finding{Kind: DamagedIndex, File: file, From: f.from, To: f.to, Detail: f.first})
	}
}

// endSegment is called after a segment that is not the last one. The parameter following is the
// base offset of the next segment.
func (l *logCheck) endSegment(following wire.Offset) {
	if l.damage != nil {
		l.endDamage(following)
	}
	// kraftgo compacts only below the recovery point. So if there is a gap past that point, records
	// are missing. This is checked only after a kill. After a clean stop, the recovery point is the
	// end of the log, so no gap is past it.
	if l.next < following && l.stop == stopKilled && l.recorded.isKraftgo() && following > l.recorded.point {
		l.settleGap()
		l.reportFinding(Finding{Kind: MissingRecords, File: segment.Path(l.dir, following) + logSuffix, First: l.next, End: following, Detail: fmt.Sprintf("the segment before this one ends at offset %d", l.next)})
		l.next = following
	}
	if l.next > following && !l.rejectLast(following) {
		l.settleGap()
		l.reportFinding(Finding{Kind: DamagedBatch, File: l.last.file, From: l.last.position, To: l.last.end, Detail: fmt.Sprintf("%v: the segment ends at offset %d, and the next one begins at %d", errOrder, l.next, following)})
		l.next = following
	}
}
