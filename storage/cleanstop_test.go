package storage

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// An operator may restore files from a backup, or copy one topic's files over another's, while a
// node is stopped. The end offset that was stored at the clean stop is then wrong. Records that
// are acknowledged afterwards must nevertheless be readable, also after the next start.
func TestFilesReplacedAfterACleanStop(t *testing.T) {
	t.Parallel()
	const name = "/data/t-0/00000000000000000000" + segment.LogSuffix
	// size is the number of bytes of a value. With 10, the segment is so small that its end is
	// found without the index.
	for _, size := range []int{10, 3000} {
		// newStoppedLog returns the file system and the keeper of a log after a clean stop, and the
		// content of its only segment.
		newStoppedLog := func(records int) (*vfs.Mem, *testCheckpointStore, []byte) {
			fs, k := testFS(t), &testCheckpointStore{}
			l, _ := testLog(t, fs, k, Options{})
			for range records {
				mustAppend(t, l, testBatch{valueBytes: size})
			}
			end := l.End()
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			k.kept.RecoveryPoint, k.kept.Clean, k.kept.Started = end, true, true
			file, err := vfs.ReadFile(fs, name, 1<<30)
			if err != nil {
				t.Fatal(err)
			}
			return fs, k, file
		}
		_, _, same := newStoppedLog(20)
		_, _, longer := newStoppedLog(50)
		_, _, shorter := newStoppedLog(7)
		for what, tc := range map[string]struct {
			content     []byte
			wantRecords wire.Offset // number of intact records when the log is opened again
			wantSuspect bool        // acknowledged records are missing
		}{
			"the same records":        {same, 20, false},
			"more records":            {longer, 50, false},
			"bytes after the end":     {append(slices.Clone(same), "text"...), 20, false},
			"fewer records":           {shorter, 7, true},
			"the last batch torn":     {same[:len(same)-5], 19, true},
			"text instead of batches": {bytes.Repeat([]byte("text "), 5000), 0, true},
			"an empty file":           {nil, 0, true},
		} {
			fs, k, _ := newStoppedLog(20)
			if err := vfs.WriteFile(fs, name, tc.content); err != nil {
				t.Fatal(err)
			}
			l, r := testLog(t, fs, k, Options{})
			if l.Intact() != tc.wantRecords || (r.Suspect != "") != tc.wantSuspect {
				t.Errorf("%s, values of %d bytes: %d intact records, suspect %q; want %d, and suspect: %v", what, size, l.Intact(), r.Suspect, tc.wantRecords, tc.wantSuspect)
				continue
			}
			// A broker calls Accept if no other replica is better than this suspect one. Accept
			// cuts off the damaged part, and the log can then be used again.
			if tc.wantSuspect {
				if err := l.Accept(); err != nil {
					t.Fatal(err)
				}
			}
			if a := mustAppend(t, l, testBatch{valueBytes: size}); a.First != tc.wantRecords {
				t.Errorf("%s, values of %d bytes: the next record gets offset %d, want %d", what, size, a.First, tc.wantRecords)
			}
			want := readAll(t, l, 0, l.End(), 1<<20)
			end := l.End()
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			k.kept.RecoveryPoint, k.kept.Clean = end, true
			l, r = testLog(t, fs, k, Options{})
			if got := readAll(t, l, 0, l.End(), 1<<20); r.Suspect != "" || l.End() != end || !bytes.Equal(got, want) {
				t.Errorf("%s, values of %d bytes: after the next start, the log ends at %d, is suspect for the reason %q, and has %d bytes; want the end %d, no reason, and the %d bytes from before the start; the first difference is at byte %d", what, size, l.End(), r.Suspect, len(got), end, len(want), firstDifference(got, want))
			}
		}
	}
}
