package segment

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

func TestOnlyTheLastUsedListsOfAbortedTransactionsStayInMemory(t *testing.T) {
	dir := testDir(t, vfs.NewMem())
	dir.Files.aborted.maxBytes = 3 * cachedSegmentBytes // two lists of one entry fit
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	entryOf := func(s *Segment) format.AbortedEntry {
		return format.AbortedEntry{ProducerID: 7, First: s.Base, Last: s.Base, LastStable: s.Base + 1}
	}
	var segments []*Segment
	for base := range wire.Offset(10) {
		s := New(dir, base)
		w, err := s.Create()
		must(err)
		w.Close()
		must(s.AddAborted(entryOf(s)))
		must(s.FlushIndexes(base > 0)) // the first one still gets appends
		segments = append(segments, s)
	}
	held, err := segments[1].Hold()
	must(err)
	for _, f := range held {
		defer f.Release()
	}
	must(dir.FS.Remove(segments[1].Path + TxnIndexSuffix))
	for range 2 {
		var loaded []wire.Offset
		for _, s := range segments {
			if got, err := s.AbortedEntries(); err != nil || !slices.Equal(got, []format.AbortedEntry{entryOf(s)}) {
				t.Errorf("segment %d has the entries %v (%v), want %v", s.Base, got, err, entryOf(s))
			}
		}
		for _, s := range segments {
			if s.txns.mu.entries != nil {
				loaded = append(loaded, s.Base)
			}
		}
		if want := []wire.Offset{0, 1, 8, 9}; !slices.Equal(loaded, want) {
			t.Errorf("the segments %d have their entries in memory, want %d", loaded, want)
		}
	}
}
