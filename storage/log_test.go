package storage

import (
	"bytes"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

func TestAppendedBatchesAreReadBack(t *testing.T) {
	for _, fs := range []vfs.FS{testFS(t), vfs.OS} {
		c := testConfig(fs, &testCheckpointStore{})
		if fs == vfs.OS {
			c.Dir = t.TempDir() + "/t-0"
		}
		l, _, err := Open(c, Options{SegmentBytes: 4096, IndexInterval: 200})
		if err != nil {
			t.Fatal(err)
		}
		var want []byte
		for i := range 200 {
			b := testBatch{records: int32(i%3 + 1), valueBytes: i % 50, timestamp: wire.Timestamp(i)}.encode()
			if _, code, err := l.AppendAsLeader(Append{Batches: b, LeaderEpoch: 3}); code != 0 || err != nil {
				t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
			}
			want = append(want, b...)
		}
		for _, max := range []int{1, 100, 333, 5000, 1 << 20} {
			if got := readAll(t, l, 0, l.End(), max); !bytes.Equal(got, want) {
				t.Fatalf("reads of at most %d bytes returned %d bytes, want %d; the first difference is at byte %d", max, len(got), len(want), firstDifference(got, want))
			}
		}
		if len(l.currentSegments()) < 3 {
			t.Fatalf("log has %d segments, want at least 3", len(l.currentSegments()))
		}
		if err := l.Sync(); err != nil || l.Durable() != l.End() {
			t.Fatalf("after a sync, records are durable up to %d of %d (%v); want all", l.Durable(), l.End(), err)
		}
		if got := readAll(t, l, 0, l.End(), 333); !bytes.Equal(got, want) {
			t.Fatal("read other bytes after a sync, want those that were appended")
		}
		end := l.End()
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		c.Kept = Kept{RecoveryPoint: end, Clean: true, Started: true}
		l, r, err := Open(c, Options{SegmentBytes: 4096, IndexInterval: 200})
		if err != nil || r.BytesRead != 0 || r.Suspect != "" {
			t.Fatalf("Open after a clean stop returned %+v, %v; want nothing read, and not suspect", r, err)
		}
		if got := readAll(t, l, 0, l.End(), 333); !bytes.Equal(got, want) {
			t.Fatal("read other bytes after a clean stop, want those that were appended")
		}
		c.Kept = Kept{Started: true}
		l, r, err = Open(c, Options{SegmentBytes: 4096, IndexInterval: 200})
		if err != nil || r.BytesRead == 0 || r.BytesCut != 0 || r.Suspect != "" || l.End() != end {
			t.Fatalf("Open without a recovery point returned %+v, %v, and the log ends at %d; want all records read, none cut, and the end %d", r, err, l.End(), end)
		}
		if got := readAll(t, l, 0, l.End(), 333); !bytes.Equal(got, want) {
			t.Fatal("read other bytes after a recovery, want those that were appended")
		}
	}
}

// BytesFrom returns the size of the records from an offset on, also across segments. The result may
// be too large by up to one index interval and one batch. At the end of the log it returns 0.
func TestBytesFrom(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentBytes: 4096, IndexInterval: 200})
	for i := range 200 {
		mustAppend(t, l, testBatch{records: int32(i%3 + 1), valueBytes: i % 50, timestamp: wire.Timestamp(i)})
	}
	const batchSize = 300 // no batch of this test is larger
	for o := range l.End() {
		exact := int64(len(readAll(t, l, o, l.End(), 1<<20)))
		if got := l.BytesFrom(o); got < exact || got > exact+200+batchSize {
			t.Fatalf("BytesFrom(%d) = %d, want %d to %d", o, got, exact, exact+200+batchSize)
		}
	}
	if l.BytesFrom(0) != l.Size() || l.BytesFrom(l.End()) != 0 {
		t.Errorf("BytesFrom(0) = %d, want %d; BytesFrom(End) = %d, want 0", l.BytesFrom(0), l.Size(), l.BytesFrom(l.End()))
	}
}

// After an unclean election, a follower must cut off the records that the new leader does not have.
// If the follower's oldest records were deleted before, the cut may be below the start of its log:
// here the log starts at offset 8, and is cut at 5. The start is then lowered to the new end (as in
// Kafka's UnifiedLog.truncateTo), and the log takes the new leader's records from that offset on.
func TestTruncationBelowTheStartMovesTheStart(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{})
	for range 10 {
		mustAppend(t, l, testBatch{})
	}
	if code, err := l.SetLogStart(8); code != wire.ErrNone || err != nil {
		t.Fatalf("SetLogStart returned %v, %v; want no error", code, err)
	}
	if end, err := l.Truncate(5); end != 5 || err != nil {
		t.Fatalf("Truncate returned %v, %v; want 5", end, err)
	}
	if l.Start() != 5 || l.End() != 5 || k.kept.LogStart != 5 {
		t.Fatalf("log is from %d to %d, and the keeper has start %d; want 5 for all", l.Start(), l.End(), k.kept.LogStart)
	}
	mustAppend(t, l, testBatch{})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l, r := testLog(t, fs, k, Options{})
	if l.Start() != 5 || l.End() != 6 || r.Suspect != "" {
		t.Fatalf("opened again, the log is from %d to %d (%+v); want 5 to 6, not suspect", l.Start(), l.End(), r)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// With durability=replicated, an append requests no sync. When the topic is switched to
// durability=fsync, the records that were appended before must be synced. Otherwise a producer
// that waits for them waits until the next append.
func TestASwitchToFsyncSyncsEarlierRecords(t *testing.T) {
	k := &testCheckpointStore{}
	c := testConfig(testFS(t), k)
	requested := 0
	c.Schedule = func(l *Log) { requested++ }
	l, _, err := Open(c, Options{Replicated: true})
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, testBatch{})
	if requested != 0 {
		t.Fatal("an append requested a sync; want none with durability=replicated")
	}
	if err := l.SetOptions(Options{}); err != nil {
		t.Fatal(err)
	}
	if requested != 1 || l.RunSync() || l.Durable() != 1 {
		t.Fatalf("%d syncs were requested, and records are durable up to %d; want 1 and 1", requested, l.Durable())
	}
	if err := l.SetOptions(Options{}); err != nil || requested != 1 {
		t.Fatalf("%d syncs were requested (%v); want no second one", requested, err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// Records that go through the write-ahead log are at first only in the page cache of the segment's
// file. The log soon makes the kernel write them to the disk, in small portions. Otherwise a
// checkpoint would have to write all of them at once. No portion is started while the write-ahead
// log writes records that a producer waits for. When many records are appended in a short time, the
// portions are larger.
func TestAppendsInTheWALAreWrittenBack(t *testing.T) {
	k := &testCheckpointStore{}
	fs := testFS(t)
	c := testConfig(fs, k)
	c.WAL = wal.New(wal.Options{FS: fs, Dir: "/data"})
	// The write-ahead log's goroutine uses these variables too.
	var requested atomic.Int64 // number of requested syncs
	var now atomic.Int64       // in milliseconds
	c.Schedule = func(l *Log) {
		if l.wal.walEnd != noOffset && l.Durable() < l.End() {
			t.Error("a sync was requested while the write-ahead log had records to write; want the request after they are written")
		}
		requested.Add(1)
	}
	c.Now = func() time.Time { return time.UnixMilli(now.Load()) }
	l, _, err := Open(c, Options{})
	if err != nil {
		t.Fatal(err)
	}
	// add appends a batch, and returns when the batch is durable.
	add := func(size int) {
		t.Helper()
		mustAppend(t, l, testBatch{valueBytes: size})
		for deadline := wait.NewDeadline(t); l.Durable() < l.End(); runtime.Gosched() {
			deadline.Check("the log is durable up to %d, want %d", l.Durable(), l.End())
			if l.wal.walEnd != l.End() {
				l.RunSync()
			}
		}
	}
	// The write-ahead log refuses the first batches, because it has no file yet. The loop ends when
	// it has taken a batch.
	for deadline := wait.NewDeadline(t); l.wal.walEnd != l.End() || l.End() == 0; {
		deadline.Check("the write-ahead log has refused all %d batches", l.End())
		add(0)
		// The batches are small and come slowly, so that they do not fill a portion.
		<-time.After(time.Millisecond)
	}
	l.RunSync() // calls startWriteback for the records so far
	l.wal.minWriteback = minWritebackBytes
	for _, portion := range []int{minWritebackBytes, largeWritebackBytes, minWritebackBytes} {
		// A portion smaller than largeWritebackBytes is started only when writebackInterval has
		// passed since the last one.
		if portion == minWritebackBytes {
			now.Add(writebackInterval.Milliseconds())
		}
		before, from := requested.Load(), l.wal.writebackEnd
		// Each of these batches has at most 8 KiB: a value of 8 KiB less 200 bytes, and less than
		// 200 bytes besides the value. So they do not fill the portion. The last batch does: its
		// value has 200 bytes more for each 8 KiB of the portion.
		for range portion/(8<<10) - 1 {
			add(8<<10 - 200)
		}
		if requested.Load() != before {
			t.Fatalf("a sync was requested before %d bytes were appended; want none", portion)
		}
		add(8<<10 + 200*portion/(8<<10))
		// The write-ahead log's goroutine requests the sync after it has reported the records
		// as durable.
		wait.Until(t, "a sync is requested", func() bool { return requested.Load() != before })
		if l.RunSync() || requested.Load() != before+1 {
			t.Errorf("%d syncs were requested, want 1", requested.Load()-before)
		}
		if size := l.activeLocked().Size(); l.wal.writebackEnd != size&^4095 || size < from+int64(portion) {
			t.Errorf("startWriteback went from %d to %d of %d bytes; want it to go to the last full page", from, l.wal.writebackEnd, size)
		}
	}
	// After the partition's log was closed, a report of the write-ahead log requests no sync:
	// nothing waits for that sync any more.
	l.wal.writebackDue.Store(true)
	generation := l.wal.walReports.generation
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	before := requested.Load()
	if l.wal.walDurable(l.End(), generation); requested.Load() != before {
		t.Error("a closed log requested a sync; want none")
	}
	if err := c.WAL.Close(); err != nil {
		t.Fatal(err)
	}
}

// A truncation may leave the active segment empty. The next append must not start another segment,
// even if a limit is exceeded: that segment would begin at the same offset, and have the same file.
func TestAnEmptySegmentIsNotRolled(t *testing.T) {
	for name, c := range map[string]struct {
		o    Options
		size int
	}{
		"an index without room for an entry": {Options{IndexBytes: 12}, 10},
		"a batch larger than any segment":    {Options{SegmentBytes: 1024}, 2000},
	} {
		fs, k := testFS(t), &testCheckpointStore{}
		l, _ := testLog(t, fs, k, c.o)
		var all []byte
		add := func(from, to wire.Offset) {
			t.Helper()
			for o := from; o < to; o++ {
				b := batch.Header(testBatch{valueBytes: c.size, timestamp: wire.Timestamp(o)}.encode())
				b.SetBaseOffset(o)
				b.SetLeaderEpoch(1)
				if _, code, err := l.AppendAsFollower(b); code != 0 || err != nil {
					t.Fatalf("%s: AppendAsFollower returned %v, %v; want no error", name, code, err)
				}
				all = append(all, b...)
			}
		}
		add(0, 3)
		size := len(all) / 3
		for _, to := range []wire.Offset{2, 0} {
			if end, err := l.Truncate(to); end != to || err != nil {
				t.Fatalf("%s: Truncate returned %v, %v; want %d", name, end, err, to)
			}
			all = all[:int(to)*size]
			add(to, to+3)
		}
		for i, s := range l.currentSegments() {
			if i > 0 && s.Base <= l.currentSegments()[i-1].Base {
				t.Fatalf("%s: a segment that starts at offset %d follows one that starts at offset %d; want ascending offsets", name, s.Base, l.currentSegments()[i-1].Base)
			}
		}
		if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, all) || l.Size() != int64(len(all)) {
			t.Fatalf("%s: read %d bytes, and Size is %d; want %d for both; the first difference is at byte %d", name, len(got), l.Size(), len(all), firstDifference(got, all))
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if l, _ = testLog(t, fs, k, c.o); l.End() != 3 || !bytes.Equal(readAll(t, l, 0, 3, 1<<20), all) {
			t.Fatalf("%s: opened again, the log ends at %d; want 3, and the records as before", name, l.End())
		}
	}
}

// After records were deleted, BatchOfMaxTimestampFrom returns the batch with the largest timestamp
// among the remaining ones, even if a deleted record of the same segment had a larger one.
func TestMaxTimestampOfTheRemainingRecords(t *testing.T) {
	for _, segmentBytes := range []int32{1 << 20, 1024} {
		l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentBytes: segmentBytes})
		times := []wire.Timestamp{900, 500, 800, 800, 300, 700}
		for _, at := range times {
			mustAppend(t, l, testBatch{timestamp: at, valueBytes: 400})
		}
		for from, want := range []wire.Offset{0, 2, 2, 3, 5, 5} { // want is the offset of the batch
			for _, deleted := range []bool{false, true} {
				requested := wire.Offset(from)
				if deleted {
					if _, err := l.SetLogStart(wire.Offset(from)); err != nil {
						t.Fatal(err)
					}
					requested = 0
				}
				s, err := l.BatchOfMaxTimestampFrom(requested)
				if err != nil || s.Len() == 0 {
					t.Fatalf("from %d: %d bytes, %v; want a batch", from, s.Len(), err)
				}
				b := make([]byte, s.Len())
				if _, err := s.ReadInto(b); err != nil {
					t.Fatal(err)
				}
				s.Release()
				if got := batch.Header(b).BaseOffset(); got != want {
					t.Errorf("segments of %d bytes, records from %d on (the others deleted: %v): got the batch at %d, want that at %d", segmentBytes, from, deleted, got, want)
				}
			}
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	}
}
