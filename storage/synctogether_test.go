package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// logsFor opens one log for each keeper, all in one file system.
func logsFor(t *testing.T, fs vfs.FS, keepers []*testCheckpointStore) []*Log {
	t.Helper()
	logs := make([]*Log, len(keepers))
	for i, k := range keepers {
		c := testConfig(fs, k)
		c.Dir = fmt.Sprintf("/data/t-%d", i)
		var err error
		if logs[i], _, err = Open(c, Options{SegmentBytes: 1024}); err != nil {
			t.Fatal(err)
		}
	}
	return logs
}

// After SyncTogether, the records of all logs survive a power cut: those of a log that only has new
// records, and those of a log that has new segments too. SyncTogether calls syncAll only once.
func TestSyncTogether(t *testing.T) {
	fs := testFS(t)
	keepers := []*testCheckpointStore{{}, {}, {}}
	logs := logsFor(t, fs, keepers)
	for _, l := range logs {
		mustAppend(t, l, testBatch{valueBytes: 10})
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	mustAppend(t, logs[0], testBatch{valueBytes: 10})
	mustAppend(t, logs[1], testBatch{valueBytes: 20})
	for range 3 { // this log begins new segments
		mustAppend(t, logs[2], testBatch{valueBytes: 800})
	}
	calls := 0
	SyncTogether(logs, func() error {
		calls++
		for i := range logs {
			f, err := fs.Open(fmt.Sprintf("/data/t-%d/%020d.log", i, 0))
			if err != nil {
				return err
			}
			if err := errors.Join(f.Sync(), f.Close()); err != nil {
				return err
			}
		}
		return nil
	})
	var ends []wire.Offset
	for i, l := range logs {
		if ends = append(ends, l.End()); l.Durable() != l.End() {
			t.Errorf("log %d is durable up to %d, want %d", i, l.Durable(), l.End())
		}
	}
	if calls != 1 {
		t.Errorf("all files were synced %d times, want once", calls)
	}
	crashed := fs.Crash(rand.New(rand.NewPCG(1, 2)))
	for i, l := range logsFor(t, crashed, keepers) {
		if l.End() != ends[i] || l.Suspect() != "" {
			t.Errorf("after a power loss, log %d ends at offset %d, and the reason why it is suspect is %q; want it to end at offset %d, and not to be suspect", i, l.End(), l.Suspect(), ends[i])
		}
	}
}

// If syncAll fails, the logs that had unsynced records are closed, because these records may never
// reach the disk.
func TestSyncTogetherFails(t *testing.T) {
	logs := logsFor(t, testFS(t), []*testCheckpointStore{{}, {}})
	for _, l := range logs {
		mustAppend(t, l, testBatch{})
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	mustAppend(t, logs[0], testBatch{})
	bad := errors.New("bad sector")
	SyncTogether(logs, func() error { return bad })
	if !errors.Is(logs[0].Err(), bad) || logs[0].Durable() == logs[0].End() {
		t.Errorf("the log has the error %v, and is durable up to %d of %d; want it closed", logs[0].Err(), logs[0].Durable(), logs[0].End())
	}
	if logs[1].Err() != nil {
		t.Errorf("a log without new records was closed: %v", logs[1].Err())
	}
}
