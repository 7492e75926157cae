package inspect

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// maxMarkerBytes is the maximum size of a control batch that is read as a whole. A marker has 78
// bytes.
const maxMarkerBytes = 64 << 10

// transactions follows the transactions of a log from its first segment to its last, and compares
// the aborted ones with the transaction index of each segment.
type transactions struct {
	// open has the first offset of each open transaction.
	open map[wire.ProducerID]wire.Offset
	// isPartial means that the field open may lack transactions: records before the log's start
	// were deleted, bytes are damaged, or compaction has removed records.
	isPartial   bool
	mustBeRight func(wire.Offset) bool
	// cleanedTo is the offset below which kraftgo has compacted the log. As in a node, neither a
	// batch below it nor an empty one opens a transaction, since its marker may be gone.
	cleanedTo wire.Offset

	// These fields are about the current segment.
	index *entries[AbortedTransaction] // nil: it has no transaction index
	// isIndexEmpty means that the missing transaction index stands for an empty one, because there
	// is an offset index. If both are missing, they are made again from the log.
	isIndexEmpty bool
	previous     wire.Offset // of the marker of the last entry
	// awaited has the entries with a higher last stable offset than expected. For example, the
	// marker is at offset 10, and the entry has 15 in place of 11. The entry is right if another
	// transaction begins at offset 15. A follower of Kafka writes such an entry if it fetches the
	// marker and the beginning of the other transaction together.
	awaited []awaitedBegin
	faults
}

// awaitedBegin is an entry of a transaction index that is right only if a transaction begins at an
// offset.
type awaitedBegin struct {
	offset   wire.Offset
	position int64 // of the entry
	reason   string
}

// begin sets the open transactions from the snapshot at the start of the log.
func (t *transactions) begin(producers []Producer) {
	for _, p := range producers {
		if p.TransactionStart >= t.cleanedTo {
			t.open[p.ID] = p.TransactionStart
		}
	}
}

// startSegment is called before the batches of a segment.
func (t *transactions) startSegment(index *entries[AbortedTransaction], base wire.Offset, isEmpty bool) {
	t.index, t.isIndexEmpty, t.previous, t.awaited, t.faults = index, isEmpty, base-1, nil, faults{}
}

// see applies a valid batch.
func (t *transactions) see(r *reader, s *storedBatch) {
	if s.magic != batch.Magic || !s.header().Transactional() {
		return
	}
	id := s.header().ProducerID()
	first, isOpen := t.open[id]
	if !s.header().Control() {
		if !isOpen && s.base >= t.cleanedTo && s.header().Count() > 0 {
			t.open[id] = s.base
			t.awaited = slices.DeleteFunc(t.awaited, func(a awaitedBegin) bool { return a.offset == s.base })
		}
		return
	}
	isAbort, isMarker := readMarker(r, s)
	if !isMarker {
		return
	}
	delete(t.open, id)
	if isAbort {
		t.compare(AbortedTransaction{ProducerID: id, First: first, Last: s.base, LastStable: t.lastStable(s.base)}, isOpen)
	}
}

// readMarker reports whether a control batch is the marker that ends a transaction, and whether the
// marker aborts that transaction.
func readMarker(r *reader, s *storedBatch) (isAbort, isMarker bool) {
	if s.end-s.position > maxMarkerBytes {
		return false, false
	}
	h, err := batch.Parse(r.readAll(s.position, s.end))
	if err != nil {
		return false, false
	}
	kind, _, err := batch.ParseControl(h)
	return kind == batch.ControlAbort, err == nil && kind.EndsTransaction()
}

// lastStable returns the last stable offset right after the marker of a transaction. That
// transaction must have been removed from t.open.
func (t *transactions) lastStable(marker wire.Offset) wire.Offset {
	stable := marker + 1
	for _, first := range t.open {
		stable = min(stable, first)
	}
	return stable
}

// compare is called for the abort marker of a transaction. It compares the transaction with the
// next entry of the index. The parameter hasRecords is false if no record of the transaction was
// seen. Such a transaction has an entry only if compaction has removed its records, or if they are
// older than the log.
func (t *transactions) compare(want AbortedTransaction, hasRecords bool) {
	t.addFaultsBefore(want.Last)
	if t.index == nil || t.index.isOver || t.index.current.Last != want.Last {
		if hasRecords && !t.isPartial && t.mustBeRight(want.Last) && (t.index != nil || t.isIndexEmpty) {
			t.faults.add(0, 0, "it lacks the transaction of producer %d at offsets %d to %d, which was aborted", want.ProducerID, want.First, want.Last)
		}
		return
	}
	e := t.index.current
	isRight := e == want
	if t.isPartial || !hasRecords {
		isRight = e.Version == 0 && e.ProducerID == want.ProducerID && e.First <= e.Last && e.LastStable <= want.LastStable
	}
	if !isRight && t.mustBeRight(want.Last) {
		position := t.index.nextAt - t.index.size
		reason := fmt.Sprintf("the entry for the marker at offset %d has %s; the log has %s", e.Last, e.describe(), want.describe())
		stable := e.LastStable
		if e.LastStable = want.LastStable; e == want && stable > want.Last {
			t.awaited = append(t.awaited, awaitedBegin{stable, position, reason})
		} else {
			t.faults.add(position, t.index.size, "%s", reason)
		}
	}
	t.advance()
}

func (a *AbortedTransaction) describe() string {
	return fmt.Sprintf("version %d, producer %d, first offset %d and last stable offset %d", a.Version, a.ProducerID, a.First, a.LastStable)
}

func (t *transactions) advance() {
	t.previous = t.index.current.Last
	t.index.advance()
}

// addFaultsBefore reports the remaining entries for abort markers below an offset. The log was read
// up to that offset, and does not have these markers.
func (t *transactions) addFaultsBefore(offset wire.Offset) {
	for ; t.index != nil && !t.index.isOver && t.index.current.Last < offset; t.advance() {
		if e := t.index.current; t.mustBeRight(e.Last) && (!t.isPartial || e.Last <= t.previous) {
			t.faults.add(t.index.nextAt-t.index.size, t.index.size, "it has an entry for an abort marker at offset %d, and the log has none there", e.Last)
		}
	}
}

// finishSegment is called after the last batch of a segment.
func (t *transactions) finishSegment() {
	t.addFaultsBefore(1<<63 - 1)
	for _, a := range t.awaited {
		if !t.isPartial {
			t.faults.add(a.position, format.AbortedEntrySize, "%s", a.reason)
		}
	}
}

// readCleanedTo returns the offset in the file format.CleanedFile of a partition's directory. It returns 0
// if the file is missing or damaged, as a node does.
func readCleanedTo(fsys vfs.FS, dir string) wire.Offset {
	b, _ := vfs.ReadFile(fsys, dir+"/"+format.CleanedFile, 1<<10)
	return format.ParseCleaned(b)
}
