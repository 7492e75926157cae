package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Seed is the state of a log at the end of its tier. A copy begins with it, and copies only the later records.
type Seed struct {
	Tier
	Epochs     []wire.EpochStart
	Compaction logcopy.Compaction
	Producers  []byte // as in a snapshot's file; empty: there are none
}

// ProducersWith returns Seed.Producers for a log of which only the open transactions are known.
func ProducersWith(open []segment.AbortedTransaction) []byte {
	t := producerTable{states: map[wire.ProducerID]*producerState{}}
	for _, a := range open {
		p := newProducerState(a.ProducerID)
		p.transactionStart = a.FirstOffset
		t.states[p.id] = &p
	}
	return t.encodeSnapshot()
}

// Encode returns the form in which brokers send a seed.
func (s *Seed) Encode() []byte {
	b := appendTier(nil, &s.Tier, slices.Clone(s.Epochs))
	for _, n := range [...]int64{int64(s.Compaction.CleanedTo), int64(s.Compaction.CleanedEpoch), int64(s.Compaction.RemovedBelow)} {
		b = wire.AppendVarlong(b, n)
	}
	return withChecksum(wire.AppendBytes(b, s.Producers, true))
}

// DecodeSeed is the inverse of [Seed.Encode]. The error wraps [ErrCorrupt].
func DecodeSeed(b []byte) (*Seed, error) {
	r := checkedReader(b)
	t, epochs := readTier(&r)
	s := &Seed{*t, epochs, logcopy.Compaction{CleanedTo: wire.Offset(r.Varlong()), CleanedEpoch: wire.LeaderEpoch(r.Varlong()), RemovedBelow: wire.Offset(r.Varlong())}, slices.Clone(r.Bytes(true))}
	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("%w: the state at the end of a tier: %w", ErrCorrupt, err)
	}
	return s, nil
}

// Seed returns what a copy begins with, or nil if the log has no tier.
func (s Source) Seed() (*Seed, error) {
	l := s.Log
	if _, isLost := l.Tiers().Lost(); isLost {
		return nil, errLostTier // a copy would not know of it
	}
	if l.tier.Load() == nil {
		return nil, nil
	}
	l.syncing.Lock() // a sync has snapshots that are neither pending nor written
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tier.Load()
	if err := l.checkOpenLocked(); err != nil || t == nil {
		return nil, err
	}
	seed := &Seed{Tier: *t, Epochs: l.epochs.appendFrom(nil, t.Start), Compaction: l.Compacted()}
	if c := &seed.Compaction; c.CleanedTo > 0 && c.CleanedTo <= l.End() {
		c.CleanedEpoch = l.EpochAt(c.CleanedTo - 1)
	}
	if i := slices.IndexFunc(l.snapshots.pending, func(p snapshot) bool { return p.offset == t.End }); i >= 0 {
		seed.Producers = l.snapshots.pending[i].bytes
	} else if t.End == l.End() {
		seed.Producers = l.mu.producers.encodeSnapshot()
	} else if b, err := readIfExists(l.config.FS, l.snapshots.path(t.End)); err != nil {
		return nil, fmt.Errorf("the producers of %s: %w", l.config.Dir, err)
	} else if format.VisitSnapshot(b, 0, func(format.Producer) {}) == nil {
		seed.Producers = b
	} else if seed.Producers, err = l.Tiers().openAtLocked(t.End); err != nil {
		return nil, err
	}
	return seed, nil
}

// openAtLocked returns Seed.Producers without a snapshot. A copy must know the transactions that are open at its start and do
// not commit, or it would not note them as aborted.
func (v Tiers) openAtLocked(start wire.Offset) ([]byte, error) {
	entries, err := v.AbortedEntries(start, start)
	var open []segment.AbortedTransaction
	for _, e := range entries {
		open = append(open, segment.AbortedTransaction{ProducerID: e.ProducerID, FirstOffset: e.First})
	}
	for _, p := range v.log.mu.producers.states {
		if p.transactionStart != noOffset && p.transactionStart < start {
			open = append(open, segment.AbortedTransaction{ProducerID: p.id, FirstOffset: p.transactionStart})
		}
	}
	return ProducersWith(open), err
}

// BeginWith deletes all records of the log, and gives it the state of a seed, durably.
func (r Receiver) BeginWith(seed *Seed) error {
	l := r.Log
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	// Until the tier is written, a crash leaves an empty log at the tier's start, which lacks nothing that it claims.
	if err := l.truncateFullyLocked(seed.Start, DeletedForNewCopy); err != nil {
		return err
	}
	if err := l.Tiers().writeSeedLocked(seed); err != nil {
		return fmt.Errorf("begin %s at offset %d: %w", l.config.Dir, seed.End, err)
	}
	if err := l.saveStartLocked(seed.End); err != nil {
		return l.fail(fmt.Errorf("begin %s at offset %d: %w", l.config.Dir, seed.End, err))
	}
	l.tier.Store(new(seed.Tier))
	l.epochs.prepend(seed.Epochs, seed.End)
	l.end.Store(int64(seed.End))
	l.durable.Store(int64(seed.End))
	l.start.Store(int64(seed.End))
	l.snapshots.resetLocked(seed.End)
	l.Tiers().adoptProducersLocked(seed.Producers)
	return l.Tiers().markLocked()
}

func (v Tiers) writeSeedLocked(seed *Seed) (err error) {
	l := v.log
	if err := v.makeDirDurableLocked(); err != nil {
		return err
	}
	if len(seed.Producers) > 0 {
		err = l.snapshots.write(snapshot{seed.End, seed.Producers})
	}
	if err == nil && max(seed.Compaction.CleanedTo, seed.Compaction.RemovedBelow, l.Compacted().RemovedBelow) > 0 {
		err = l.compacted.store(seed.Compaction, true)
	}
	if err == nil {
		err = v.writeTier(&seed.Tier, slices.Clone(seed.Epochs))
	}
	if err != nil { // the log stays empty, and must not find these files later
		if err := errors.Join(v.removeFiles(), l.snapshots.removeAll(nil)); err != nil {
			return l.fail(err)
		}
	}
	return err
}

// adoptProducersLocked gives a log without segments the producers of a snapshot at its end. A damaged one has none.
func (v Tiers) adoptProducersLocked(snapshot []byte) {
	l := v.log
	if l.mu.producers.loadSnapshot(snapshot, producerStamp(l.config.agreedTime()), math.MaxInt64) != nil {
		l.mu.producers.reset()
	}
	l.mu.producers.settle(l.End(), l.CleanedTo())
	l.transactions.restore(&l.mu.producers)
}

// keepProducersLocked opens the producers of a log whose records are all in its tier. It removes the other snapshots.
func (p *opener) keepProducersLocked(end wire.Offset) error {
	l := p.log
	offsets, err := l.snapshots.offsets(p.names)
	for _, o := range offsets {
		if err == nil && o != end {
			err = removeIfExists(l.config.FS, l.snapshots.path(o))
		} else if err == nil {
			var b []byte
			b, err = vfs.ReadFile(l.config.FS, l.snapshots.path(o), maxSnapshotFileBytes)
			l.Tiers().adoptProducersLocked(b)
		}
	}
	return err
}
