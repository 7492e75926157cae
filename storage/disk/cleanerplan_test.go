package disk

import (
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// The next regular checkpoint is an hour away. One call of the cleaner must clean all logs all the
// same, and must not measure all logs again for each one that it cleans.
func TestDueLogsAreCleanedWithoutARegularCheckpoint(t *testing.T) {
	const logs = 40
	fs := newFS(t)
	o := compactedOptions(fs)
	var looks atomic.Int64
	o.HighWatermark = func(wire.TopicIDPartition) wire.Offset { looks.Add(1); return 1 << 40 }
	d, _ := mustOpen(t, o)
	defer d.Close()
	for p := range wire.Partition(logs) {
		r := Replica{TopicID: wire.TopicID{1}, Topic: "t", Partition: p}
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		appendKeyed(t, d.Log(r.Key()), map[string]string{}, 30)
	}
	looks.Store(0)
	d.CleanNow()
	for _, r := range d.Replicas() {
		if d.Log(r.Key()).CleanedTo() == 0 {
			t.Fatalf("%s was not cleaned", r.DirName())
		}
	}
	if n := looks.Load(); n > 10*logs {
		t.Errorf("the cleaner asked %d times for the high watermark of one of %d logs, want at most ten times for each", n, logs)
	}
}

// A slow checkpoint in the background may end after the cleaner has made a later one, and has
// cleaned up to it. Recovery would take the gaps past the older point for lost records.
func TestAnOlderCheckpointDoesNotLowerTheRecoveryPoint(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, compactedOptions(fs))
	defer d.Close()
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	r := d.replicasByName()[0]
	appendKeyed(t, r.log, map[string]string{}, 5)
	older, err := checkpointLog(r)
	if err != nil {
		t.Fatal(err)
	}
	appendKeyed(t, r.log, map[string]string{}, 60)
	d.CleanNow()
	if err := d.maintainer.noteCheckpoints([]checkpointResult{*older}); err != nil {
		t.Fatal(err)
	}
	points, err := readCheckpoint(fs, d.Dir()+"/"+format.RecoveryPointFile, &Report{})
	if got, cleanedTo := points[firstReplica.DirName()], r.log.CleanedTo(); err != nil || got < cleanedTo || cleanedTo <= 5 {
		t.Errorf("the stored recovery point is %d (%v), and the log is cleaned up to %d; want a point that is not below that", got, err, cleanedTo)
	}
}
