package storage

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// openTransaction is a producer's transaction that has no marker yet. The field first is the offset
// of its first record.
type openTransaction struct {
	first wire.Offset
	id    wire.ProducerID
}

// completedTransaction is a transaction that was committed or aborted. The field last is the offset
// of its marker.
type completedTransaction struct {
	openTransaction
	last    wire.Offset
	aborted bool
}

// transactionTable has the transactions that limit what read_committed consumers may read. Readers
// and appends use it at the same time.
type transactionTable struct {
	unstableCount atomic.Int32 // number of transactions in mu.open and mu.completed

	// mu is a leaf lock.
	mu struct {
		sync.Mutex
		open []openTransaction // ascending by first
		// completed ascends by first. It has the transactions whose marker may still be at or above
		// the high watermark; lastStable removes the others.
		completed []completedTransaction
	}
}

func compareFirst(t openTransaction, first wire.Offset) int {
	return int(max(-1, min(1, t.first-first)))
}

func (t *transactionTable) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.open, t.mu.completed = nil, nil
	t.unstableCount.Store(0)
}

// restore replaces all transactions by the open transactions of the producers.
func (t *transactionTable) restore(p *producerTable) {
	t.reset()
	for _, p := range p.states {
		if p.transactionStart != noOffset {
			t.begin(openTransaction{p.transactionStart, p.id})
		}
	}
}

func (t *transactionTable) begin(o openTransaction) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, _ := slices.BinarySearchFunc(t.mu.open, o.first, compareFirst)
	t.mu.open = slices.Insert(t.mu.open, i, o)
	t.unstableCount.Add(1)
}

// complete moves a transaction from open to completed. It returns the last stable offset right
// after the append of the transaction's marker, which the entry in the .txnindex file needs. This
// offset is the start of the oldest transaction that is still open. If no transaction is open, it
// is the offset after the marker.
func (t *transactionTable) complete(c completedTransaction) wire.Offset {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i, ok := slices.BinarySearchFunc(t.mu.open, c.first, compareFirst); ok {
		t.mu.open = slices.Delete(t.mu.open, i, i+1)
		j, _ := slices.BinarySearchFunc(t.mu.completed, c.first, func(d completedTransaction, first wire.Offset) int {
			return compareFirst(d.openTransaction, first)
		})
		t.mu.completed = slices.Insert(t.mu.completed, j, c)
	}
	if len(t.mu.open) > 0 {
		return t.mu.open[0].first
	}
	return c.last + 1
}

// lastStable is Log.LastStableOffset. It also removes the completed transactions that do not limit
// readers any more.
func (t *transactionTable) lastStable(highWatermark wire.Offset) wire.Offset {
	if t.unstableCount.Load() == 0 {
		return highWatermark
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.completed = slices.DeleteFunc(t.mu.completed, func(c completedTransaction) bool { return c.last < highWatermark })
	t.unstableCount.Store(int32(len(t.mu.open) + len(t.mu.completed)))
	stable := highWatermark
	if len(t.mu.open) > 0 {
		stable = min(stable, t.mu.open[0].first)
	}
	if len(t.mu.completed) > 0 {
		stable = min(stable, t.mu.completed[0].first)
	}
	return stable
}

// marker is the content of a control batch that ends a transaction.
type marker struct {
	commit           bool
	coordinatorEpoch int32
	timestamp        wire.Timestamp
}

// parseMarker parses the first record of a control batch. ok is false if the batch has no record,
// or if the record does not end a transaction.
func parseMarker(h batch.Header) (m marker, ok bool) {
	if h.Count() < 1 || len(h) <= batch.HeaderSize {
		return m, false
	}
	r := wire.NewReader(h.Records())
	r.Varint() // length
	r.Int8()   // attributes
	m.timestamp = h.BaseTimestamp() + wire.Timestamp(r.Varlong())
	r.Varint() // offset delta
	key := wire.NewReader(r.Raw(int(r.Varint())))
	value := wire.NewReader(r.Raw(int(r.Varint())))
	if r.Err() != nil {
		return m, false
	}
	key.Int16() // version
	markerType := key.Int16()
	value.Int16() // version
	m.coordinatorEpoch = value.Int32()
	m.commit = markerType == 1
	return m, key.Err() == nil && value.Err() == nil && (markerType == 0 || markerType == 1)
}

// abortedIn finds the transactions whose abort marker is in the segment s, by reading the log. Such
// a transaction may have begun in an earlier segment. So abortedIn reads the log from its start on,
// or only the segment if there is a snapshot of the producers at the segment's start.
//
// The batches below cleanedTo open no transaction (see producerTable.cleanedTo), so the segments
// that end there are left out.
func (l *Log) abortedIn(s *segment.Segment, cleanedTo wire.Offset) (entries []format.AbortedEntry, err error) {
	var transactions transactionTable
	var staged staging
	end := s.End()
	var p producerTable
	earlier := l.loadProducersBefore(&p, s, cleanedTo)
	transactions.restore(&p)
	for _, t := range append(earlier, s) {
		if _, err := t.VisitBatches(t.Base, end, func(h batch.Header, _ int64) error {
			if aborted := replayBatch(&p, &transactions, &staged, h, 0); t == s {
				entries = append(entries, aborted...)
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// replayBatch applies a batch to the producers and the transactions. It returns the transactions
// that the batch aborts.
func replayBatch(p *producerTable, t *transactionTable, staged *staging, h batch.Header, nowMs int64) (aborted []format.AbortedEntry) {
	if h.ProducerID() == wire.NoProducerID {
		return nil
	}
	staged.reset()
	p.stageBatch(staged, h, h.BaseOffset(), &Append{Origin: fromLeader}, false)
	p.applyStaged(staged, nowMs)
	for _, b := range staged.begun {
		t.begin(b)
	}
	for _, c := range staged.completed {
		if stable := t.complete(c); c.aborted {
			aborted = append(aborted, format.AbortedEntry{ProducerID: c.id, First: c.first, Last: c.last, LastStable: stable})
		}
	}
	return aborted
}

// loadProducersBefore sets p to the producers at the start of a segment. Without a snapshot there, p is
// empty, and the batches of the returned segments must be applied first. For cleanedTo see abortedIn.
func (l *Log) loadProducersBefore(p *producerTable, s *segment.Segment, cleanedTo wire.Offset) (earlier []*segment.Segment) {
	p.states = map[wire.ProducerID]*producerState{}
	b, err := vfs.ReadFile(l.config.FS, l.snapshots.path(s.Base), maxSnapshotFileBytes)
	if err != nil || p.loadSnapshot(b, 0, math.MaxInt64) != nil {
		p.reset()
		for _, t := range l.currentSegments() {
			if t.Base < s.Base && t.End() > cleanedTo {
				earlier = append(earlier, t.Segment)
			}
		}
	}
	p.settle(s.Base, cleanedTo)
	return earlier
}
