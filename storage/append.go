package storage

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Append is the argument of [Log.AppendAsLeader].
type Append struct {
	// Batches are one or more whole, validated batches of format 2. AppendAsLeader writes the base
	// offset and the leader epoch into them.
	Batches     []byte
	LeaderEpoch wire.LeaderEpoch
	Origin      Origin
	// Guard is what [Log.StartVerification] returned for the transaction. 0: the transaction was
	// not verified.
	Guard VerificationGuard
	// Held delays the write of the batches to the write-ahead log, so that the batches of several
	// appends are written together. The caller must call [Log.WriteAhead] after its last append, on
	// this log or on another one of the same log directory. Until that call, the write-ahead log
	// need not begin to write the batches. Held has nothing to do with locks.
	Held bool
	// TransactionVersion is the version of the transaction that a marker ends; it has no meaning
	// for other batches. From version 2 on, the marker's epoch must be above that of the
	// transaction's records.
	TransactionVersion int16
	// AwaitsEarlierBatches refuses a batch once, with NOT_ENOUGH_REPLICAS, if the log does not know its
	// producer and its sequence is not 0. It may have overtaken the producer's first batch, which could
	// never be appended after it. A client sends it again only after its earlier batches.
	AwaitsEarlierBatches bool
	// Round changes when the caller may have refused such an earlier batch itself. The later one is then
	// refused once more.
	Round int
	// Gate is asked about the batch of a client whose producer the log does not know. It may be nil.
	Gate ProducerGate
	// MayExceedSegment accepts batches that are larger than a segment. They get one of their own.
	MayExceedSegment bool
}

// Appended is the result of an append.
type Appended struct {
	// First and Last are the offsets of the first and the last record.
	First, Last wire.Offset
	// Duplicate means that nothing was appended, because an earlier append had the same batch.
	// First and Last are then the offsets that the batch got in that append.
	Duplicate bool
	// Timestamp is equal to MaxTimestamp if Duplicate is set. Otherwise it is wire.NoTimestamp.
	Timestamp wire.Timestamp
	// MaxTimestamp is the largest timestamp of the batches. If Duplicate is set, it is that of the
	// earlier batch.
	MaxTimestamp wire.Timestamp
	LogStart     wire.Offset
	Bytes        int // number of appended bytes
}

// AppendAsLeader gives the batches the next offsets and writes all of them, or none, with one
// system call. Readers can read them when AppendAsLeader returns. They are durable when
// [Log.Durable] is above Last. If the log refuses the batches, it changes nothing, and
// AppendAsLeader returns an error code. AppendAsLeader returns an error if the log is closed or
// damaged, or if writing failed.
func (l *Log) AppendAsLeader(a Append) (Appended, wire.ErrorCode, error) {
	l.mu.Lock()
	r, code, err := l.appendLeaderLocked(&a)
	mustSync := l.syncer.mustSyncLocked()
	l.mu.Unlock()
	if code == wire.ErrNone && err == nil && !r.Duplicate && mustSync {
		l.RequestSync()
	}
	return r, code, err
}

func (l *Log) appendLeaderLocked(a *Append) (r Appended, code wire.ErrorCode, err error) {
	if err := l.checkWritableLocked(); err != nil {
		return r, wire.ErrNone, err
	}
	if len(a.Batches) > int(l.mu.options.SegmentBytes) && !a.MayExceedSegment {
		return r, wire.ErrRecordListTooLarge, nil
	}
	next := l.End()
	r = Appended{First: next, Timestamp: wire.NoTimestamp, MaxTimestamp: wire.NoTimestamp, LogStart: l.Start()}
	if !l.epochs.mayFollow(a.LeaderEpoch, next) {
		return r, wire.ErrFencedLeaderEpoch, nil
	}
	l.mu.staging.reset()
	count := 0
	for rest := a.Batches; len(rest) > 0; count++ {
		var h batch.Header
		if h, rest, err = batch.Next(rest); err != nil || h.LastOffsetDelta() < 0 {
			return r, wire.ErrCorruptMessage, nil
		}
		if h.ProducerID() != wire.NoProducerID {
			earlier, duplicate, code := l.mu.producers.stageBatch(&l.mu.staging, h, next, a, l.mu.options.VerifyTransactions)
			if code == wire.ErrOutOfOrderSequenceNumber && a.Origin == FromClient {
				if earlier, duplicate = l.findDuplicateLocked(h); duplicate {
					code = wire.ErrNone
				}
			}
			if code != wire.ErrNone {
				return r, code, nil
			}
			if duplicate {
				r.Duplicate, r.First, r.Last = true, earlier.LastOffset-wire.Offset(earlier.Delta), earlier.LastOffset
				r.Timestamp, r.MaxTimestamp = earlier.Timestamp, earlier.Timestamp
				return r, wire.ErrNone, nil
			}
		}
		h.SetBaseOffset(next)
		h.SetLeaderEpoch(a.LeaderEpoch)
		r.MaxTimestamp = max(r.MaxTimestamp, h.MaxTimestamp())
		next = h.NextOffset()
	}
	if count == 0 {
		return r, wire.ErrInvalidRecord, nil
	}
	r.Last, r.Bytes = next-1, len(a.Batches)
	return r, wire.ErrNone, l.writeLocked(a.Batches, next, a.Held, nil)
}

// AppendAsFollower appends batches that were copied from the leader, with their offsets and leader
// epochs. The first one must not start below End, and each later one must not start below the end
// of the one before. Gaps between the batches are allowed, since compaction on the leader leaves
// some. A batch whose leader epoch is below that of an earlier record is refused with
// FENCED_LEADER_EPOCH. The caller has verified the checksums.
//
// A leader epoch whose first batch follows a gap is assumed to start with the gap. [Receiver] takes
// the start from the other log instead.
func (l *Log) AppendAsFollower(batches []byte) (Appended, wire.ErrorCode, error) {
	return l.appendCopied(batches, nil, nil)
}

// appendCopied is AppendAsFollower. epochs has the starts of the source's leader epochs, and live
// its producers. Each may be nil.
func (l *Log) appendCopied(batches []byte, epochs []wire.EpochStart, live *logcopy.LiveProducers) (Appended, wire.ErrorCode, error) {
	return l.appendInSpans(batches, func(part []byte) (Appended, wire.ErrorCode, error) {
		return l.appendCopiedSpan(part, epochs, live)
	})
}

func (l *Log) appendCopiedSpan(batches []byte, epochs []wire.EpochStart, live *logcopy.LiveProducers) (Appended, wire.ErrorCode, error) {
	if hidesEpochStart(batches, l.End(), epochs) {
		l.syncing.Lock()
		l.mu.Lock()
		err := l.storeEpochsAheadLocked(epochs)
		l.syncing.Unlock()
		if err != nil {
			l.mu.Unlock()
			return Appended{}, wire.ErrNone, err
		}
	} else {
		l.mu.Lock()
	}
	r, code, err := l.appendFollowerLocked(batches, epochs, live)
	mustSync := l.syncer.mustSyncLocked()
	l.mu.Unlock()
	// r.Bytes is above 0 even after an error, if some of the batches were written before the error.
	if r.Bytes > 0 && mustSync {
		l.RequestSync()
	}
	return r, code, err
}

func (l *Log) appendFollowerLocked(batches []byte, epochs []wire.EpochStart, live *logcopy.LiveProducers) (r Appended, code wire.ErrorCode, err error) {
	if err := l.checkWritableLocked(); err != nil {
		return r, wire.ErrNone, err
	}
	end, epoch := l.End(), wire.NoLeaderEpoch
	r = Appended{First: noOffset, Timestamp: wire.NoTimestamp, MaxTimestamp: wire.NoTimestamp, LogStart: l.Start()}
	for rest := batches; len(rest) > 0; {
		var h batch.Header
		if h, rest, err = batch.Next(rest); err != nil || h.LastOffsetDelta() < 0 {
			return r, wire.ErrCorruptMessage, nil
		}
		if h.BaseOffset() < end {
			return r, wire.ErrOffsetOutOfRange, nil
		}
		if r.First == noOffset {
			r.First = h.BaseOffset()
		}
		if h.LeaderEpoch() < epoch || !l.epochs.mayFollow(h.LeaderEpoch(), l.End()) {
			return r, wire.ErrFencedLeaderEpoch, nil
		}
		epoch = h.LeaderEpoch()
		end = h.NextOffset()
		r.MaxTimestamp = max(r.MaxTimestamp, h.MaxTimestamp())
	}
	if r.First == noOffset {
		return r, wire.ErrNone, nil
	}
	// The leader may have these batches in several segments, and they may not fit into one segment
	// here. So each pass of this loop writes as many batches as fit into one segment.
	for len(batches) > 0 {
		n, chunkEnd := l.chunkLocked(batches)
		l.mu.staging.reset()
		l.stageFollowerLocked(batches[:n], live)
		if err := l.writeLocked(batches[:n], chunkEnd, false, epochs); err != nil {
			return r, wire.ErrNone, err
		}
		l.inheritProducersLocked(live)
		r.Bytes += n
		r.Last = chunkEnd - 1
		batches = batches[n:]
	}
	return r, wire.ErrNone, nil
}

// chunkLocked finds the first batches that fit into one segment together. It returns their size in
// bytes, and the offset past them. There is at least one batch, even if that is too large.
func (l *Log) chunkLocked(batches []byte) (int, wire.Offset) {
	h, rest, _ := batch.Next(batches)
	n, end := len(h), h.NextOffset()
	for len(rest) > 0 {
		h, rest, _ = batch.Next(rest)
		if n+len(h) > int(l.mu.options.SegmentBytes) {
			break
		}
		n, end = n+len(h), h.NextOffset()
	}
	return n, end
}

// stageFollowerLocked stages the changes that the leader's batches make to the producers' state.
func (l *Log) stageFollowerLocked(batches []byte, live *logcopy.LiveProducers) {
	replicated := Append{Origin: fromLeader}
	l.mu.producers.cleanedTo = l.CommittedBelow()
	l.mu.producers.live = live
	l.mu.producers.dropsMirrored = true
	for rest := batches; len(rest) > 0; {
		var h batch.Header
		h, rest, _ = batch.Next(rest)
		if h.ProducerID() != wire.NoProducerID {
			l.mu.producers.stageBatch(&l.mu.staging, h, h.BaseOffset(), &replicated, false)
		}
	}
}

// checkWritableLocked returns an error if the log refuses all appends.
func (l *Log) checkWritableLocked() error {
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	if l.mu.appendsStopped {
		return ErrClosed
	}
	if l.suspect.damagedAt != noOffset {
		return fmt.Errorf("append to %s: %w at offset %d", l.config.Dir, ErrDamaged, l.suspect.damagedAt)
	}
	return nil
}

// writeLocked writes batches, whose offsets are already set, to the active segment. Then it applies
// the changes that were staged for them. The parameter end is the offset past the last batch,
// held is [Append.Held], and epochs is that of appendCopied.
func (l *Log) writeLocked(batches []byte, end wire.Offset, held bool, epochs []wire.EpochStart) error {
	head := batch.Header(batches)
	s, err := l.segmentForAppendLocked(head, len(batches), end)
	if err != nil {
		return err
	}
	position := s.Size()
	if err := l.mu.writer.Append(batches, int64(l.mu.options.IndexInterval)); err != nil {
		err = fmt.Errorf("append to %s at position %d: %w", s.LogName, position, err)
		if undoErr := l.mu.writer.Undo(); undoErr != nil {
			return l.fail(errors.Join(err, undoErr))
		}
		return l.failUnlessFull(err)
	}
	s.fresh.noteAppend(position)
	if position == 0 {
		s.firstBatchMaxTimestamp, s.begunAt = head.MaxTimestamp(), l.config.Now()
	}
	for rest, next := batches, l.End(); len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		h := batch.Header(rest)
		l.epochs.assignBatch(h.LeaderEpoch(), next, h.BaseOffset(), epochs)
		next = h.NextOffset()
	}
	agreed, isAgreed := l.config.agreedTime()
	s.appendedAtMs = agreed.UnixMilli()
	l.mu.producers.applyStaged(&l.mu.staging, producerStamp(agreed, isAgreed))
	for _, b := range l.mu.staging.begun {
		l.transactions.begin(b)
	}
	for _, c := range l.mu.staging.completed {
		stable := l.transactions.complete(c)
		if c.aborted {
			if err := s.AddAborted(format.AbortedEntry{ProducerID: c.id, First: c.first, Last: c.last, LastStable: stable}); err != nil {
				return l.fail(err)
			}
		}
	}
	// Publish stores the end of the segment, and then the size of the segment. The end of the log
	// is stored last. Readers load these three values in the opposite order. So a reader that has
	// loaded the new end of the log also gets the new size of the segment, and with it the new end
	// of the segment.
	l.mu.writer.Publish()
	l.bytes.Add(int64(len(batches)))
	start := l.End()
	l.end.Store(int64(end)) // before Durable can rise to it
	l.wal.addToWALLocked(s, position, batches, start, end, held)
	l.syncer.markDirtyLocked()
	if l.config.OnAppended != nil {
		l.config.OnAppended(len(batches))
	}
	return nil
}

// IsFull reports whether err means that the disk has no room. If there is no room for the batches
// of an append, or for the file of a new segment, no record is added, and the log stays open. If a
// write fails for another reason, the log closes for good: then [Log.Err] is not nil.
func IsFull(err error) bool { return wal.IsFull(err) }

// failUnlessFull closes the log for good, unless err means that the disk is full. It returns an
// error that wraps err.
func (l *Log) failUnlessFull(err error) error {
	if IsFull(err) {
		return err
	}
	return l.fail(err)
}

// segmentForAppendLocked returns the active segment with its file open. If the batches need a new
// segment, it creates the new one, and seals the present one. The parameter head is the first
// batch, size is the size of all batches, and end is the offset past the last one.
func (l *Log) segmentForAppendLocked(head batch.Header, size int, end wire.Offset) (*logSegment, error) {
	active := l.activeLocked()
	if active != nil {
		if err := l.prepareActiveLocked(active); err != nil {
			return nil, err
		}
		if !l.mustRollLocked(active, head, int64(size), end) {
			return active, l.openActiveLocked(active)
		}
	}
	base := l.End()
	if end-base > maxSegmentSpan {
		base = head.BaseOffset() // the gap before the first batch is wider than a segment can be
	}
	return l.beginSegmentLocked(active, base)
}

// beginSegmentLocked creates a segment, and seals the active one, which may be nil.
func (l *Log) beginSegmentLocked(active *logSegment, base wire.Offset) (*logSegment, error) {
	s := l.newSegment(base)
	if jitter := min(l.mu.options.SegmentJitter, l.mu.options.SegmentAge); jitter > 0 {
		s.jitter = rand.N(jitter)
	}
	w, err := l.createLogFileLocked(s)
	if err != nil {
		return nil, err
	}
	// The active segment is sealed only when the new file exists. If the disk has no room for that
	// file, a later and smaller append may still go to the active segment.
	if active != nil {
		l.sealLocked(active)
		if base > l.End() { // see followsWideGap
			l.snapshots.addLocked(snapshot{base, l.mu.producers.encodeSnapshot()})
		}
	}
	l.mu.writer, s.firstBatchMaxTimestamp = w, wire.NoTimestamp
	l.syncer.noteNewSegmentLocked()
	l.wal.noteNewSegmentLocked()
	l.setSegments(append(slices.Clone(l.currentSegments()), s))
	return s, nil
}

// createLogFileLocked creates the .log file of a new segment, and the log's directory if there is
// none. If the disk has no room for them, it changes nothing, and the log stays open.
func (l *Log) createLogFileLocked(s *logSegment) (segment.Writer, error) {
	makeDir := !l.mu.dirMade
	if makeDir {
		if err := l.config.FS.Mkdir(l.config.Dir); err != nil {
			return segment.Writer{}, l.failUnlessFull(fmt.Errorf("create the directory of a log: %w", err))
		}
		l.mu.dirMade = true
	}
	w, err := s.Create()
	if err == nil {
		l.syncer.noteNewFileLocked()
		return w, nil
	}
	// The new directory is removed. Otherwise the next sync would write partition.metadata into it,
	// and there is no room for that file either.
	if makeDir {
		if removeErr := l.config.FS.Remove(l.config.Dir); removeErr != nil {
			return w, l.fail(errors.Join(err, removeErr))
		}
		l.mu.dirMade = false
	}
	return w, l.failUnlessFull(fmt.Errorf("create a segment: %w", err))
}

// prepareActiveLocked loads the indexes and the first timestamp of a segment that existed when the
// log was opened, or that was truncated. Appends need them.
func (l *Log) prepareActiveLocked(s *logSegment) error {
	if s.firstBatchMaxTimestamp != unread && s.IsPrepared() {
		return nil
	}
	if err := s.PrepareAppend(); err != nil {
		return fmt.Errorf("prepare %s for appends: %w", s.Path, err)
	}
	first, err := s.FirstTimestamp()
	if err != nil {
		return fmt.Errorf("prepare %s for appends: %w", s.Path, err)
	}
	s.firstBatchMaxTimestamp = first
	if s.begunAt.IsZero() {
		s.begunAt = l.config.Now()
	}
	return nil
}

// mustRollLocked reports whether the batches of an append need a new segment. Its parameters are
// those of segmentForAppendLocked.
func (l *Log) mustRollLocked(s *logSegment, head batch.Header, size int64, end wire.Offset) bool {
	o := &l.mu.options
	currentSize := s.Size()
	if end-1-s.Base > math.MaxInt32 {
		return true
	}
	if currentSize == 0 {
		// The limits do not matter for an empty segment. A new segment would begin at the same
		// offset, so its file would have the same name.
		return false
	}
	if currentSize > int64(o.SegmentBytes)-size {
		return true
	}
	switch {
	case s.firstBatchMaxTimestamp < 0:
		if l.config.Now().Sub(s.begunAt) > o.SegmentAge-s.jitter {
			return true
		}
	case int64(head.MaxTimestamp()-s.firstBatchMaxTimestamp) > (o.SegmentAge - s.jitter).Milliseconds():
		return true
	}
	return s.IsIndexFull(int(o.IndexBytes))
}

// sealLocked seals the active segment. The next sync writes the segment's indexes, and a snapshot
// of the producers as they are now.
func (l *Log) sealLocked(s *logSegment) {
	s.CompleteIndex()
	l.syncer.noteSealedLocked(s)
	if end := l.End(); end > l.snapshots.last {
		l.snapshots.addLocked(snapshot{end, l.mu.producers.encodeSnapshot()})
	}
	l.mu.writer.Close()
	if l.mu.options.Replicated {
		defer l.RequestSync()
	}
}

// openActiveLocked opens l.mu.writer for the active segment, unless it is open.
func (l *Log) openActiveLocked(s *logSegment) error {
	if l.mu.writer.IsOpen() {
		return nil
	}
	w, err := s.OpenWriter()
	if err != nil {
		return l.fail(err)
	}
	l.mu.writer = w
	return nil
}
