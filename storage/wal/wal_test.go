package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

var (
	testDirectoryID = wire.UUID{7}
	partition0      = wire.TopicIDPartition{Topic: wire.TopicID{1}, Partition: 0}
	partition1      = wire.TopicIDPartition{Topic: wire.TopicID{1}, Partition: 1}
)

func testFS(t testing.TB) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	if err := errors.Join(m.Mkdir("/d"), m.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return m
}

func testOptions(fs vfs.FS) Options {
	return Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MaxBytes: 64 << 10, MinFileBytes: 16 << 10}
}

// durableWaiter has a client's durable function, and waits for its calls.
type durableWaiter struct {
	mu sync.Mutex
	// end is the highest offset with which durable was called. The calls may be out of order.
	end   wire.Offset
	syncs int // calls of the client's sync function
}

func newDurableWaiter() *durableWaiter { return &durableWaiter{} }

func (k *durableWaiter) durable(end wire.Offset, _ uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.end = max(k.end, end)
}

func (k *durableWaiter) wait(t *testing.T, end wire.Offset) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("offset %d is durable", end), func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		return k.end >= end
	})
}

func mustClient(t *testing.T, l *Log, key wire.TopicIDPartition, k *durableWaiter) *Client {
	t.Helper()
	var c *Client
	c, err := l.Client(key, k.durable, func() error {
		n := c.Added()
		k.mu.Lock()
		k.syncs++
		k.mu.Unlock()
		c.Synced(n)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// addFile creates a file, so that the log can write.
func addFile(t *testing.T, l *Log) {
	t.Helper()
	if err := l.createFile(l.options.MinFileBytes, false); err != nil {
		t.Fatal(err)
	}
}

// mustAdd calls Add until it succeeds. How many groups a few Adds fill depends on when the writer
// runs. If the file is full, Add fails, and the log creates another one.
func mustAdd(t *testing.T, c *Client, base wire.Offset, position int64, text string, end wire.Offset, generation uint64) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(describeFiles(c.log))
		}
	}()
	wait.Until(t, "the write-ahead log has room", func() bool { return c.Add(base, position, []byte(text), end, generation) })
}

// blockOfText is an entry whose group fills one block.
var blockOfText = strings.Repeat("x", 3000)

// describeFiles returns the state that decides whether an Add is refused.
func describeFiles(l *Log) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("%d files in use with %d bytes, %d free, %d unsynced logs, preparing: %t, next attempt in %s",
		len(l.mu.files), l.usedLocked(), len(l.mu.free), l.mu.unsyncedClients, l.mu.preparing, max(time.Until(l.mu.retryAt), 0))
}

// replayed returns the entries that Replay passes to apply, as partition:base+position=bytes.
func replayed(t *testing.T, fs vfs.FS) (list []string) {
	t.Helper()
	err := Replay(fs, "/d", testDirectoryID, func(all []Entry) error {
		for _, e := range all {
			list = append(list, fmt.Sprintf("%d:%d+%d=%s", e.Key.Partition, e.Base, e.Position, e.Bytes))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestReplayReturnsAddedBytesInOrder(t *testing.T) {
	fs := testFS(t)
	l := New(testOptions(fs))
	addFile(t, l)
	k := newDurableWaiter()
	a, b := mustClient(t, l, partition0, k), mustClient(t, l, partition1, newDurableWaiter())
	if !a.Add(5, 0, []byte("x"), 6, 0) || !b.Add(0, 100, []byte("yy"), 1, 0) || !a.Add(5, 1, []byte("zzz"), 7, 0) {
		t.Fatal("Add returned false, though there is a file")
	}
	k.wait(t, 7)
	after := fs.Crash(rand.New(rand.NewPCG(1, 1)))
	if got, want := replayed(t, after), []string{"0:5+0=x", "1:0+100=yy", "0:5+1=zzz"}; !slices.Equal(got, want) {
		t.Fatalf("Replay returned %v, want %v", got, want)
	}
	if got := replayed(t, after); len(got) != 3 {
		t.Fatalf("a second Replay returned %v, want 3 entries", got)
	}
	if err := Remove(after, "/d"); err != nil {
		t.Fatal(err)
	}
	if got := replayed(t, after); got != nil {
		t.Fatalf("Replay after Remove returned %v, want nothing", got)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestReplayOmitsEntriesBeforeAVoid(t *testing.T) {
	fs := testFS(t)
	l := New(testOptions(fs))
	addFile(t, l)
	k := newDurableWaiter()
	a, b := mustClient(t, l, partition0, k), mustClient(t, l, partition1, newDurableWaiter())
	mustAdd(t, a, 0, 0, "old", 3, 0)
	mustAdd(t, b, 0, 0, "other", 3, 0)
	if err := a.Void(); err != nil {
		t.Fatal(err)
	}
	mustAdd(t, a, 0, 0, "new", 3, 1)
	k.wait(t, 3)
	mustAdd(t, a, 0, 3, "more", 4, 1)
	k.wait(t, 4)
	if got, want := replayed(t, fs), []string{"1:0+0=other", "0:0+0=new", "0:0+3=more"}; !slices.Equal(got, want) {
		t.Fatalf("Replay returned %v, want %v", got, want)
	}
	a.Close()
	// The replica was deleted, and is created again. Its new client cancels the old entries.
	mustClient(t, l, partition0, newDurableWaiter())
	if got, want := replayed(t, fs), []string{"1:0+0=other"}; !slices.Equal(got, want) {
		t.Fatalf("Replay returned %v, want %v", got, want)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// A void for the segments below an offset cancels their entries, and no others.
func TestReplayOmitsEntriesOfCleanedSegments(t *testing.T) {
	fs := testFS(t)
	l := New(testOptions(fs))
	addFile(t, l)
	k := newDurableWaiter()
	a := mustClient(t, l, partition0, k)
	mustAdd(t, a, 0, 0, "a", 1, 0)
	mustAdd(t, a, 10, 0, "b", 11, 0)
	mustAdd(t, a, 20, 0, "c", 21, 0)
	for _, base := range []wire.Offset{20, 10} {
		if err := a.VoidBelow(base); err != nil {
			t.Fatal(err)
		}
	}
	mustAdd(t, a, 0, 0, "d", 22, 0) // as if a new file had replaced that of the segment at 0
	k.wait(t, 22)
	if got, want := replayed(t, fs), []string{"0:20+0=c", "0:0+0=d"}; !slices.Equal(got, want) {
		t.Fatalf("Replay returned %v, want %v", got, want)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// Files are reused once all logs that added bytes to them have synced their own files, and not
// before. Until then, Replay must still return these bytes.
func TestFilesAreReused(t *testing.T) { synctest.Test(t, testFilesAreReused) }

func testFilesAreReused(t *testing.T) {
	fs := testFS(t)
	l := New(testOptions(fs))
	addFile(t, l)
	k := newDurableWaiter()
	a, waiter := mustClient(t, l, partition0, k), newDurableWaiter()
	b, err := l.Client(partition1, waiter.durable, func() error { return nil }) // never calls Synced
	if err != nil {
		t.Fatal(err)
	}
	if !b.Add(0, 0, []byte("kept"), 1, 0) {
		t.Fatal("Add returned false, though there is a file")
	}
	waiter.wait(t, 1)
	blocks := 0
	for i := range 1000 {
		if a.Add(0, int64(i)*3000, bytes.Repeat([]byte{byte(i)}, 3000), wire.Offset(i+1), 0) {
			blocks++
			k.wait(t, wire.Offset(i+1))
		} else {
			synctest.Wait()
		}
		a.Synced(a.Added())
	}
	if blocks < 3 || blocks > 16 {
		t.Fatalf("%d groups were written; want 3 to 16, since the files have 16 blocks, and none may be reused", blocks)
	}
	b.Synced(b.Added())
	for i := range 100 {
		mustAdd(t, a, 0, int64(i)*3000, blockOfText, wire.Offset(1001+i), 0)
		k.wait(t, wire.Offset(1001+i))
		a.Synced(a.Added())
	}
	all, err := listFiles(fs, "/d")
	if err != nil || len(all) > 4 {
		t.Fatalf("files are %v (%v), want at most 4", all, err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// When the space is used up, the write-ahead log calls the sync functions of its clients.
func TestLogsMustSyncWhenTheSpaceIsUsed(t *testing.T) {
	fs := testFS(t)
	l := New(testOptions(fs))
	addFile(t, l)
	k := newDurableWaiter()
	a := mustClient(t, l, partition0, k)
	for i := range 17 { // the files have 16 blocks
		mustAdd(t, a, 0, int64(i)*3000, blockOfText, wire.Offset(i+1), 0)
		k.wait(t, wire.Offset(i+1))
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if k.syncs == 0 {
		t.Error("a file was reused without a sync of the log")
	}
}

// A fast writer can use up the free files while they are still being made available. That is no
// failure of the disk, so the next file must come without a backoff. The test tries each choice of
// the first six rounds of syncs during which that happens.
func TestAFastWriterCausesNoBackoff(t *testing.T) {
	for fastRounds := range 1 << 6 {
		synctest.Test(t, func(t *testing.T) { testFastWriter(t, fastRounds) })
	}
}

func testFastWriter(t *testing.T, fastRounds int) {
	var clients []*Client
	writeGroup := func() bool {
		defer clients[0].Write(true)
		return !slices.ContainsFunc(clients, func(c *Client) bool { return !c.Stage(0, 0, []byte("x"), 1, 0) })
	}
	syncing := make(chan struct{})
	o := testOptions(testFS(t))
	o.MaxFileBytes = o.MinFileBytes
	o.SyncLogs = func([]wire.TopicIDPartition) {
		for _, c := range clients {
			c.Synced(c.Added())
		}
		syncing <- struct{}{}
		<-syncing
	}
	l := New(o)
	defer l.Close()
	addFile(t, l)
	for p := range wire.Partition(minSyncedTogether) {
		clients = append(clients, mustClient(t, l, wire.TopicIDPartition{Partition: p}, newDurableWaiter()))
	}
	round := 0
	for range 100 {
		synctest.Wait() // no time passes, so a backoff would not end
		select {
		case <-syncing:
			for range (fastRounds >> round & 1) * 16 { // the files have 16 blocks
				writeGroup()
			}
			round++
			syncing <- struct{}{}
		default:
			if round >= 6 {
				return
			}
			if !writeGroup() {
				t.Fatalf("fast rounds %06b: an Add was refused after round %d: %s", fastRounds, round, describeFiles(l))
			}
		}
	}
	t.Fatalf("got %d rounds of syncs, want 6", round)
}

// If few logs have unsynced records, the write-ahead log makes them sync, and creates few files. If
// many logs have unsynced records, it creates more files instead.
func TestFewLogsMakeFewFiles(t *testing.T) {
	const maxFileBytes = 2 << 20
	// fileBytes returns the size of all files after the given number of logs have added 24 MiB in
	// total.
	fileBytes := func(logs int) int64 {
		o := testOptions(testFS(t))
		o.MaxBytes, o.MinFileBytes, o.MaxFileBytes = 32<<20, 1<<20, maxFileBytes
		l := New(o)
		addFile(t, l)
		k := newDurableWaiter()
		clients := make([]*Client, logs)
		for i := range clients {
			clients[i] = mustClient(t, l, wire.TopicIDPartition{Partition: wire.Partition(i)}, k)
		}
		text := strings.Repeat("x", 500_000)
		for i := range 51 {
			mustAdd(t, clients[i%logs], 0, 0, text, wire.Offset(i+1), 0)
			k.wait(t, wire.Offset(i+1))
		}
		l.mu.Lock()
		bytes := l.mu.bytes
		l.mu.Unlock()
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		return bytes
	}
	if few := fileBytes(2); few > 4*maxFileBytes {
		t.Errorf("files of two logs have %d bytes, want at most the size of 4 files", few)
	}
	if many := fileBytes(16); many < 6*maxFileBytes {
		t.Errorf("files of sixteen logs have %d bytes, want at least the size of 6 files", many)
	}
}

func TestAddReturnsFalseOnAFullDisk(t *testing.T) {
	l := New(testOptions(vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
		if op == vfs.OpWrite && strings.Contains(name, fileNamePrefix) {
			return syscall.ENOSPC
		}
		return nil
	})))
	a := mustClient(t, l, partition0, newDurableWaiter())
	for range 3 {
		if a.Add(0, 0, []byte("x"), 1, 0) {
			t.Fatal("Add returned true, though no file could be created")
		}
	}
	if err := a.Void(); err != nil {
		t.Fatalf("Void returned %v, want no error: nothing was added that it must cancel", err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestAFaultIsReportedOnce(t *testing.T) {
	broken, faults := false, 0
	var mu sync.Mutex
	o := testOptions(vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
		mu.Lock()
		defer mu.Unlock()
		if broken && op == vfs.OpWrite {
			return syscall.EIO
		}
		return nil
	}))
	o.OnFault = func(error) { mu.Lock(); faults++; mu.Unlock() }
	l := New(o)
	addFile(t, l)
	a := mustClient(t, l, partition0, newDurableWaiter())
	mu.Lock()
	broken = true
	mu.Unlock()
	if !a.Add(0, 0, []byte("x"), 1, 0) {
		t.Fatal("Add returned false, though there is a file")
	}
	if err := a.Void(); !errors.Is(err, syscall.EIO) && !errors.Is(err, ErrClosed) {
		t.Fatalf("Void after a fault: %v, want that fault or ErrClosed", err)
	}
	if a.Add(0, 0, []byte("x"), 1, 0) {
		t.Fatal("Add returned true after a fault")
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if faults != 1 {
		t.Fatalf("%d faults reported, want 1", faults)
	}
}

// Replay ignores a group of which a block was lost, and groups that were written for another log
// directory.
func TestReplayIgnoresTornAndForeignGroups(t *testing.T) {
	fs := testFS(t)
	o := testOptions(fs)
	o.MinFileBytes = 32 << 10
	l := New(o)
	addFile(t, l)
	k := newDurableWaiter()
	a := mustClient(t, l, partition0, k)
	for i := range 2 {
		if !a.Add(0, int64(i)*8000, bytes.Repeat([]byte{'a'}, 8000), wire.Offset(i+1), 0) {
			t.Fatal("Add returned false, though there is a file")
		}
		k.wait(t, wire.Offset(i+1))
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open("/d/" + fileNamePrefix + "1")
	if err != nil {
		t.Fatal(err)
	}
	if got := replayed(t, fs); len(got) != 2 {
		t.Fatalf("Replay returned %d entries, want 2", len(got))
	}
	if err := Replay(fs, "/d", wire.UUID{8}, func([]Entry) error { return errors.New("apply was called") }); err != nil {
		t.Fatalf("Replay for another directory returned %v, want no entries", err)
	}
	if _, err := f.WriteAt(make([]byte, 512), 8192+4096); err != nil { // a sector of the second group
		t.Fatal(err)
	}
	if got := replayed(t, fs); len(got) != 1 {
		t.Fatalf("Replay returned %d entries, want 1: the second group is torn", len(got))
	}
}

func FuzzReplay(f *testing.F) {
	g := group{buf: vfs.AlignedBytes(8192), used: headerSize, entries: 2}
	appendWrite(g.buf[:headerSize], &Entry{Key: partition0, Base: 3, Position: 4, Bytes: []byte("abc")})
	g.used += writeHeadSize + 3
	appendKey(g.buf[:g.used], entryVoid, partition1)
	g.used += voidSize
	h := format.WALHeader{Length: g.used, Entries: 2, File: 1, LowestFile: 1}
	h.Seal(g.buf, testDirectoryID)
	f.Add(g.buf[:4096], true)
	f.Add(g.buf[:100], false)
	compressed := appendCompressed(make([]byte, headerSize), g.buf[headerSize:g.used-voidSize])
	compressed[15] = 1
	f.Add(compressed, true)
	f.Fuzz(func(t *testing.T, b []byte, fixChecksum bool) {
		if fixChecksum && len(b) >= headerSize {
			// Give b a valid header, so that Replay also parses the entries.
			h := format.WALHeader{Length: len(b), Entries: int(b[15]), File: 1, LowestFile: 1} // b[12:16] is the number of entries
			b = slices.Clone(b)
			h.Seal(b, testDirectoryID)
		}
		fs := testFS(t)
		w, err := fs.Create("/d/" + fileNamePrefix + "1")
		if err == nil {
			_, err = w.WriteAt(b, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := FindDamage(fs, "/d", testDirectoryID); err != nil {
			t.Fatal(err)
		}
		total := 0
		_ = Replay(fs, "/d", testDirectoryID, func(all []Entry) error {
			for _, e := range all {
				total += len(e.Bytes)
			}
			return nil
		})
		if total > len(b)+maxRunBytes*bytes.Count(b, []byte{entryCompressed}) {
			t.Fatalf("Replay returned %d bytes from a file of %d", total, len(b))
		}
	})
}

// When Write returns, all staged bytes are on disk, and the durable functions have returned.
func TestStagedBytesAreDurableWhenWriteReturns(t *testing.T) {
	synctest.Test(t, testStagedBytes)
}

func testStagedBytes(t *testing.T) {
	fs := testFS(t)
	l := New(testOptions(fs))
	addFile(t, l)
	synctest.Wait() // a writer that is still starting would take the staged bytes before Write does
	k, other := newDurableWaiter(), newDurableWaiter()
	a, b := mustClient(t, l, partition0, k), mustClient(t, l, partition1, other)
	if !a.Stage(0, 0, []byte("x"), 1, 0) || !b.Stage(0, 0, []byte("y"), 1, 0) {
		t.Fatal("Stage returned false, want true")
	}
	if k.end != 0 { // read without the lock: before Write, no goroutine calls durable
		t.Fatal("staged bytes were written before Write")
	}
	a.Write(true)
	if k.end != 1 || other.end != 1 {
		t.Errorf("durable up to %d and %d when Write returned, want 1 and 1", k.end, other.end)
	}
	if got := replayed(t, fs.Crash(rand.New(rand.NewPCG(1, 1)))); !slices.Equal(got, []string{"0:0+0=x", "1:0+0=y"}) {
		t.Errorf("Replay returned %q, want both staged entries", got)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestASmallFreeFileDoesNotKeepALargeOneFromBeingCreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{FS: testFS(t), Dir: "/d", MinFileBytes: 16 << 10, MaxFileBytes: 64 << 10})
		defer l.Close()
		for range 4 {
			addFile(t, l)
		}
		c, large := mustClient(t, l, partition0, newDurableWaiter()), make([]byte, 40<<10)
		if c.Add(0, 0, large, 1, 0) {
			t.Fatal("an entry that fits into no file was added")
		}
		synctest.Wait()
		if !c.Add(0, 0, large, 1, 0) {
			t.Errorf("the entry was refused again: %s", describeFiles(l))
		}
	})
}

func TestAnUrgentFileTakesFewWritesWhileTheDiskIsTheLimit(t *testing.T) {
	const fileBytes = 4 << 20
	for _, isLimit := range []bool{false, true} {
		writes := 0
		l := New(Options{Dir: "/d", MinFileBytes: fileBytes, FS: vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
			if op == vfs.OpWrite {
				writes++
			}
			return nil
		})})
		defer l.Close()
		l.isDiskLimit.Store(isLimit)
		addFile(t, l)
		content, err := readFile(l.options.FS, "/d/"+fileNamePrefix+"1", nil, maxFileSize)
		if hasFewWrites := writes < fileBytes/zeroWriteBytes/4; hasFewWrites != isLimit || len(content) != fileBytes+blockSize {
			t.Errorf("the disk is the limit: %t; %d writes have made a file of %d bytes (%v)", isLimit, writes, len(content), err)
		}
	}
}
