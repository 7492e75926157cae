package storage

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// A segment begins at the recovery point, and the process ends before the indexes of the segment
// before it are complete. Recovery completes them. Otherwise the time index would lack the newest
// timestamp, which retention and searches by time read there.
func TestRecoveryCompletesASegmentThatEndsAtTheRecoveryPoint(t *testing.T) {
	o := Options{IndexInterval: 1000}
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, o)
	for i := range wire.Timestamp(20) {
		mustAppend(t, l, testBatch{valueBytes: 50, timestamp: 1000 + i})
	}
	point, err := l.Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = point
	left := fs.Copy()
	if err := vfs.WriteFile(left, SegmentFile(l.config.Dir, point), nil); err != nil {
		t.Fatal(err)
	}
	l, report := testLog(t, left, k, o)
	if damages, reindexed := verifyAll(t, l); len(damages) > 0 || reindexed > 0 || report.Suspect != "" || l.End() != point {
		t.Errorf("got corruption %v, %d wrong indexes, the suspicion %q, and the end %d; want none, and the end %d", damages, reindexed, report.Suspect, l.End(), point)
	}
}
