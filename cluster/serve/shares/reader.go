package shares

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	// maxSteps limits the batches that one pass over a partition looks at. A long aborted transaction must
	// not keep other requests from the queue.
	maxSteps = 20_000
	// maxWalk is the distance in offsets from which a batch is found with the index.
	maxWalk = 64
	// maxHoleBytes is how many unwanted bytes between two batches are sent along, to save a system call.
	maxHoleBytes = 4 << 10
	// After a batch below smallBatchBytes, windowBytes are read for the next headers together.
	smallBatchBytes = 2 << 10
	windowBytes     = 32 << 10
	// committedReadBytes limits the part of the log whose aborted transactions are looked up together.
	committedReadBytes = 1 << 20
)

var windows = sync.Pool{New: func() any { return new([windowBytes]byte) }}

// reader implements [share.Log]. It collects the ranges of files that the response has. A batch is verified
// before its records are acquired, so a corrupt one uses up no delivery attempt.
type reader struct {
	// indexed returns the cached index of a batch, or nil. It is nil in a reader that sends nothing.
	indexed func(batch.Header) *batch.Index

	log            *storage.Log
	limit          wire.Offset
	readsCommitted bool
	maxHole        int64
	bytesLeft      int
	mayExceed      bool // the response has no batch yet, so the next one is sent whatever its size

	slice   storage.Slice
	aborted []segment.AbortedTransaction // in the slice, and not begun before the current batch
	inAbort map[wire.ProducerID]bool     // the producers whose open transaction is aborted

	buffer   *[windowBytes]byte
	window   []byte
	windowAt int64

	current        share.Batch
	offsets        []wire.Offset // of its records; empty: they were not read
	position, size int64         // of the current batch in the slice; size 0: there is none
	runAt, runEnd  int64         // the part of the slice that is sent, and not in parts yet
	isRunShared    bool
	runIndex       *batch.Index // see Part.index
	verifiedTo     int64        // the batches of the run, and those after it, are intact up to this position
	parts          []Part

	steps   int
	hasMore bool
	from    wire.Offset     // of the last call
	pending context.Context // is done when the bucket has answered; nil: nothing is awaited
	err     error
}

func newReader(log *storage.Log, limit wire.Offset, c *groupSettings, maxBytes int, mayExceed bool) *reader {
	r := &reader{log: log, limit: limit, readsCommitted: c.ReadsCommitted, bytesLeft: maxBytes, mayExceed: mayExceed, buffer: windows.Get().(*[windowBytes]byte)}
	if !c.IsOrdered { // otherwise a hole has the records of other members
		r.maxHole = maxHoleBytes
	}
	return r
}

// Batch implements [share.Log].
func (r *reader) Batch(from wire.Offset) (share.Batch, bool) {
	for r.from = from; r.size == 0 || r.current.Last < from; r.steps++ {
		if r.hasMore = r.steps >= maxSteps; r.hasMore || r.err != nil || from >= r.limit {
			return share.Batch{}, false
		}
		expected := r.current.Last + 1
		if r.position += r.size; r.size == 0 || r.position >= int64(r.slice.Len()) || from-expected > maxWalk {
			if !r.seek(from) {
				return share.Batch{}, false
			}
			expected = from
		}
		if r.err = r.readBatch(expected); r.err != nil {
			return share.Batch{}, false
		}
	}
	return r.current, true
}

// seek replaces the slice by one that begins with an offset. It returns false if there is none.
func (r *reader) seek(from wire.Offset) bool {
	r.endSlice()
	r.position, r.size, r.window, r.verifiedTo = 0, 0, nil, 0
	q := storage.Request{From: from, UpTo: r.limit, MaxBytes: math.MaxInt, MinOneBatch: true, IsCommitted: r.readsCommitted}
	if r.readsCommitted {
		q.MaxBytes = committedReadBytes
	}
	part, code, err := r.log.Tiers().ReadAny(q)
	if r.slice, r.aborted, r.pending, r.err = part.Slice, part.Aborted, part.Pending, err; r.readsCommitted {
		slices.SortFunc(r.aborted, func(a, b segment.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		clear(r.inAbort)
	}
	r.hasMore = code == wire.ErrOffsetOutOfRange && from < r.log.Start() // retention has just deleted it
	return r.slice.Len() > 0
}

// headerAt returns the header at a position of the slice. It is valid until the next call.
func (r *reader) headerAt(position int64) (batch.Header, error) {
	if position < r.windowAt || position+batch.HeaderSize > r.windowAt+int64(len(r.window)) {
		n := int64(batch.HeaderSize)
		if r.size > 0 && r.size < smallBatchBytes {
			n = max(n, min(windowBytes, int64(r.slice.Len())-position))
		}
		r.window, r.windowAt = r.buffer[:n], position
		if _, err := r.slice.ReadAt(r.window, position); err != nil {
			return nil, err
		}
	}
	return batch.ParseHead(r.window[position-r.windowAt:])
}

// readBatch makes the batch at the position the current one. It should begin at an offset, or before it
// if it is the first of the slice.
//
// Offsets that are skipped are never delivered. So whatever leads to that is checked: a batch that is
// skipped by its checksum, and offsets after a hole, which no checksum covers, by the next batch.
func (r *reader) readBatch(expected wire.Offset) error {
	h, err := r.headerAt(r.position)
	if err != nil {
		return err
	}
	b := share.Batch{First: h.BaseOffset(), Last: h.LastOffset(), IsSkipped: h.Control() || h.Count() == 0}
	b.IsSparse = wire.Offset(h.Count()) <= b.Last-b.First
	producer, isTransactional, isControl := h.ProducerID(), h.Transactional(), h.Control()
	previous := r.position - r.size
	r.size = int64(h.Size())
	if b.First > expected && (r.position == 0 || r.verifiedTo < r.position) {
		// A wrong length or last offset in the header before the hole would hide records.
		if _, err := r.slice.VerifyRange(previous, r.position); err != nil {
			return err
		}
	}
	end, next := r.position+r.size, r.slice.End()
	if b.First > expected && end < int64(r.slice.Len()) {
		if h, err = r.headerAt(end); err != nil {
			return err
		}
		next = h.BaseOffset()
	}
	if end > int64(r.slice.Len()) || b.Last < max(b.First, expected) || b.Last >= next || r.position > 0 && b.First < expected {
		return fmt.Errorf("%w: a batch with the offsets %d to %d is where offset %d should be", segment.ErrCorrupt, b.First, b.Last, expected)
	}
	for ; len(r.aborted) > 0 && r.aborted[0].FirstOffset <= b.Last; r.aborted = r.aborted[1:] {
		if r.inAbort == nil {
			r.inAbort = map[wire.ProducerID]bool{}
		}
		r.inAbort[r.aborted[0].ProducerID] = true
	}
	if isControl {
		delete(r.inAbort, producer)
	}
	b.IsSkipped = b.IsSkipped || isTransactional && r.inAbort[producer]
	if b.IsSkipped {
		if _, err := r.wholeBatch(); err != nil {
			return err
		}
	}
	r.current, r.offsets = b, r.offsets[:0]
	return nil
}

// Offsets implements [share.Log].
func (r *reader) Offsets() ([]wire.Offset, bool) {
	if len(r.offsets) == 0 {
		r.err = r.readOffsets()
	}
	return r.offsets, r.err == nil
}

func (r *reader) readOffsets() error {
	h, err := r.headerAt(r.position)
	if err != nil {
		return err
	}
	if index := r.indexed(h); index != nil { // members that share a large batch must not each decompress it
		r.offsets = index.AppendOffsets(r.offsets)
		return nil
	}
	if h, err = r.wholeBatch(); err != nil {
		return err
	}
	return h.EachRecord(batch.Selection{}, func(record *batch.Record) bool {
		r.offsets = append(r.offsets, record.Offset)
		return true
	})
}

// wholeBatch returns the batch at the position, and checks its checksum. It is valid until the next read.
func (r *reader) wholeBatch() (batch.Header, error) {
	raw := r.window[min(max(r.position-r.windowAt, 0), int64(len(r.window))):]
	if r.position < r.windowAt || int64(len(raw)) < r.size {
		return segment.ReadBatch(&r.slice, r.position, r.size)
	}
	if err := batch.Header(raw[:r.size]).CheckCRC(); err != nil {
		return nil, fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
	}
	return raw[:r.size], nil
}

// Send implements [share.Log].
func (r *reader) Send(isPart bool) bool {
	end := r.position + r.size
	if r.runEnd == end {
		return true
	}
	hasUnverifiedHole := r.verifiedTo < r.position
	if r.runEnd == 0 || r.position-r.runEnd > r.maxHole || hasUnverifiedHole || isPart || r.isRunShared {
		r.endRun()
		r.runAt, r.runEnd, r.isRunShared = r.position, r.position, isPart
	}
	if end-r.runEnd > int64(r.bytesLeft) && !r.mayExceed {
		return false
	}
	if r.err = r.verifyBatch(isPart); r.err != nil {
		return false
	}
	r.bytesLeft, r.runEnd, r.mayExceed = r.bytesLeft-int(end-r.runEnd), end, false
	return true
}

// verifyBatch verifies the current batch, unless the member will get an excerpt from memory.
func (r *reader) verifyBatch(isPart bool) (err error) {
	if r.position+r.size <= r.verifiedTo {
		return nil
	}
	if isPart {
		h, err := r.headerAt(r.position)
		if err != nil {
			return err
		}
		if r.runIndex = r.indexed(h); r.runIndex != nil {
			return nil
		}
	}
	// Small batches are verified together, with one read.
	r.verifiedTo, err = r.slice.VerifyRange(r.position, r.position+max(r.size, windowBytes))
	return err
}

func (r *reader) endRun() {
	if r.runEnd > r.runAt {
		r.parts = append(r.parts, Part{File: r.slice.Part(r.runAt, r.runEnd), isShared: r.isRunShared, index: r.runIndex})
	}
	r.runAt, r.runEnd, r.runIndex = 0, 0, nil
}

func (r *reader) endSlice() {
	r.endRun()
	r.slice.Release()
}

// unreadable returns the error that has stopped the reader, or nil.
func (r *reader) unreadable() *unreadableError {
	if r.err == nil {
		return nil
	}
	return &unreadableError{r.err, r.from}
}

// finish returns the batches to send. The reader reads nothing afterwards.
func (r *reader) finish() []Part {
	r.endSlice()
	windows.Put(r.buffer)
	return r.parts
}
