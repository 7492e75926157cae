package storage

import (
	"errors"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// abortTransactions appends n aborted transactions with one record each.
func abortTransactions(t testing.TB, l *Log, n int) {
	for i := range n {
		mustAppend(t, l, testBatch{idPlusOne: 1, sequence: wire.Sequence(i), transactional: true, valueBytes: 20})
		mustAppend(t, l, testBatch{idPlusOne: 1, marker: "abort"})
	}
}

// Otherwise the time to read a partition would grow with the square of its size.
func TestReadCommittedListsOnlyTheTransactionsOfItsRecords(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	abortTransactions(t, l, 100)
	slice, aborted, _, err := l.ReadCommitted(50, 1, l.End(), true)
	defer slice.Release()
	if err != nil || len(aborted) != 1 || aborted[0].FirstOffset != 50 {
		t.Errorf("the batch at offset 50 comes with the aborted transactions %v and error %v; want only its own", aborted, err)
	}
}

// A cleaning removes aborted records together with their entries in the index. A reader must not get
// the records from before the cleaning, and the entries from after it.
func TestReadCommittedDuringACleaning(t *testing.T) {
	var duringRead func()
	l, _ := testLog(t, vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
		if f := duringRead; f != nil && op == vfs.OpRead {
			duringRead = nil
			f()
		}
		return nil
	}), &testCheckpointStore{}, compactedOptions)
	abortTransactions(t, l, 30)
	duringRead = func() {
		for range 2 { // the second cleaning removes the entries
			mustAppend(t, l, testBatch{})
			err := l.Roll()
			_, checkpointErr := l.Checkpoint()
			_, cleanErr := l.Clean(Cleaning{Limit: l.End(), Keys: clean.NewOffsetMap(4096, clean.Seed{})})
			l.AllowRemovalBelow(l.CleanedTo())
			if err := errors.Join(err, checkpointErr, cleanErr); err != nil {
				t.Error(err)
			}
		}
	}
	if got := readCommittedValues(t, l, 300); len(got) > 0 || l.CleanedTo() == 0 {
		t.Errorf("a consumer got %q, and the log is cleaned up to %d; want no record from a cleaned log", got, l.CleanedTo())
	}
	// The entries must not outlive their markers, or they would hide the producer's later commits.
	if aborted, err := l.AbortedTransactions(0, 20); err != nil || len(aborted) > 0 {
		t.Errorf("the cleaned segment lists %v, %v; want no aborted transaction", aborted, err)
	}
}

// readCommittedValues reads a log as a read_committed consumer does, maxBytes at a time. It returns
// the newest value of each key, which is empty for a tombstone.
func readCommittedValues(t testing.TB, l *Log, maxBytes int) map[string]string {
	t.Helper()
	values := map[string]string{}
	for at, stable := l.Start(), l.LastStableOffset(l.End()); at < stable; {
		slice, aborted, code, err := l.ReadCommitted(at, maxBytes, stable, true)
		b := make([]byte, slice.Len())
		if err == nil {
			_, err = slice.ReadInto(b)
		}
		if slice.Release(); err != nil || code != 0 {
			t.Fatalf("read from offset %d: %v, %v; want no error", at, code, err)
		}
		if len(b) == 0 {
			break
		}
		isAborting := map[wire.ProducerID]bool{}
		for len(b) > 0 {
			h := batch.Header(b)
			h, b = h[:h.Size()], b[h.Size():]
			at = h.NextOffset()
			aborted = slices.DeleteFunc(aborted, func(a segment.AbortedTransaction) bool {
				isAborting[a.ProducerID] = isAborting[a.ProducerID] || a.FirstOffset < at
				return a.FirstOffset < at
			})
			if m, ok := parseMarker(h); h.Control() && ok && !m.commit {
				delete(isAborting, h.ProducerID())
			}
			if h.Control() || h.Transactional() && isAborting[h.ProducerID()] {
				continue
			}
			var r batch.Record
			for it := h.Iterate(h.Records()); it.Next(&r); {
				values[string(r.Key)] = string(r.Value)
			}
		}
	}
	return values
}
