package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Bridge has new segments for a log that has lost files: those right after its tier, or those of
// [Log.Refill]. A log has no gaps, so it can regain a tier only with these segments. One
// goroutine may use it.
type Bridge struct {
	log          *Log
	from, to     wire.Offset
	next         wire.Offset            // the end of what was written
	out          *segment.Replacement   // is being written
	finished     []*segment.Replacement // the segments before out
	segmentBytes int64
	before       *logSegment // the segment that the new ones follow; nil: they become the first ones

	epochs       []wire.EpochStart
	producers    producerTable
	transactions transactionTable
	staged       staging
	aborted      []format.AbortedEntry // in out
}

// NewBridge begins a segment from an offset up to the log's first file. The caller calls [Bridge.Close].
func (v Tiers) NewBridge(from wire.Offset) *Bridge { return newBridge(v.log, from, v.log.LocalStart()) }

func newBridge(l *Log, from, to wire.Offset) *Bridge {
	b := &Bridge{log: l, from: from, next: from, to: to, segmentBytes: int64(l.Options().SegmentBytes)}
	b.producers.states = map[wire.ProducerID]*producerState{}
	b.transactions.restore(&b.producers)
	return b
}

// follow makes the new segments follow one of the log, and finds the transactions that are open there.
func (b *Bridge) follow(s *logSegment) error {
	b.before = s
	earlier := b.log.loadProducersBefore(&b.producers, s.Segment, b.log.CleanedTo())
	b.transactions.restore(&b.producers)
	for _, t := range append(earlier, s.Segment) {
		if _, err := t.VisitBatches(t.Base, b.from, func(h batch.Header, _ int64) error {
			replayBatch(&b.producers, &b.transactions, &b.staged, h, 0)
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// Add takes checked batches in their order. Those before the segment show which transactions are open
// at its start, and those after it are ignored.
func (b *Bridge) Add(batches []byte) error {
	for len(batches) > 0 {
		h, rest, err := batch.Next(batches)
		if err != nil || h.NextOffset() > b.to {
			return err
		}
		batches = rest
		aborted := replayBatch(&b.producers, &b.transactions, &b.staged, h, 0)
		if h.NextOffset() <= b.from {
			continue
		}
		if err := b.makeRoomFor(h); err != nil {
			return err
		}
		if err := b.out.Add(h); err != nil {
			return err
		}
		if n := len(b.epochs); n == 0 || h.LeaderEpoch() > b.epochs[n-1].Epoch {
			b.epochs = append(b.epochs, wire.EpochStart{Epoch: h.LeaderEpoch(), Start: b.next})
		}
		b.aborted = append(b.aborted, aborted...)
		b.next = h.NextOffset()
	}
	return nil
}

// makeRoomFor begins a segment, unless a batch fits into the present one.
func (b *Bridge) makeRoomFor(h batch.Header) (err error) {
	if b.out != nil && b.out.Size()+int64(len(h)) <= b.segmentBytes && h.NextOffset()-b.out.Segment().Base <= maxSegmentSpan {
		return nil
	}
	base := min(b.next, h.BaseOffset()) // a log may start within a batch
	if h.NextOffset()-base > maxSegmentSpan {
		base = h.BaseOffset()
	}
	if b.out != nil {
		if err := b.finishSegment(base); err != nil {
			return err
		}
	}
	b.out, err = b.log.newReplacement(base)
	return err
}

func (b *Bridge) finishSegment(end wire.Offset) error {
	if err := b.out.Finish(end, b.aborted); err != nil {
		return err
	}
	b.finished = append(b.finished, b.out)
	b.out, b.aborted = nil, nil
	return nil
}

// hasUnknownTransaction reports whether a transaction is open after the added batches, and the log's own
// snapshot at that offset does not have it.
func (b *Bridge) hasUnknownTransaction() bool {
	later := b.readLaterProducers()
	for id, p := range b.producers.states {
		if p.transactionStart != noOffset && !p.continuesAs(later[id]) {
			return true
		}
	}
	return false
}

// continuesAs reports whether a later state of the producer, which may be nil, has its open transaction.
func (p *producerState) continuesAs(later *producerState) bool {
	return later != nil && later.transactionStart != noOffset && later.transactionStart <= p.transactionStart
}

// FillGap stands in for the lost records between the added ones and the log's first file, with
// batches of a leader epoch.
func (b *Bridge) FillGap(epoch wire.LeaderEpoch) error {
	if err := b.abortOpenTransactions(func(wire.Offset) wire.LeaderEpoch { return epoch }); err != nil || b.next == b.to {
		return err
	}
	h, err := batch.Empty(b.next, b.to, epoch)
	if err != nil {
		return err
	}
	return b.Add(h)
}

// abortOpenTransactions aborts the transactions that may have ended among the lost records after the added
// ones. Without a marker, consumers would take them for committed.
func (b *Bridge) abortOpenTransactions(epochAt func(wire.Offset) wire.LeaderEpoch) error {
	later := b.readLaterProducers()
	for _, id := range slices.Sorted(maps.Keys(b.producers.states)) {
		p := b.producers.states[id]
		if p.transactionStart == noOffset || p.continuesAs(later[id]) || b.next == b.to {
			continue
		}
		marker := batch.Marker{ProducerID: id, ProducerEpoch: p.epoch, CoordinatorEpoch: max(p.coordinatorEpoch, 0)}
		h, err := batch.BuildMarker(new(batch.Builder), marker, p.lastTimestamp, epochAt(b.next))
		if err != nil {
			return err
		}
		h.SetBaseOffset(b.next)
		if err := b.Add(h); err != nil {
			return err
		}
	}
	return nil
}

// readLaterProducers returns the producers at the log's first file, or none if that snapshot is lost.
func (b *Bridge) readLaterProducers() map[wire.ProducerID]*producerState {
	later := producerTable{states: map[wire.ProducerID]*producerState{}}
	snapshot, err := vfs.ReadFile(b.log.config.FS, b.log.snapshots.path(b.to), maxSnapshotFileBytes)
	if err != nil || later.loadSnapshot(snapshot, 0, math.MaxInt64) != nil {
		return nil
	}
	return later.states
}

// Attach makes the complete segments the first ones of a log that has lost its tier, durably.
func (b *Bridge) Attach() error {
	return b.attach(func() (wire.Offset, bool) { return b.from, b.log.Tiers().isLostLocked() })
}

// attach is Attach. startLocked returns the start that the log gets, or false if the log has changed.
func (b *Bridge) attach(startLocked func() (wire.Offset, bool)) error {
	l := b.log
	if b.out == nil || b.next != b.to {
		return fmt.Errorf("the new first segment of %s ends at offset %d, and must at %d", l.config.Dir, b.next, b.to)
	}
	if err := b.finishSegment(b.to); err != nil {
		return err
	}
	// The write-ahead log must not write bytes of the lost segment into this one after a crash.
	if l.wal.client != nil {
		if err := l.wal.client.VoidBelow(b.to); err != nil {
			return err
		}
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	segments := l.currentSegments()
	start, ok := startLocked()
	at := slices.Index(segments, b.before) + 1 // 0 for the first segments
	if !ok || at == len(segments) || segments[at].Base != b.to || b.before != nil && at == 0 {
		return ErrLogChanged
	}
	if err := b.storeLocked(start); err != nil {
		return l.fail(fmt.Errorf("add segments to %s: %w", l.config.Dir, err))
	}
	var added []*logSegment
	for _, r := range b.finished {
		added = append(added, &logSegment{Segment: r.Segment(), firstBatchMaxTimestamp: unread})
		l.bytes.Add(r.Size())
	}
	b.finished = nil
	if b.before != nil {
		l.insertSegmentsLocked(at, added)
		return nil
	}
	l.setSegments(slices.Concat(added, segments))
	l.start.Store(int64(start))
	l.missingFrom.Store(int64(noOffset))
	return nil
}

// insertSegmentsLocked puts segments into the hole before the one with an index.
func (l *Log) insertSegmentsLocked(at int, added []*logSegment) {
	segments := l.currentSegments()
	before := segments[at-1]
	if before.Base == added[0].Base { // it was cut to nothing, and its files are replaced
		l.setSegments(slices.Concat(segments[:at-1], added, segments[at:]))
		before.replaced.Store(true)
		before.RetireFiles()
		return
	}
	l.setSegments(slices.Concat(segments[:at], added, segments[at:]))
	before.SetEnd(added[0].Base)
}

// storeLocked renames the .log files last, since the next start ignores the other files without them. It
// begins with the newest one, so that a crash leaves no gap.
func (b *Bridge) storeLocked(start wire.Offset) error {
	l := b.log
	if b.before == nil {
		l.epochs.prepend(b.epochs, b.to)
		if err := l.writeEpochs(l.epochs.encode()); err != nil {
			return err
		}
		if err := l.saveStartLocked(start); err != nil {
			return err
		}
	}
	for _, r := range b.finished {
		for _, suffix := range segment.IndexSuffixes {
			name := r.Segment().Path + suffix
			err := l.config.FS.Rename(name+segment.CleanedSuffix, name)
			// Without aborted transactions, a segment has no such files.
			isOptional := suffix == segment.TxnIndexSuffix || suffix == segment.TxnSumSuffix
			if err != nil && !(isOptional && errors.Is(err, fs.ErrNotExist)) {
				return err
			}
		}
	}
	for _, r := range slices.Backward(b.finished) {
		name := r.Segment().LogName
		if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
			return err
		}
		if err := l.config.FS.Rename(name+segment.CleanedSuffix, name); err != nil {
			return err
		}
	}
	return l.config.FS.SyncDir(l.config.Dir)
}

// Close removes the files of segments that were not attached.
func (b *Bridge) Close() {
	for _, r := range append(b.finished, b.out) {
		if r != nil {
			r.Discard()
		}
	}
}
