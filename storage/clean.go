package storage

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Cleaning says how [Log.Clean] may work.
type Cleaning struct {
	// Limit is an offset at or above which nothing may change. It must not be above the high
	// watermark, nor above the stored recovery point.
	Limit wire.Offset
	// Keys is the memory for keys. If it is too small for all of them, more calls of Clean are
	// needed.
	Keys *clean.OffsetMap
	// Pace may wait, to slow down the cleaning. After a portion was read, Pace is called with its
	// size in bytes as the first argument, and 0 as the second one. After a portion was written to
	// the disk, Pace is called with 0 and the size of that portion. If Pace returns an error, the
	// cleaning ends, and Clean returns that error. nil: there are no pauses.
	Pace func(read, written int) error
}

// Cleaned is what a call of [Log.Clean] has done.
type Cleaned struct {
	// BytesRead and RecordsRead are what the cleaned segments had before.
	BytesRead, BytesKept     int64
	RecordsRead, RecordsKept int64
	KeylessRecords           int64 // removed, because they had no key
}

// Add adds what another call has done.
func (c *Cleaned) Add(d Cleaned) {
	c.BytesRead += d.BytesRead
	c.BytesKept += d.BytesKept
	c.RecordsRead += d.RecordsRead
	c.RecordsKept += d.RecordsKept
	c.KeylessRecords += d.KeylessRecords
}

// maxPlainBatchBytes is how many uncompressed bytes a batch of a compacted log may have. Brokers
// accept no larger ones.
const maxPlainBatchBytes = 64 << 20

// readPortionBytes is how many bytes a cleaning reads at once. A producer's write may have to wait
// until the disk has finished such a read. The kernel's read-ahead stays on: without it, a log that
// is not in the page cache took twice as long, and producers gained nothing.
const readPortionBytes = 256 << 10

// Clean removes the records of a compacted log that have a newer one with the same key, by the
// rules of package clean. It does nothing if there are no dirty segments below the limit. Offsets
// do not change. Appends, reads and syncs go on meanwhile.
//
// A cleaning that fails or is interrupted leaves a log in which some segments are cleaned. If the
// log is truncated meanwhile, its oldest segments are deleted, or its compaction is switched off,
// Clean gives up, and returns no error.
func (l *Log) Clean(c Cleaning) (r Cleaned, err error) { return compactor{l}.clean(c) }

func (c compactor) clean(how Cleaning) (Cleaned, error) {
	c.log.cleaning.Lock()
	defer c.log.cleaning.Unlock()
	p, err := c.plan(how.Limit, false)
	if err != nil || p.dirt.DirtyBytes == 0 {
		return Cleaned{}, err
	}
	w := cleaningWork{compactor: c, plan: &p, callersPace: how.Pace}
	if err = w.run(how.Keys); errors.Is(err, errSegmentsChanged) || errors.Is(err, errCompactionOff) {
		return w.done, nil
	}
	return w.done, c.reportedError(p.segments, p.truncations, err)
}

// reportedError returns the error that a cleaning of the given segments reports after err. It is
// ErrClosed if the log was closed meanwhile. It is nil if retention has deleted one of the segments,
// or if the log was cut since l.mu.truncations had the value `cuts`.
func (c compactor) reportedError(segments []*logSegment, cuts uint64, err error) error {
	if err == nil {
		return nil
	}
	l := c.log
	l.mu.Lock()
	closedErr, wasCut := l.checkOpenLocked(), l.mu.truncations != cuts
	l.mu.Unlock()
	switch {
	case closedErr != nil:
		return closedErr
	case wasCut || slices.ContainsFunc(segments, func(s *logSegment) bool { return s.deleted.Load() }):
		return nil
	}
	return fmt.Errorf("compact %s: %w", l.config.Dir, err)
}

// cleaningWork is one call of Clean.
type cleaningWork struct {
	compactor
	plan        *cleaningPlan
	callersPace func(read, written int) error // Cleaning.Pace
	// outdated has the batches that the second pass removes without reading them. It is empty
	// during the first pass.
	outdated batchRuns
	done     Cleaned
}

// errCompactionOff ends a cleaning of a log that is not compacted any more. Its old records are
// wanted now.
var errCompactionOff = errors.New("compaction was switched off")

// pace is called after each portion. It returns an error if the cleaning must end.
func (w *cleaningWork) pace(read, written int) error {
	if w.callersPace != nil {
		if err := w.callersPace(read, written); err != nil {
			return err
		}
	}
	if w.log.Options().Compaction == nil {
		return errCompactionOff
	}
	if w.log.waitingRepairs.Load() > 0 {
		return errSegmentsChanged // they are about to, and a cleaning with a low rate may take hours
	}
	return nil
}

func (w *cleaningWork) run(keys *clean.OffsetMap) error {
	l, p := w.log, w.plan
	aborted, err := w.allAborted()
	if err != nil {
		return err
	}
	scanner := clean.NewScanner(keys, p.firstDirty, maxPlainBatchBytes)
	scanner.AddAborted(aborted)
	runs, err := w.scan(scanner)
	if err != nil {
		return err
	}
	lastBatches := w.lastBatches()
	for o := range keys.Offsets() {
		runs.keep(o)
	}
	for _, b := range lastBatches {
		runs.keep(b.LastOffset)
	}
	w.outdated = runs.outdated()
	// The write-ahead log must not write old bytes into the new segments after a crash.
	if l.wal.client != nil {
		if err := l.wal.client.VoidBelow(p.end()); err != nil {
			return err
		}
	}
	removeBelow, err := w.storeRemovalOffset()
	if err != nil {
		return err
	}
	now, isAgreed := l.config.agreedTime()
	filter := clean.NewFilter(keys, clean.Options{
		End: scanner.End(), Now: wire.Timestamp(now.UnixMilli()), IsTimeInDoubt: !isAgreed, DeleteRetentionMs: p.settings.DeleteRetention.Milliseconds(),
		KeepExpired: true, RemoveBelow: removeBelow, HighWatermark: noOffset, MaxPlainBytes: maxPlainBatchBytes,
		LastBatch: func(id wire.ProducerID) (clean.ProducerBatch, bool) {
			b, isActive := lastBatches[id]
			return b, isActive
		},
	})
	filter.AddAborted(aborted)
	err = w.filterSegments(scanner.End(), filter)
	if w.done.RecordsKept < w.done.RecordsRead { // also if only the first segments were replaced
		Deleter{l, DeletedByCompaction}.report(p.segments[0].Base, scanner.End())
	}
	if err != nil {
		return err
	}
	l.compacted.keptExpired.Store(int64(filter.KeptExpired()))
	return w.whileUncut(func() error { return l.compacted.storeCleaned(scanner.End()) })
}

// storeRemovalOffset returns the offset below which this cleaning removes expired tombstones and
// markers. It first makes sure that the log's description says so, also after a crash.
//
// Nothing is removed from the dirty part, even if its delete horizon has passed on the replica from
// which it was copied. The records that it deletes here are removed by this cleaning.
func (w *cleaningWork) storeRemovalOffset() (below wire.Offset, err error) {
	l := w.log
	err = w.whileUncut(func() error {
		s := l.Compacted()
		below = min(s.RemovedBelow, s.CleanedTo)
		return l.compacted.storeRemoved(s.RemovedBelow, wire.NoLeaderEpoch)
	})
	return below, err
}

// whileUncut calls f while no truncation runs, unless the log was truncated since the plan was made.
func (w *cleaningWork) whileUncut(f func() error) error {
	return w.log.whileUncut(w.plan.truncations, f)
}

// scan makes the first pass: it adds the keys of the dirty segments to the offset map, until the
// map is full. It returns the batches of which the map has all keys.
func (w *cleaningWork) scan(scanner *clean.Scanner) (*batchRuns, error) {
	runs := newBatchRuns(w.plan.dirt.DirtyBytes)
	for _, s := range w.plan.segments {
		if s.End() <= w.plan.firstDirty {
			continue
		}
		isFull := false
		if err := w.eachBatch(s, w.plan.firstDirty, func(h batch.Header, position int64, isLast bool) (err error) {
			keylessBefore := scanner.KeylessRecords()
			if isFull, err = scanner.ScanBatch(h); err != nil {
				return err
			} else if isFull {
				return errStop
			}
			// The second pass always reads the last batch of a segment, which may have to stay.
			if h.BaseOffset() >= w.plan.firstDirty && !isLast {
				runs.add(s, position, h, scanner.KeylessRecords()-keylessBefore)
			}
			return nil
		}); err != nil || isFull {
			return runs, err
		}
		scanner.SkipTo(s.End())
	}
	return runs, nil
}

// filterSegments makes the second pass over the segments that begin below the offset `end`. It
// joins successive segments as long as the new one cannot become too large.
func (w *cleaningWork) filterSegments(end wire.Offset, filter *clean.Filter) error {
	rest := w.plan.segments
	for len(rest) > 0 && rest[0].Base < end {
		// The files of a whole group are open while it is replaced. A later cleaning merges further.
		n, err := w.filterGroup(rest[:min(len(rest), w.log.config.Files.MaxHeldSegments())], end, filter)
		if err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// filterGroup filters as many of the first segments as fit into one new segment, and replaces them
// by the new one. A single segment in which nothing changes is not replaced. The result n is the
// number of segments that were filtered.
func (w *cleaningWork) filterGroup(segments []*logSegment, end wire.Offset, filter *clean.Filter) (n int, err error) {
	l := w.log
	out, err := l.newReplacement(segments[0].Base)
	if err != nil {
		return 0, err
	}
	out.OnWrite = func(bytes int) error { return w.pace(0, bytes) }
	defer func() {
		if err != nil {
			out.Discard()
		}
	}()
	// Before the last batch of a segment is filtered, the loop must decide whether the next segment
	// is joined to the new one. It is not known then how much will stay of that batch and of the
	// next segment, so both count with their present sizes. Since less may stay, the sum may be an
	// eighth above the maximum size of other segments.
	limit := min(int64(l.Options().SegmentBytes)/8*9, math.MaxInt32)
	hasChanged, outdatedBefore := false, len(w.outdated.runs)
	for joinsNext := true; joinsNext; n++ {
		s := segments[n]
		joinsNext = false
		if err := w.eachBatch(s, s.Base, func(h batch.Header, _ int64, isLast bool) error {
			if isLast {
				joinsNext = n+1 < len(segments) && segments[n+1].Base < end && segments[n+1].End()-segments[0].Base < math.MaxInt32 &&
					out.Size()+int64(len(h))+segments[n+1].Size() <= limit
			}
			if isLast && !joinsNext {
				// This batch is the last one of the new segment. It must stay, if need be without
				// records: the new segment must not be empty, and its last batch shows at which
				// offset it ends.
				filter.KeepNext()
			}
			kept, err := filter.FilterBatch(h)
			if err != nil {
				return err
			}
			if hasChanged = hasChanged || len(kept) == 0 || &kept[0] != &h[0]; len(kept) == 0 {
				return nil
			}
			return out.Add(kept)
		}); err != nil {
			return n, err
		}
	}
	report := filter.EndSegment()
	w.done.Add(Cleaned{report.BytesRead, report.BytesKept, report.RecordsRead, report.RecordsKept, report.KeylessRecords})
	if n == 1 && !hasChanged && len(w.outdated.runs) == outdatedBefore {
		out.Discard()
		return n, nil
	}
	if err := out.Finish(segments[n-1].End(), toEntries(report.Aborted)); err != nil {
		return n, err
	}
	return n, l.replaceSegments(segments[:n:n], out, w.plan.truncations)
}

// errStop is returned by a visit function of eachBatch to skip the other batches. eachBatch then
// returns nil.
var errStop = errors.New("stop")

// eachBatch calls visit with the batches of a segment that end past the offset `from`, and with
// their positions. The parameter isLast is true for the last one of the segment. eachBatch skips the
// batches in w.outdated, and counts them as removed. A batch that is out of place is an error.
func (w *cleaningWork) eachBatch(s *logSegment, from wire.Offset, visit func(h batch.Header, position int64, isLast bool) error) error {
	f, err := s.OpenLog()
	if err != nil {
		return err
	}
	defer f.Release()
	position, size := int64(0), s.Size()
	if from > s.Base {
		if position, err = s.CheckedStartBeforeOffset(f, from); err != nil {
			return err
		}
	}
	r := segment.NewScanner(pacedReader{f, w.pace}, size)
	for next := s.Base; position < size; {
		if run, ok := w.outdated.takeAt(s, position); ok {
			w.done.Add(Cleaned{BytesRead: run.size, RecordsRead: run.records, KeylessRecords: run.keylessRecords})
			position, next = position+run.size, run.next
			continue
		}
		h, err := r.WholeBatch(position)
		if err == nil && (!mutant.SkipMisplacedBatch.On() || h.NextOffset() > from) {
			err = w.log.checkPlace(h, next, s.End())
			next = h.NextOffset()
		}
		if err == nil && h.NextOffset() <= from && !mutant.SkipMisplacedBatch.On() {
			err = h.CheckCRC() // of the other batches, visit verifies it
		}
		if err != nil {
			return fmt.Errorf("%s at position %d: %w", s.LogName, position, err)
		}
		position += int64(len(h))
		if h.NextOffset() <= from {
			continue
		}
		if err := visit(h, position-int64(len(h)), position == size); err == errStop {
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// pacedReader reads a file in portions, and calls pace after each.
type pacedReader struct {
	file io.ReaderAt
	pace func(read, written int) error
}

// ReadAt implements [io.ReaderAt].
func (r pacedReader) ReadAt(b []byte, position int64) (n int, err error) {
	for portion := range slices.Chunk(b, readPortionBytes) {
		got, err := r.file.ReadAt(portion, position+int64(n))
		if got == len(portion) {
			err = r.pace(got, 0)
		}
		if err != nil {
			return n, err
		}
		n += got
	}
	return n, nil
}

// lastBatches returns the last batch of each active producer.
func (c compactor) lastBatches() map[wire.ProducerID]clean.ProducerBatch {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	last := make(map[wire.ProducerID]clean.ProducerBatch, len(l.mu.producers.states))
	for id, p := range l.mu.producers.states {
		b := clean.ProducerBatch{LastOffset: noOffset, Epoch: p.epoch}
		if p.keptCount > 0 {
			b.LastOffset = p.batches[p.keptCount-1].LastOffset
		}
		last[id] = b
	}
	return last
}

// allAborted returns the aborted transactions of the whole log.
func (c compactor) allAborted() (all []clean.AbortedTransaction, err error) {
	for _, s := range c.log.currentSegments() {
		entries, err := s.AbortedEntries()
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			all = append(all, clean.AbortedTransaction(e))
		}
	}
	return all, nil
}

// toEntries returns the entries of a .txnindex file for aborted transactions.
func toEntries(list []clean.AbortedTransaction) (entries []format.AbortedEntry) {
	for _, a := range list {
		entries = append(entries, format.AbortedEntry(a))
	}
	return entries
}
