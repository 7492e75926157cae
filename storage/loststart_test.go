package storage

import (
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
)

// A start may defer its syncs, so a power loss can take the mark of the suspect replica back.
func TestLostSegmentsAreFoundAgainIfTheirMarkIsLost(t *testing.T) {
	fs, k, o := testFS(t), &testCheckpointStore{}, Options{SegmentBytes: 1024}
	l, _ := testLog(t, fs, k, o)
	for range 20 {
		mustAppend(t, l, testBatch{valueBytes: 100})
	}
	if err := errors.Join(l.Close(), fs.Remove(SegmentFile(l.Dir(), 0))); err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = l.End()
	for start := range 2 {
		c := testConfig(fs, k)
		c.Listed = true
		l, _, err := Open(c, o)
		if err != nil {
			t.Fatal(err)
		}
		if !(Deleter{Log: l}).HasOnlyLostStart() {
			t.Fatalf("start %d: the log is suspect for %q, want its lost segments", start, l.Suspect())
		}
		l.Abandon()
		if err := fs.Remove(l.Dir() + "/" + format.SuspectFile); err != nil {
			t.Fatal(err)
		}
	}
}
