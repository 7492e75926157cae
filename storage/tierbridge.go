package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Bridge is a new first segment for a log that has lost the files right after its tier. A log has no
// gaps, so it can regain the tier only with such a segment. One goroutine may use it.
type Bridge struct {
	log      *Log
	from, to wire.Offset
	next     wire.Offset // the end of what was written
	out      *segment.Replacement

	epochs       []wire.EpochStart
	producers    producerTable
	transactions transactionTable
	staged       staging
	aborted      []segment.AbortedEntry
}

// NewBridge begins a segment from an offset up to the log's first file. The caller calls [Bridge.Close].
func (v Tiers) NewBridge(from wire.Offset) *Bridge {
	b := &Bridge{log: v.log, from: from, next: from, to: v.log.LocalStart()}
	b.producers.states = map[wire.ProducerID]*producerState{}
	b.transactions.restore(&b.producers)
	return b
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
		if b.out == nil {
			// A log may start within a batch.
			if b.out, err = b.log.newReplacement(min(b.from, h.BaseOffset())); err != nil {
				return err
			}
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

// FillGap stands in for the lost records between the added ones and the log's first file, with
// batches of a leader epoch. A transaction that may have ended among them is aborted: without a
// marker, consumers would take it for committed.
func (b *Bridge) FillGap(epoch wire.LeaderEpoch) error {
	later := b.readLaterProducers()
	for _, id := range slices.Sorted(maps.Keys(b.producers.states)) {
		p := b.producers.states[id]
		goesOn := later[id] != nil && later[id].transactionStart != noOffset && later[id].transactionStart <= p.transactionStart
		if p.transactionStart == noOffset || goesOn || b.next == b.to {
			continue
		}
		marker := batch.Marker{ProducerID: id, ProducerEpoch: p.epoch, CoordinatorEpoch: max(p.coordinatorEpoch, 0)}
		h, err := batch.BuildMarker(new(batch.Builder), marker, p.lastTimestamp, epoch)
		if err != nil {
			return err
		}
		h.SetBaseOffset(b.next)
		if err := b.Add(h); err != nil {
			return err
		}
	}
	if b.next == b.to {
		return nil
	}
	h, err := batch.Empty(b.next, b.to, epoch)
	if err != nil {
		return err
	}
	return b.Add(h)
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

// Attach makes the complete segment the first one of the log, durably.
func (b *Bridge) Attach() error {
	l := b.log
	if b.out == nil || b.next != b.to {
		return fmt.Errorf("the new first segment of %s ends at offset %d, and must at %d", l.config.Dir, b.next, b.to)
	}
	if err := b.out.Finish(b.to, b.aborted); err != nil {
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
	if !l.Tiers().isLostLocked() || len(segments) == 0 || segments[0].Base != b.to {
		return ErrLogChanged
	}
	s := b.out.Segment()
	if err := b.storeLocked(s); err != nil {
		return l.fail(fmt.Errorf("add the segment %s: %w", s.Path, err))
	}
	b.out = nil
	l.setSegments(slices.Concat([]*logSegment{{Segment: s, firstBatchMaxTimestamp: unread}}, segments))
	l.bytes.Add(s.Size())
	l.start.Store(int64(b.from))
	return nil
}

// storeLocked renames the .log file last. Without it, the next start ignores all the rest.
func (b *Bridge) storeLocked(s *segment.Segment) error {
	l := b.log
	l.epochs.prepend(b.epochs, b.to)
	if err := l.writeEpochs(l.epochs.encode()); err != nil {
		return err
	}
	if err := l.saveStartLocked(b.from); err != nil {
		return err
	}
	for _, suffix := range append(slices.Clone(segment.IndexSuffixes), segment.LogSuffix) {
		err := l.config.FS.Rename(s.Path+suffix+segment.CleanedSuffix, s.Path+suffix)
		if (suffix == segment.TxnIndexSuffix || suffix == segment.TxnSumSuffix) && errors.Is(err, fs.ErrNotExist) {
			continue // no transaction was aborted
		}
		if err := errors.Join(err, l.config.FS.SyncDir(l.config.Dir)); err != nil {
			return err
		}
	}
	return nil
}

// Close removes the files of a segment that was not attached.
func (b *Bridge) Close() {
	if b.out != nil {
		b.out.Discard()
	}
}
