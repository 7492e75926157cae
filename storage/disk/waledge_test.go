package disk

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// hooked is a file system that calls a function before each operation.
type hooked struct {
	vfs.FS
	mu   sync.Mutex
	hook func(op vfs.Op, name string) error
}

func newHooked(fs vfs.FS) *hooked {
	h := &hooked{}
	h.FS = vfs.Inject(fs, func(op vfs.Op, name string) error {
		h.mu.Lock()
		f := h.hook
		h.mu.Unlock()
		if f != nil {
			return f(op, name)
		}
		return nil
	})
	return h
}

// setHook sets the function that is called before each operation.
func (h *hooked) setHook(f func(op vfs.Op, name string) error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hook = f
}

func isSegment(name string) bool { return strings.HasSuffix(name, ".log") }
func isWAL(name string) bool     { return strings.Contains(name, "kraftgo.wal.") }

func walOptions(fs vfs.FS) Options {
	o := options(fs)
	o.WALBytes, o.WALFileBytes, o.CheckpointInterval, o.RetentionInterval = 256<<10, 16<<10, time.Hour, time.Hour
	return o
}

// appendNumbered appends a batch whose number is its offset.
func appendNumbered(t *testing.T, l *storage.Log, size int) {
	t.Helper()
	if _, code, err := l.AppendAsLeader(storage.Append{Batches: numberedBatch(int(l.End()), size)}); code != 0 || err != nil {
		t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
	}
}

// waitDurable waits until all records of a log are durable.
func waitDurable(t *testing.T, l *storage.Log) {
	t.Helper()
	wait.Until(t, "all records are durable", func() bool { return l.Durable() == l.End() })
}

// appendThroughWAL appends until a record has become durable by the write-ahead log alone, without
// a sync of its segment.
func appendThroughWAL(t *testing.T, h *hooked, l *storage.Log) {
	t.Helper()
	var synced atomic.Bool
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpSync && isSegment(name) {
			synced.Store(true)
		}
		return nil
	})
	defer h.setHook(nil)
	deadline := wait.NewDeadline(t)
	for onlyInWAL := false; !onlyInWAL; onlyInWAL = !synced.Load() {
		deadline.Check("each append up to offset %d synced its segment, want one in the write-ahead log alone", l.End())
		synced.Store(false)
		appendNumbered(t, l, 0)
		waitDurable(t, l)
	}
}

// checkNumbered checks that the log has exactly the records that were appended with appendNumbered.
func checkNumbered(t *testing.T, l *storage.Log) {
	t.Helper()
	for o := l.Start(); o < l.End(); o++ {
		s, code, err := l.Read(o, 1, l.End(), true)
		if err != nil || code != 0 {
			t.Fatalf("read from offset %d returned %v, %v; want a batch", o, code, err)
		}
		b := make([]byte, s.Len())
		_, err = s.ReadInto(b)
		s.Release()
		// The first 8 bytes are the base offset, which the log has set.
		if err != nil || string(b[8:]) != string(numberedBatch(int(o), len(b)-batch.HeaderSize)[8:]) {
			t.Fatalf("batch at offset %d differs (%v), want the one that was appended", o, err)
		}
	}
}

func powerCut(m *vfs.Mem, seed uint64) *vfs.Mem { return m.Crash(rand.New(rand.NewPCG(seed, 0))) }

// If records are appended to a log during a checkpoint, the next checkpoint includes the log again.
// The records may be durable in the write-ahead log by then, so that no sync of their segment is
// requested. But the log's recovery point must rise above these records.
func TestACheckpointDuringAppendsIsFollowedByAnother(t *testing.T) {
	h := newHooked(newFS(t))
	d, _ := mustOpen(t, walOptions(h))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	var once sync.Once
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpSync && isSegment(name) {
			once.Do(func() { appendNumbered(t, l, 0) })
		}
		return nil
	})
	for i := range 2 {
		before := l.End()
		if err := d.CheckpointNow(); err != nil {
			t.Fatal(err)
		}
		if i == 0 && l.End() == before {
			t.Fatal("nothing was appended during the checkpoint; want a batch, or the test checks nothing")
		}
		waitDurable(t, l)
	}
	if point := d.mu.replicas[firstReplica.Key()].recoveryPoint; point != l.End() {
		t.Fatalf("recovery point %d, want the log end, %d", point, l.End())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// Records that are deleted before they were synced may be missing in the file after a power cut. So
// the records after them are durable only once the segment is synced.
func TestRecordsAfterUnsyncedDeletedOnesNeedASync(t *testing.T) {
	for seed := range uint64(20) {
		m := newFS(t)
		h := newHooked(m)
		o := walOptions(h)
		var scheduled []*storage.Log // logs that need a sync
		var mu sync.Mutex
		o.Schedule = func(l *storage.Log) { mu.Lock(); scheduled = append(scheduled, l); mu.Unlock() }
		syncNow := func() {
			mu.Lock()
			all := scheduled
			scheduled = nil
			mu.Unlock()
			for _, l := range all {
				for l.RunSync() {
				}
			}
		}
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica); err != nil {
			t.Fatal(err)
		}
		l := d.Log(firstReplica.Key())
		for range 100 { // enough for the log and the write-ahead log to have files
			appendNumbered(t, l, 0)
			syncNow()
			waitDurable(t, l)
		}
		// The write-ahead log may sync the segment at any time, to free its own files.
		var isSynced atomic.Bool
		h.setHook(func(op vfs.Op, name string) error {
			if op == vfs.OpSync && isSegment(name) {
				isSynced.Store(true)
			}
			return nil
		})
		appendNumbered(t, l, 200_000) // too large for a file of this write-ahead log, and too small to begin a bypass
		if l.Durable() == l.End() && !isSynced.Load() {
			t.Fatal("a large batch is durable before a sync of its segment; want it durable only after that")
		}
		if code, err := l.SetLogStart(l.End()); code != 0 || err != nil {
			t.Fatalf("SetLogStart returned %v, %v; want success", code, err)
		}
		appendNumbered(t, l, 0)
		wait.Until(t, "the last record is durable, or a sync is scheduled for it", func() bool { mu.Lock(); defer mu.Unlock(); return len(scheduled) > 0 || l.Durable() == l.End() })
		for range 1000 { // the write-ahead log may report the record as durable meanwhile
			runtime.Gosched()
		}
		durable := l.Durable()
		after := powerCut(m, seed)
		d2, _ := mustOpen(t, walOptions(after))
		if l2 := d2.Log(firstReplica.Key()); l2.End() < durable {
			t.Fatalf("seed %d: log ends at %d after the power cut, want at least %d, which was durable", seed, l2.End(), durable)
		} else {
			checkNumbered(t, l2)
		}
		syncNow()
		waitDurable(t, l)
		if err := errors.Join(d.Close(), d2.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// After a clean shutdown, the log has all records whose append succeeded, also if Close was running
// at that time.
func TestAppendsDuringCloseAreDurableOrRefused(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	d, _ := mustOpen(t, walOptions(h))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	accepted := 0
	var once sync.Once
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpCreate && strings.Contains(name, ".snapshot") {
			once.Do(func() {
				if _, _, err := l.AppendAsLeader(storage.Append{Batches: numberedBatch(int(l.End()), 0)}); err == nil {
					accepted++
				} else if !errors.Is(err, storage.ErrClosed) {
					t.Error(err)
				}
			})
		}
		return nil
	})
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	end := l.End()
	for seed := range uint64(10) {
		d2, r := mustOpen(t, walOptions(powerCut(m, seed)))
		if !r.Clean {
			t.Fatal("the report after the shutdown does not have Clean set, want it set")
		}
		l2 := d2.Log(firstReplica.Key())
		if l2.End() != end {
			t.Fatalf("%d appends accepted during Close: log end %d, want %d", accepted, l2.End(), end)
		}
		checkNumbered(t, l2)
		if err := d2.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A file of the write-ahead log has a name like kraftgo.wal.1, and the name of a partition's
// directory may begin in the same way. Such a directory does not count as a file of the write-ahead
// log, and a restart finds the partition's log.
func TestATopicWithTheNameOfTheWALsFiles(t *testing.T) {
	m := newFS(t)
	named := Replica{wire.TopicID{9}, "kraftgo.wal.", 0}
	d, _ := mustOpen(t, walOptions(m))
	if err := d.Add(named); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, named, 3)
	for _, after := range []*vfs.Mem{powerCut(m, 1), m} {
		if after == m {
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
		}
		reopened, _ := mustOpen(t, walOptions(after))
		if end := reopened.Log(named.Key()).End(); end != 3 {
			t.Errorf("log end %d, want 3", end)
		}
		if err := reopened.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The process is killed, and the power is cut while it starts again. Before the power cut, some
// records were in the write-ahead log and in the page cache, but not yet in the segments on disk.
// They survive.
func TestAPowerCutWhileStartingAfterAKill(t *testing.T) {
	for seed := range uint64(30) {
		m := newFS(t)
		h := newHooked(m)
		d, _ := mustOpen(t, walOptions(h))
		if err := d.Add(firstReplica, secondReplica); err != nil {
			t.Fatal(err)
		}
		ends := map[Replica]wire.Offset{}
		for _, r := range []Replica{firstReplica, secondReplica} {
			l := d.Log(r.Key())
			appendThroughWAL(t, h, l)
			for range 10 {
				appendNumbered(t, l, 500)
				waitDurable(t, l)
			}
			ends[r] = l.End()
		}
		h.setHook(func(vfs.Op, string) error { return errors.New("killed") })
		_ = d.Close()
		var after *vfs.Mem
		// With an even seed, the power is cut before a random operation. With an odd seed, it is
		// cut before the first sync of a segment.
		operationsLeft := rand.New(rand.NewPCG(seed, 1)).IntN(80)
		h.setHook(func(op vfs.Op, name string) error {
			if operationsLeft--; operationsLeft == 0 && seed%2 == 0 || isSegment(name) && op == vfs.OpSync && after == nil && seed%2 == 1 {
				after = powerCut(m, seed)
			}
			return nil
		})
		o := walOptions(h)
		o.Openers = 1
		d, r := mustOpen(t, o)
		h.setHook(nil)
		if r.Restored != 0 {
			t.Fatalf("%d bytes were restored after a kill, want none", r.Restored)
		}
		if after == nil {
			after = powerCut(m, seed)
		}
		d2, _ := mustOpen(t, walOptions(after))
		for r, end := range ends {
			l := d2.Log(r.Key())
			if l.End() != end || l.Suspect() != "" {
				t.Fatalf("seed %d: log ends at %d, suspect %q; want the end %d, and not suspect", seed, l.End(), l.Suspect(), end)
			}
			checkNumbered(t, l)
		}
		if err := errors.Join(d.Close(), d2.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// The kernel fails to write a segment in the background. The sync that reports this takes the
// directory offline. The next Open finds records in the page cache that never reached the disk. It
// takes them from the write-ahead log, if that still has them.
func TestAWriteThatFailedInTheBackground(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	o := walOptions(h)
	o.WALBytes, o.WALFileBytes = 4<<20, 1<<20 // enough room, so that nothing else syncs the segment
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	for range 10 {
		appendNumbered(t, l, 500)
		waitDurable(t, l)
	}
	end := l.End()
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpSync && isSegment(name) {
			m.LoseWrites()
			return syscall.EIO
		}
		return nil
	})
	if _, err := l.Checkpoint(); err == nil || d.Err() == nil {
		t.Fatalf("Checkpoint returned %v, and the directory has the error %v; want errors, since a sync failed", err, d.Err())
	}
	h.setHook(nil)
	_ = d.Close()
	d, r := mustOpen(t, walOptions(h))
	if !r.Lossy {
		t.Error("the report after a failed write does not have Lossy set, want it set")
	}
	after := powerCut(m, 1)
	d2, _ := mustOpen(t, walOptions(after))
	for _, d := range []*Disk{d, d2} {
		l := d.Log(firstReplica.Key())
		if l.End() != end || l.Suspect() != "" {
			t.Fatalf("log ends at %d, suspect %q (%d bytes were restored); want the end %d, and not suspect", l.End(), l.Suspect(), r.Restored, end)
		}
		checkNumbered(t, l)
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := m.Stat("/d/" + faultFile); err == nil {
		t.Error("the marker of the fault is still there after a successful Open; want it removed")
	}
}

// On a full disk a truncation succeeds, or it returns an error and the log stays in use.
func TestTruncationsOnAFullDisk(t *testing.T) {
	h := newHooked(newFS(t))
	d, _ := mustOpen(t, walOptions(h))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	// There is room for one file of the write-ahead log.
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpCreate && isWAL(name) && !strings.HasSuffix(name, ".1") {
			return syscall.ENOSPC
		}
		return nil
	})
	refused := 0
	for range 100 {
		for range 3 {
			appendNumbered(t, l, 0)
			waitDurable(t, l)
		}
		_, err := l.Truncate(l.End() - 1)
		if err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		if err != nil {
			refused++
		}
		waitDurable(t, l)
		checkNumbered(t, l)
	}
	h.setHook(nil)
	if _, err := l.Truncate(l.End() - 1); err != nil {
		t.Fatal(err)
	}
	if refused == 0 {
		t.Fatal("no truncation was refused; want some, or the test checks nothing")
	}
	if err := errors.Join(l.Err(), d.Close()); err != nil {
		t.Fatal(err)
	}
}

// A log that is set aside may be the only copy of its records. So none of them may be in the
// write-ahead log alone.
func TestAReplicaThatIsSetAsideHasAllRecordsInItsFiles(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	d, _ := mustOpen(t, walOptions(h))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	size := l.Size()
	if err := d.SetAside(firstReplica.Key()); err != nil {
		t.Fatal(err)
	}
	after := powerCut(m, 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := after.List("/d")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, asideSuffix) {
			continue
		}
		info, err := after.Stat(storage.SegmentFile("/d/"+name, 0))
		if err != nil || info.Size != size {
			t.Fatalf("the segment that was set aside has %d bytes, want %d (%v)", info.Size, size, err)
		}
		return
	}
	t.Fatalf("names in the log directory: %v; want the directory that was set aside among them", names)
}

// countingFS counts open files, and remembers the largest number.
type countingFS struct {
	vfs.FS
	open, maxOpen atomic.Int64
}

type countedFile struct {
	vfs.File
	of *countingFS
}

func (c *countingFS) count(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	n := c.open.Add(1)
	for highest := c.maxOpen.Load(); n > highest && !c.maxOpen.CompareAndSwap(highest, n); highest = c.maxOpen.Load() {
	}
	return &countedFile{f, c}, nil
}

func (c *countingFS) Open(name string) (vfs.File, error)       { return c.count(c.FS.Open(name)) }
func (c *countingFS) Create(name string) (vfs.File, error)     { return c.count(c.FS.Create(name)) }
func (c *countingFS) OpenDirect(name string) (vfs.File, error) { return c.count(c.FS.OpenDirect(name)) }
func (f *countedFile) Close() error                            { f.of.open.Add(-1); return f.File.Close() }

// Restoring from the write-ahead log opens few files at a time, however many segments there are.
func TestRestoreOpensFewFiles(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	o := walOptions(h)
	o.WALBytes, o.WALFileBytes = 8<<20, 1<<20
	d, _ := mustOpen(t, o)
	var all []Replica
	for i := range 200 {
		all = append(all, Replica{wire.TopicID{7}, "many", wire.Partition(i)})
	}
	if err := d.Add(all...); err != nil {
		t.Fatal(err)
	}
	ends := map[Replica]wire.Offset{}
	for _, r := range all {
		l := d.Log(r.Key())
		appendThroughWAL(t, h, l)
		ends[r] = l.End()
	}
	after := powerCut(m, 1)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	c := &countingFS{FS: after}
	o = walOptions(c)
	o.Openers, o.OpenFiles = 4, 8
	d, r := mustOpen(t, o)
	if r.Restored == 0 {
		t.Fatal("nothing was restored; want some bytes, or the test checks nothing")
	}
	if most := c.maxOpen.Load(); most > 60 { // there are 200 segments
		t.Fatalf("%d files were open at once, want at most 60", most)
	}
	for r, end := range ends {
		if l := d.Log(r.Key()); l.End() != end {
			t.Fatalf("%v ends at %d, want %d", r, l.End(), end)
		}
		checkNumbered(t, d.Log(r.Key()))
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if n := c.open.Load(); n != 0 {
		t.Fatalf("%d files are open after Close, want none", n)
	}
}

// An Open that fails at any operation leaves no file open. The next Open finds all records.
func TestAnOpenThatFailsLeavesNothingOpen(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	d, _ := mustOpen(t, walOptions(h))
	ends := map[Replica]wire.Offset{}
	for _, r := range []Replica{firstReplica, secondReplica} {
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		appendThroughWAL(t, h, d.Log(r.Key()))
		appendThroughWAL(t, h, d.Log(r.Key()))
		ends[r] = d.Log(r.Key()).End()
	}
	crashed := powerCut(m, 3)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	for n := 1; ; n++ {
		c := &countingFS{FS: powerCut(crashed, 1)}
		var operations atomic.Int64
		o := walOptions(vfs.Inject(c, func(op vfs.Op, name string) error {
			if operations.Add(1) == int64(n) {
				return syscall.EIO
			}
			return nil
		}))
		opened, _, err := Open(o)
		if err == nil {
			err = opened.Close()
		} else if open := c.open.Load(); open != 0 {
			t.Fatalf("operation %d: %d files are open after Open returned %v; want none", n, open, err)
		}
		d, _ := mustOpen(t, walOptions(c))
		for r, end := range ends {
			if l := d.Log(r.Key()); l.End() != end {
				t.Fatalf("operation %d: %v ends at %d, want %d", n, r, l.End(), end)
			}
			checkNumbered(t, d.Log(r.Key()))
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		if err == nil && operations.Load() < int64(n) {
			return
		}
	}
}

// A deleted replica no longer writes to its slot, which may belong to another replica by then.
func TestADeletedReplicaDoesNotWriteItsSlot(t *testing.T) {
	h := newHooked(newFS(t))
	o := walOptions(h)
	var clock atomic.Int64
	o.Now = func() time.Time { return time.UnixMilli(clock.Load()) }
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	entered, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpSync && isWAL(name) {
			once.Do(func() { close(entered); <-release })
		}
		return nil
	})
	// The keeper writes the durable offset of the log to the replica's slot. For records in the
	// write-ahead log, it does so only once in a while. Enough time has passed when the clock has
	// its new time.
	deletedKeeper := d.mu.replicas[firstReplica.Key()].keeper
	clock.Store(1e6)
	appendNumbered(t, l, 0)
	<-entered
	if err := d.Delete(firstReplica.Key()); err != nil {
		t.Fatal(err)
	}
	successor := Replica{wire.TopicID{9}, "successor", 0}
	if err := d.Add(successor); err != nil {
		t.Fatal(err)
	}
	if e := d.manifest.entries[successor.Key()]; e.slot != deletedKeeper.entry.slot {
		t.Fatalf("the new replica has slot %d, want that of the deleted one, %d", e.slot, deletedKeeper.entry.slot)
	}
	close(release)
	l2 := d.Log(successor.Key())
	appendThroughWAL(t, h, l2) // waits for a later write to the write-ahead log
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if n := deletedKeeper.data.Durable; n >= l.End() {
		t.Fatalf("the keeper of the deleted replica has the durable offset %d, want the one from before the deletion, below %d", n, l.End())
	}
}

// A truncation holds the mutex of its log while it waits for the write-ahead log. Meanwhile
// OnDurable may be called for another log, and may call methods of the log that is being truncated.
func TestOnDurableMayUseALogThatIsBeingTruncated(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	o := walOptions(h)
	var d *Disk
	var truncated atomic.Pointer[storage.Log]
	o.OnDurable = func(wire.TopicIDPartition, wire.Offset) {
		if l := truncated.Load(); l != nil {
			_, _ = l.Suspect(), l.Options()
		}
	}
	d, _ = mustOpen(t, o)
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	shrinking, busy := d.Log(firstReplica.Key()), d.Log(secondReplica.Key())
	appendThroughWAL(t, h, shrinking)
	appendThroughWAL(t, h, busy)
	truncated.Store(shrinking)
	for i := range 200 {
		appendThroughWAL(t, h, shrinking)
		done := make(chan error, 1)
		go func() { _, err := shrinking.Truncate(shrinking.End() - 1); done <- err }()
		appendNumbered(t, busy, 0)
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("round %d: Truncate still runs after 20 s, want it to return", i)
		}
		waitDurable(t, busy)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// When retention moves the start of a log, the new start is not durable yet. SetLogStart with the
// same offset makes it durable.
func TestSetLogStartAtTheStartIsDurable(t *testing.T) {
	for seed := range uint64(10) {
		m := newFS(t)
		o := options(m)
		o.LogOptions = func(Replica) storage.Options {
			return storage.Options{SegmentBytes: 1024, RetentionBytes: 1024, RetentionAge: storage.Unlimited}
		}
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica); err != nil {
			t.Fatal(err)
		}
		l := d.Log(firstReplica.Key())
		for range 12 {
			appendNumbered(t, l, 400)
		}
		waitDurable(t, l)
		if n, err := l.Retain(l.End()); n == 0 || err != nil {
			t.Fatalf("Retain returned %d, %v; want deleted segments", n, err)
		}
		if code, err := l.SetLogStart(l.Start()); code != 0 || err != nil {
			t.Fatalf("SetLogStart returned %v, %v; want success", code, err)
		}
		d2, _ := mustOpen(t, options(powerCut(m, seed)))
		if start := d2.Log(firstReplica.Key()).Start(); start != l.Start() {
			t.Fatalf("log starts at %d after the power cut, want %d", start, l.Start())
		}
		if err := errors.Join(d.Close(), d2.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// If all records of a log were deleted before a crash, Open removes its segments. If the power is
// cut meanwhile, the next Open does not find the log suspect.
func TestAPowerCutWhileAnEmptiedLogIsOpened(t *testing.T) {
	for n := 1; ; n++ {
		m := newFS(t)
		o := options(m) // no write-ahead log, and no syncs but those of checkpoints
		o.Openers, o.Schedule = 1, func(*storage.Log) {}
		o.LogOptions = func(Replica) storage.Options { return storage.Options{SegmentBytes: 1024} }
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica); err != nil {
			t.Fatal(err)
		}
		l := d.Log(firstReplica.Key())
		for range 12 {
			appendNumbered(t, l, 400)
		}
		if err := d.CheckpointNow(); err != nil {
			t.Fatal(err)
		}
		appendNumbered(t, l, 400)
		if code, err := l.SetLogStart(l.End()); code != 0 || err != nil {
			t.Fatalf("SetLogStart returned %v, %v; want success", code, err)
		}
		var after *vfs.Mem
		crashed := powerCut(m, uint64(n))
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		operations := 0
		h := newHooked(crashed)
		h.setHook(func(vfs.Op, string) error {
			if operations++; operations == n {
				after = powerCut(crashed, uint64(n))
			}
			return nil
		})
		o.FS = h
		if _, _, err := Open(o); err != nil {
			t.Fatal(err)
		}
		h.setHook(nil)
		if after == nil {
			return
		}
		d2, _ := mustOpen(t, walOptions(after))
		if l := d2.Log(firstReplica.Key()); l.Suspect() != "" || l.Start() != 13 || l.End() != 13 {
			t.Fatalf("operation %d: log start %d, log end %d (suspect: %s); want 13 and 13", n, l.Start(), l.End(), l.Suspect())
		}
		if err := d2.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Once a log has synced its own file, the write-ahead log may drop its records. They must be noted as
// durable by then. Otherwise recovery takes damage in the last batch for a torn write, and the
// replica may lead without a record that was acknowledged.
func TestASyncNotesWhatTheWALMadeDurable(t *testing.T) {
	h := newHooked(newFS(t))
	o, now := walOptions(h), time.Now()
	o.Now = func() time.Time { return now } // reports of the write-ahead log are noted only now and then
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	appendThroughWAL(t, h, l)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	if slot, err := d.offsets.read(0, firstReplica.Key()); err != nil || slot.Durable != l.End() {
		t.Errorf("the noted offset is %d (%v), want the log's end, %d", slot.Durable, err, l.End())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}
