package disk

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// oneBatch returns a batch that takes one offset. In place of a record it has ten zeros, since
// these tests read no records.
func oneBatch() []byte {
	b := make([]byte, batch.HeaderSize+10)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-batch.Overhead))
	b[16] = batch.Magic
	h := batch.Header(b)
	binary.BigEndian.PutUint64(b[43:], uint64(1<<64-1)) // no producer id
	binary.BigEndian.PutUint64(b[35:], 1000)            // maximum timestamp
	h.SetCRC()
	return b
}

// newFS returns a file system in memory with the durable, empty directory /d.
func newFS(t *testing.T) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	if err := m.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	if err := m.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	return m
}

// options returns options for the directory /d. The boot id is always the same, so each Open
// concludes that the machine was not restarted.
func options(fs vfs.FS) Options {
	return Options{
		Dir: "/d", FS: fs, BootID: func() string { return "boot-1" },
		Now: func() time.Time { return time.UnixMilli(5000) },
	}
}

func mustOpen(t *testing.T, o Options) (*Disk, Report) {
	t.Helper()
	d, r, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return d, r
}

// appendTo appends n batches of one offset each, and makes them durable.
func appendTo(t *testing.T, d *Disk, r Replica, n int) *storage.Log {
	t.Helper()
	l := d.Log(r.Key())
	if l == nil {
		t.Fatalf("the directory has no log of %v, want one", r)
	}
	for range n {
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: oneBatch()}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
		}
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	return l
}

var (
	firstReplica  = Replica{wire.TopicID{1}, "one", 0}
	secondReplica = Replica{wire.TopicID{1}, "one", 1}
)

func TestOpenAfterACleanShutdownReadsNoRecords(t *testing.T) {
	fs := newFS(t)
	d, r := mustOpen(t, options(fs))
	if !r.New || r.Lossy {
		t.Fatalf("report of a new directory: %+v; want New, and not Lossy", r)
	}
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 10)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d, r2 := mustOpen(t, options(fs))
	if !r2.Clean || r2.New || r2.UUID != r.UUID || len(r2.Replicas) != 2 {
		t.Fatalf("report after a clean shutdown: %+v; want Clean, the same UUID and 2 replicas", r2)
	}
	if rec := r2.Replicas[firstReplica.Key()]; rec.BytesRead != 0 || rec.Suspect != "" {
		t.Fatalf("recovery after a clean shutdown: %+v; want no bytes read", rec)
	}
	l := d.Log(firstReplica.Key())
	if l.End() != 10 || l.Durable() != 10 {
		t.Fatalf("log end %d, durable end %d; want 10 and 10", l.End(), l.Durable())
	}
	appendTo(t, d, firstReplica, 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestOpenAfterAPowerCutReadsOnlyFromTheCheckpoint(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 100)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 3)
	after := fs.Crash(rand.New(rand.NewPCG(1, 1)))
	o := options(after)
	o.BootID = func() string { return "boot-2" }
	d2, r := mustOpen(t, o)
	rec := r.Replicas[firstReplica.Key()]
	if r.Clean || !r.Lossy || rec.Suspect != "" {
		t.Fatalf("report after a power loss: %+v; want Lossy, and a log that is not suspect", r)
	}
	if want := int64(3 * len(oneBatch())); rec.BytesRead != want {
		t.Fatalf("read %d bytes, want %d", rec.BytesRead, want)
	}
	if l := d2.Log(firstReplica.Key()); l.End() != 103 {
		t.Fatalf("log end %d, want 103", l.End())
	}
	if err := errors.Join(d.Close(), d2.Close()); err != nil {
		t.Fatal(err)
	}
}

// A checkpoint costs I/Os for each log, so it waits longer for many. A recovery still reads a bounded amount.
func TestTheBytesOfACheckpointGrowWithItsLogs(t *testing.T) {
	o := options(newFS(t))
	o.Schedule = func(*storage.Log) {} // the test calls CheckpointNow
	o.CheckpointBytes = 8 << 20
	d, _ := mustOpen(t, o)
	defer d.Close()
	for _, c := range []struct {
		logs int
		want int64
	}{{1, 8 << 20}, {256, 16 << 20}, {600, 32 << 20}, {1, 8 << 20}} {
		for i := range c.logs {
			r := firstReplica
			r.Partition = wire.Partition(i)
			if err := d.Add(r); err != nil {
				t.Fatal(err)
			}
			appendTo(t, d, r, 1)
		}
		if err := d.CheckpointNow(); err != nil {
			t.Fatal(err)
		}
		if got := d.maintainer.checkpointBytes(); got != c.want {
			t.Errorf("after a checkpoint of %d logs, the next one waits for %d bytes, want %d", c.logs, got, c.want)
		}
	}
}

// A checkpoint begins when CheckpointBytes were appended, even if the interval is not over. So
// recovery never reads more than these bytes.
func TestManyAppendedBytesBringACheckpointForward(t *testing.T) {
	fs := newFS(t)
	o := options(fs)
	o.Schedule = func(*storage.Log) {} // the test calls RunMaintenance
	o.CheckpointBytes = 50 * int64(len(oneBatch()))
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	// sinceCheckpoint is how many batches are after the last checkpoint: recovery reads these.
	for i, tc := range []struct{ appended, sinceCheckpoint int }{{49, 49}, {1, 0}, {7, 7}, {42, 49}, {3, 0}, {1, 1}} {
		appendTo(t, d, firstReplica, tc.appended)
		d.RunMaintenance()
		d2, r := mustOpen(t, options(fs.Crash(rand.New(rand.NewPCG(1, 1)))))
		if got, want := r.Replicas[firstReplica.Key()].BytesRead, int64(tc.sinceCheckpoint*len(oneBatch())); got != want {
			t.Errorf("step %d: recovery read %d bytes, want %d", i, got, want)
		}
		if err := d2.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestSecondProcessIsRefused(t *testing.T) {
	for name, o := range map[string]Options{"memory": options(newFS(t)), "real": {Dir: t.TempDir()}} {
		t.Run(name, func(t *testing.T) {
			d, _ := mustOpen(t, o)
			if _, _, err := Open(o); !errors.Is(err, vfs.ErrLocked) {
				t.Fatalf("second Open returned %v, want ErrLocked", err)
			}
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
			d, _ = mustOpen(t, o)
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestListedReplicaWhoseFilesAreGoneIsSuspect(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 5)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if err := fs.RemoveAll("/d/one-0"); err != nil {
		t.Fatal(err)
	}
	d, r := mustOpen(t, options(fs))
	if r.Replicas[firstReplica.Key()].Suspect == "" {
		t.Fatal("the replica whose files are missing is not suspect; want it suspect")
	}
	if s := r.Replicas[secondReplica.Key()].Suspect; s != "" {
		t.Fatalf("the replica that never had a file is suspect (%s); want it not suspect", s)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d, r = mustOpen(t, options(fs))
	if r.Replicas[firstReplica.Key()].Suspect == "" {
		t.Fatal("the replica is not suspect after a restart; want it suspect until ClearSuspect")
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDeletedReplicaIsGoneAndItsNameIsFree(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 5)
	successor := Replica{wire.TopicID{9}, "one", 0}
	if err := d.Add(successor); !errors.Is(err, storage.ErrWrongTopic) {
		t.Fatalf("Add of another topic's replica returned %v, want ErrWrongTopic", err)
	}
	if err := d.Delete(firstReplica.Key()); err != nil {
		t.Fatal(err)
	}
	if err := d.Delete(firstReplica.Key()); !errors.Is(err, ErrUnknownReplica) {
		t.Fatalf("the second Delete returned %v, want ErrUnknownReplica", err)
	}
	if err := d.Add(successor); err != nil {
		t.Fatal(err)
	}
	if l := appendTo(t, d, successor, 2); l.End() != 2 {
		t.Fatalf("log end %d, want 2", l.End())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	// Open removes the files of deleted replicas at once, because the options have no delay for
	// that.
	d, r := mustOpen(t, options(fs))
	if len(r.Replicas) != 1 || d.Log(successor.Key()).End() != 2 {
		t.Fatalf("report after a restart: %+v; want the new replica alone, with 2 records", r)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("/d")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		if strings.HasSuffix(n, "-delete") {
			t.Errorf("the directory still has %s, want the deleted replica removed", n)
		}
	}
}

// Each replica has a slot in the offsets file. If a sync of this file fails, the slots of other
// replicas may be lost too, and the next sync would succeed nevertheless. So the directory goes
// offline.
func TestAFailedSyncOfTheSlotsTakesTheDiskOffline(t *testing.T) {
	var broken atomic.Bool
	fs := vfs.Inject(newFS(t), func(op vfs.Op, name string) error {
		if broken.Load() && op == vfs.OpSync && strings.HasSuffix(name, format.SlotsFile) {
			return syscall.EIO
		}
		return nil
	})
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 3)
	broken.Store(true)
	if _, err := d.Log(firstReplica.Key()).Truncate(1); !errors.Is(err, syscall.EIO) {
		t.Errorf("Truncate returned %v, want EIO", err)
	}
	if !errors.Is(d.Err(), ErrOffline) || !errors.Is(d.Err(), syscall.EIO) {
		t.Errorf("the directory has error %v, want ErrOffline after the failed sync", d.Err())
	}
	broken.Store(false)
	if err := d.Close(); !errors.Is(err, ErrOffline) {
		t.Errorf("Close returned %v, want ErrOffline", err)
	}
}

func TestFailedDiskGoesOfflineOnce(t *testing.T) {
	var broken atomic.Bool
	fs := vfs.Inject(newFS(t), func(op vfs.Op, name string) error {
		if broken.Load() && op == vfs.OpSync {
			return syscall.EIO
		}
		return nil
	})
	o := options(fs)
	var calls atomic.Int32
	o.OnOffline = func(error) { calls.Add(1) }
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 1)
	broken.Store(true)
	for _, r := range []Replica{firstReplica, secondReplica} {
		if _, _, err := d.Log(r.Key()).AppendAsLeader(storage.Append{Batches: oneBatch()}); err != nil && !errors.Is(err, storage.ErrClosed) {
			t.Fatal(err)
		}
		if err := d.Log(r.Key()).Sync(); err == nil {
			t.Fatal("Sync succeeded on a failed disk, want an error")
		}
	}
	if calls.Load() != 1 || !errors.Is(d.Err(), ErrOffline) || !errors.Is(d.Err(), syscall.EIO) {
		t.Fatalf("OnOffline was called %d times, and the directory has the error %v; want one call, and ErrOffline with EIO", calls.Load(), d.Err())
	}
	if _, _, err := d.Log(firstReplica.Key()).AppendAsLeader(storage.Append{Batches: oneBatch()}); !errors.Is(err, storage.ErrClosed) {
		t.Fatalf("append after the fault returned %v, want ErrClosed", err)
	}
	broken.Store(false)
	if err := d.Close(); !errors.Is(err, ErrOffline) {
		t.Fatalf("Close returned %v, want ErrOffline", err)
	}
	d, r := mustOpen(t, options(fs))
	if r.Clean {
		t.Fatal("the report after a fault has Clean set, want it not set")
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestTornManifestLineIsIgnoredAndDamageIsNot(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open("/d/" + format.ManifestFile)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("add AQAAAAAAAAAAAAAA"), size); err != nil {
		t.Fatal(err)
	}
	d, r := mustOpen(t, options(fs))
	if len(r.Replicas) != 2 {
		t.Fatalf("report with an incomplete last line: %+v; want 2 replicas", r)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if f, err = fs.Open("/d/" + format.ManifestFile); err != nil { // the last start has replaced the file
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{'x'}, 60); err != nil { // in the second of three lines
		t.Fatal(err)
	}
	if _, _, err := Open(options(fs)); !errors.Is(err, storage.ErrCorrupt) {
		t.Fatalf("Open with a corrupt manifest returned %v, want ErrCorrupt", err)
	}
}

// After a truncation, the checkpoint file still has the recovery point from before, which is above
// the new end of the log. That does not make the replica suspect.
func TestTruncationThenCrashIsNotSuspect(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 20)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	if end, err := l.Truncate(5); err != nil || end != 5 {
		t.Fatalf("Truncate(5) returned %d, %v; want 5", end, err)
	}
	for seed := range uint64(20) {
		d2, r := mustOpen(t, options(fs.Crash(rand.New(rand.NewPCG(seed, 2)))))
		rec := r.Replicas[firstReplica.Key()]
		if rec.Suspect != "" || d2.Log(firstReplica.Key()).End() != 5 {
			t.Fatalf("%+v, log end %d; want 5, and a log that is not suspect", rec, d2.Log(firstReplica.Key()).End())
		}
		if err := d2.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDeletedRecordsStayDeleted(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 20)
	if code, err := l.SetLogStart(7); code != 0 || err != nil {
		t.Fatalf("SetLogStart returned %v, %v; want success", code, err)
	}
	if code, _ := l.SetLogStart(21); code != wire.ErrOffsetOutOfRange {
		t.Fatalf("SetLogStart beyond the log end returned %v, want OFFSET_OUT_OF_RANGE", code)
	}
	d2, _ := mustOpen(t, options(fs.Crash(rand.New(rand.NewPCG(3, 3)))))
	if s := d2.Log(firstReplica.Key()).Start(); s != 7 {
		t.Fatalf("log start %d after a power loss, want 7", s)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	starts, err := readCheckpoint(fs, "/d/"+format.LogStartFile, &Report{})
	if err != nil || starts["one-0"] != 7 {
		t.Fatalf("start offsets in the checkpoint file: %v, %v; want 7 for one-0", starts, err)
	}
	if err := d2.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestOpensALogDirectoryOfKafka(t *testing.T) {
	dir := t.TempDir() + "/data"
	if err := os.CopyFS(dir, os.DirFS("../testdata/kafka-4.4")); err != nil {
		t.Fatal(err)
	}
	d, r := mustOpen(t, Options{Dir: dir})
	if !r.New || !r.Clean || r.Lossy {
		t.Fatalf("report of Kafka's directory: %+v; want New and Clean", r)
	}
	id, err := wire.ParseUUID("4mEQSjgHQDuDYDn0Ncx2Qw") // from partition.metadata
	if err != nil {
		t.Fatal(err)
	}
	sample := Replica{id, "sample", 0}
	if err := d.Add(sample); err != nil {
		t.Fatal(err)
	}
	l := d.Log(sample.Key())
	if l.End() != 161 || l.Durable() != 161 || l.Suspect() != "" {
		t.Fatalf("log end %d, durable end %d, suspect %q; want 161, and a log that is not suspect", l.End(), l.Durable(), l.Suspect())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if d, r = mustOpen(t, Options{Dir: dir}); !r.Clean || r.New || d.Log(sample.Key()).End() != 161 {
		t.Fatalf("report after a restart: %+v; want Clean, and 161 records", r)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestManyEmptyReplicasAreCheap(t *testing.T) {
	const n = 5000
	dir := t.TempDir()
	d, _ := mustOpen(t, Options{Dir: dir})
	replicas := make([]Replica, n)
	for i := range replicas {
		replicas[i] = Replica{wire.TopicID{2}, "many", wire.Partition(i)}
	}
	if err := d.Add(replicas...); err != nil {
		t.Fatal(err)
	}
	if files := d.files.Len(); files != 0 {
		t.Errorf("%d files are open for empty logs, want none", files)
	}
	names, err := os.ReadDir(dir)
	if err != nil || len(names) > 10 {
		t.Errorf("%d names in the directory, want at most 10: %v", len(names), err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d, r := mustOpen(t, Options{Dir: dir})
	if len(r.Replicas) != n || len(d.Replicas()) != n || !r.Clean {
		t.Fatalf("%d replicas after a restart, want 5000 and a clean shutdown", len(r.Replicas))
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// After SetAside, the directory does not have the replica any more, and a restart does not change
// that. All files of the replica are kept under another name.
func TestSetAsideKeepsTheFiles(t *testing.T) {
	fs := newFS(t)
	d, _ := mustOpen(t, options(fs))
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 2)
	if err := d.SetAside(firstReplica.Key()); err != nil {
		t.Fatal(err)
	}
	if err := d.SetAside(firstReplica.Key()); !errors.Is(err, ErrUnknownReplica) {
		t.Fatalf("SetAside returned %v, want ErrUnknownReplica", err)
	}
	for range 2 {
		if d.Log(firstReplica.Key()) != nil || d.Log(secondReplica.Key()) == nil {
			t.Fatalf("replicas %v, want only the second", d.Replicas())
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		names, err := fs.List("/d")
		if err != nil {
			t.Fatal(err)
		}
		kept := slices.IndexFunc(names, func(n string) bool {
			return strings.HasPrefix(n, firstReplica.DirName()+".") && strings.HasSuffix(n, "-aside")
		})
		if kept < 0 {
			t.Fatalf("names in the log directory: %v; want the directory that was set aside among them", names)
		}
		if files, err := fs.List("/d/" + names[kept]); err != nil || !slices.ContainsFunc(files, func(n string) bool { return strings.HasSuffix(n, ".log") }) {
			t.Fatalf("files in the directory that was kept: %v, %v; want a segment", files, err)
		}
		d, _ = mustOpen(t, options(fs))
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// After an operator has swapped directories, each directory has the files of another replica. The
// replicas are suspect until their logs were emptied and filled again.
func TestSwappedDirectoriesAreSuspect(t *testing.T) {
	for _, clean := range []bool{true, false} {
		fs := newFS(t)
		d, _ := mustOpen(t, options(fs))
		list := []Replica{{wire.TopicID{7}, "t", 0}, {wire.TopicID{7}, "t", 1}, {wire.TopicID{8}, "u", 0}}
		for i, r := range list {
			if err := d.Add(r); err != nil {
				t.Fatal(err)
			}
			l := appendTo(t, d, r, 5+i)
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
		}
		if clean {
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
		} else {
			fs = fs.Crash(rand.New(rand.NewPCG(4, 4)))
		}
		root := options(fs).Dir + "/"
		for _, names := range [][2]string{{"t-0", "aside"}, {"t-1", "t-0"}, {"u-0", "t-1"}, {"aside", "u-0"}} {
			if err := fs.Rename(root+names[0], root+names[1]); err != nil {
				t.Fatal(err)
			}
		}
		d, report := mustOpen(t, options(fs))
		for _, r := range list {
			if report.Replicas[r.Key()].Suspect == "" && d.Log(r.Key()).Suspect() == "" {
				t.Fatalf("%v is not suspect (clean shutdown: %v); want it suspect", r, clean)
			}
			l := d.Log(r.Key())
			if l.Intact() != 0 {
				t.Errorf("%v: intact up to %d, want 0", r, l.Intact())
			}
			if err := l.TruncateFullyAndStartAt(0); err != nil {
				t.Fatal(err)
			}
			appendTo(t, d, r, 3)
			if err := errors.Join(l.Sync(), l.ClearSuspect()); err != nil {
				t.Fatal(err)
			}
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		d, report = mustOpen(t, options(fs))
		for _, r := range list {
			if report.Replicas[r.Key()].Suspect != "" || d.Log(r.Key()).End() != 3 {
				t.Errorf("%v after it was filled again: %+v; want 3 records, and a log that is not suspect", r, report.Replicas[r.Key()])
			}
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// After a power cut, records may be lost, and every Open reports that with Report.Lossy. Only
// ClearLossMarker ends these reports. They go on if the process is killed after the first Open, and
// also after a clean shutdown.
func TestALossIsReportedUntilItsMarkerIsRemoved(t *testing.T) {
	fs := newFS(t)
	o := options(fs)
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	o.BootID = func() string { return "boot-2" }
	for range 2 { // each process is killed before it could report the loss
		o.FS = fs.Crash(rand.New(rand.NewPCG(1, 1)))
		fs = o.FS.(*vfs.Mem)
		var r Report
		if d, r = mustOpen(t, o); !r.Lossy {
			t.Fatal("the report after a power loss does not have Lossy set, want it set")
		}
	}
	if err := d.Close(); err != nil { // a clean shutdown does not end the reports either
		t.Fatal(err)
	}
	d, r := mustOpen(t, o)
	if !r.Lossy {
		t.Fatal("the report after a clean shutdown does not have Lossy set; want it set until ClearLossMarker")
	}
	for range 2 { // the second call finds no marker
		if err := d.ClearLossMarker(); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if _, r = mustOpen(t, o); r.Lossy {
		t.Fatal("the report after ClearLossMarker has Lossy set, want it not set")
	}
}

// The checkpoint files identify a replica by the name of its topic. The offsets of a deleted topic
// must not be used for a new topic with the same name. Otherwise the new replica would be suspect,
// since it lacks the records of the deleted one.
func TestANewTopicWithAnOldNameStartsEmpty(t *testing.T) {
	fs := newFS(t)
	o := options(fs)
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 100)
	if code, err := d.Log(firstReplica.Key()).SetLogStart(40); code != wire.ErrNone || err != nil {
		t.Fatalf("SetLogStart returned %v, %v; want success", code, err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d, _ = mustOpen(t, o)
	if err := d.Delete(firstReplica.Key()); err != nil {
		t.Fatal(err)
	}
	successor := firstReplica
	successor.TopicID = wire.UUID{99}
	if err := d.Add(successor); err != nil {
		t.Fatal(err)
	}
	checkEmpty := func(d *Disk, when string) {
		t.Helper()
		if l := d.Log(successor.Key()); l.Suspect() != "" || l.Start() != 0 || l.End() != 0 {
			t.Fatalf("%s: suspect %q, start %d, end %d; want an empty log", when, l.Suspect(), l.Start(), l.End())
		}
	}
	checkEmpty(d, "at first")
	o.FS = fs.Crash(rand.New(rand.NewPCG(1, 1)))
	after, _ := mustOpen(t, o)
	checkEmpty(after, "after a power loss")
	if err := errors.Join(d.Close(), after.Close()); err != nil {
		t.Fatal(err)
	}
	after, _ = mustOpen(t, o)
	checkEmpty(after, "after a clean stop")
	appendTo(t, after, successor, 3)
	if err := after.Close(); err != nil {
		t.Fatal(err)
	}
	after, _ = mustOpen(t, o)
	if l := after.Log(successor.Key()); l.Suspect() != "" || l.End() != 3 {
		t.Fatalf("after 3 appends: suspect %q, end %d; want 3, and a log that is not suspect", l.Suspect(), l.End())
	}
	if err := after.Close(); err != nil {
		t.Fatal(err)
	}
}

// AddLost is called for replicas that are known to have had records. If the directory does not have
// such a replica, its records were lost. The new log is suspect, also after a restart. Otherwise
// the empty replica could be elected leader while another replica has all records.
func TestALostReplicaIsSuspect(t *testing.T) {
	fs := newFS(t)
	o := options(fs)
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	lost := firstReplica
	lost.Partition++
	if err := d.AddLost(firstReplica, lost); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if s := d.Log(firstReplica.Key()).Suspect(); s != "" {
			t.Errorf("the replica that the directory has is suspect (%s); want it not suspect", s)
		}
		if d.Log(lost.Key()).Suspect() == "" {
			t.Error("the lost replica is not suspect; want it suspect")
		}
		o.FS = o.FS.(*vfs.Mem).Crash(rand.New(rand.NewPCG(1, 1)))
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		d, _ = mustOpen(t, o)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// A damaged segment affects only its own log. OnDamage is called, and the directory stays online.
func TestADamagedSegmentAffectsOnlyItsLog(t *testing.T) {
	fs := newFS(t)
	o := options(fs)
	var damaged []wire.TopicIDPartition
	o.LogOptions = func(Replica) storage.Options { return storage.Options{SegmentBytes: 1024, RetentionAge: time.Hour} }
	o.Schedule = func(*storage.Log) {} // the test calls CheckpointNow
	o.OnDamage = func(key wire.TopicIDPartition, _ Damage) { damaged = append(damaged, key) }
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 40)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(storage.SegmentFile("/d/one-0", 0))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, 16); err != nil { // the magic byte of the first batch
		t.Fatal(err)
	}
	d, _ = mustOpen(t, o)
	appendTo(t, d, firstReplica, 1)
	err = d.CheckpointNow() // also applies retention, which finds the damage
	d.mender.mendDue()
	if err != nil || d.Err() != nil || len(damaged) != 1 || damaged[0] != firstReplica.Key() {
		t.Fatalf("checkpoint: %v; directory: %v; OnDamage was called for %v, want the corrupt replica", err, d.Err(), damaged)
	}
	appendTo(t, d, secondReplica, 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// A replica is deleted while a checkpoint that includes it is written. Its slot goes to a replica
// of a new topic with the same name. The checkpoint must not write to that slot any more.
// Otherwise, after a crash, the new replica would get the log start of the deleted one, offset 10,
// and its recovery point, offset 15. But the new replica has only the offsets 0 to 4.
func TestACheckpointDoesNotWriteTheSlotOfADeletedReplica(t *testing.T) {
	var d *Disk
	successor := Replica{wire.TopicID{9}, firstReplica.Topic, firstReplica.Partition}
	deleteDuringCheckpoint := false
	mem := newFS(t)
	fs := vfs.Inject(mem, func(op vfs.Op, name string) error {
		// This is the last file that a checkpoint writes.
		if deleteDuringCheckpoint && op == vfs.OpRename && strings.HasPrefix(name, "/d/"+format.LogStartFile) {
			deleteDuringCheckpoint = false
			if err := errors.Join(d.Delete(firstReplica.Key()), d.Add(successor)); err != nil {
				t.Fatal(err)
			}
			appendTo(t, d, successor, 5)
		}
		return nil
	})
	o := options(fs)
	o.Schedule = func(*storage.Log) {}
	d, _ = mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 20)
	if _, err := l.Truncate(15); err != nil {
		t.Fatal(err)
	}
	if _, err := l.SetLogStart(10); err != nil {
		t.Fatal(err)
	}
	deleteDuringCheckpoint = true
	if err := d.CheckpointNow(); err != nil || deleteDuringCheckpoint {
		t.Fatalf("CheckpointNow returned %v, and the replica was deleted meanwhile: %v; want no error, and true", err, !deleteDuringCheckpoint)
	}
	d2, r := mustOpen(t, options(mem.Crash(rand.New(rand.NewPCG(1, 1)))))
	if l := d2.Log(successor.Key()); l.Start() != 0 || l.End() != 5 || l.Suspect() != "" {
		t.Fatalf("log start %d, log end %d, %+v; want 0 and 5, and a log that is not suspect", l.Start(), l.End(), r.Replicas[successor.Key()])
	}
	if err := errors.Join(d.Close(), d2.Close()); err != nil {
		t.Fatal(err)
	}
}

// If a full disk has no room for a checkpoint, the directory stays online, and recovery reads from
// the last checkpoint on. The checkpoint is written once there is room.
func TestACheckpointWithoutRoomIsRetried(t *testing.T) {
	const before, after = 10, 7 // batches before and after the last checkpoint that succeeds
	for _, file := range []string{"index", "leader-epoch", "snapshot", format.RecoveryPointFile, format.LogStartFile} {
		mem, full := newFS(t), false
		o := options(vfs.Inject(mem, func(op vfs.Op, name string) error {
			if full && (op == vfs.OpCreate || op == vfs.OpWrite) && strings.Contains(name, file) {
				return syscall.ENOSPC
			}
			return nil
		}))
		now := time.UnixMilli(5000)
		o.Now = func() time.Time { return now }
		o.Schedule = func(*storage.Log) {} // the test calls RunMaintenance
		o.LogOptions = func(Replica) storage.Options { return storage.Options{IndexInterval: 100} }
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica, secondReplica); err != nil {
			t.Fatal(err)
		}
		// maintain runs a checkpoint. After a power cut, recovery must then read wantRead batches.
		maintain := func(wantRead int) {
			t.Helper()
			now = now.Add(time.Minute)
			if d.RunMaintenance(); d.Err() != nil {
				t.Fatalf("without room for %s, the directory has the error %v; want it online", file, d.Err())
			}
			d2, r := mustOpen(t, options(mem.Crash(rand.New(rand.NewPCG(1, 1)))))
			rec := r.Replicas[firstReplica.Key()]
			if end := d.Log(firstReplica.Key()).End(); d2.Log(firstReplica.Key()).End() != end || rec.Suspect != "" || rec.BytesRead != int64(wantRead*len(oneBatch())) {
				t.Errorf("without room for %s: log end %d of %d, %+v; want %d batches read", file, d2.Log(firstReplica.Key()).End(), end, rec, wantRead)
			}
			if err := d2.Close(); err != nil {
				t.Fatal(err)
			}
		}
		appendTo(t, d, firstReplica, before)
		maintain(0)
		l := appendTo(t, d, firstReplica, after)
		// A new epoch makes the checkpoint write the file of the leader epochs too.
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: oneBatch(), LeaderEpoch: 1}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
		}
		full = true
		want := after + 1
		if file == format.LogStartFile { // the recovery points are already written then
			want = 0
		}
		maintain(want)
		maintain(want)
		full = false
		maintain(0)
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
