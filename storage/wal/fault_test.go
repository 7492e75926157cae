package wal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// gate blocks operations of one kind on the first file. Each value that the test sends to results
// ends one of them: with that error, or successfully if the value is nil. If the test closes
// results, all of them succeed.
type gate struct {
	mu      sync.Mutex
	op      vfs.Op
	entered chan struct{} // gets a value when an operation begins to wait
	results chan error
}

func (g *gate) fault(op vfs.Op, name string) error {
	g.mu.Lock()
	// Operations on other files do not wait: these files may be created meanwhile.
	waits := op == g.op && strings.HasSuffix(name, fileNamePrefix+"1")
	g.mu.Unlock()
	if !waits {
		return nil
	}
	g.entered <- struct{}{}
	return <-g.results
}

// block makes all later operations of the given kind wait, if they are on the first file.
func (g *gate) block(op vfs.Op) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.op, g.entered, g.results = op, make(chan struct{}, 100), make(chan error)
}

// assumeFastDisk keeps the next write from overlapping the one in flight.
func assumeFastDisk(l *Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.disk.latency = 0
}

// waitFor returns the result of a function that was passed to `start`. The test fails if the call
// takes too long.
func waitFor(t *testing.T, what string, done <-chan error) error {
	t.Helper()
	select {
	case err := <-done:
		return err
	case <-time.After(20 * time.Second):
		t.Fatalf("%s: no result after 20 s, want one", what)
		return nil
	}
}

// start calls f in a goroutine.
func start(f func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return done
}

// A goroutine that waits for a void while another write fails gets that error, because its void
// will not be written.
func TestAFailedWriteEndsWaitingVoids(t *testing.T) {
	g := &gate{}
	l := New(testOptions(vfs.Inject(testFS(t), g.fault)))
	addFile(t, l)
	k := newDurableWaiter()
	a, b := mustClient(t, l, partition0, newDurableWaiter()), mustClient(t, l, partition1, k)
	b.Add(0, 0, []byte("x"), 1, 0) // without an entry to cancel, Void would write nothing
	k.wait(t, 1)
	g.block(vfs.OpWrite)
	a.Add(0, 0, []byte("x"), 1, 0)
	<-g.entered
	assumeFastDisk(l)
	voided := start(b.Void)
	isVoidWaiting := func() bool { l.mu.Lock(); defer l.mu.Unlock(); return len(l.mu.staging.waiting) > 0 }
	wait.Until(t, "the void waits for its write", isVoidWaiting)
	g.results <- syscall.EIO
	if err := waitFor(t, "Void", voided); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Void returned %v after another write had failed, want EIO", err)
	}
	if err := waitFor(t, "Close", start(l.Close)); err != nil {
		t.Fatal(err)
	}
}

// A void does not wait until the durable functions of an earlier write have returned. These may
// wait for a log that is waiting for its void.
func TestAVoidDoesNotWaitForDurableFunctions(t *testing.T) {
	l := New(testOptions(testFS(t)))
	addFile(t, l)
	notified, release := make(chan struct{}), make(chan struct{})
	a, err := l.Client(partition0, func(wire.Offset, uint64) { close(notified); <-release }, nil)
	if err != nil {
		t.Fatal(err)
	}
	k := newDurableWaiter()
	b := mustClient(t, l, partition1, k)
	b.Add(0, 0, []byte("x"), 1, 0) // without an entry to cancel, Void would write nothing
	k.wait(t, 1)
	a.Add(0, 0, []byte("x"), 1, 0)
	<-notified
	if err := waitFor(t, "Void", start(b.Void)); err != nil {
		t.Fatal(err)
	}
	addFile(t, l)
	if !b.Add(0, 1, []byte("x"), 2, 1) {
		t.Fatal("Add returned false, though there is a file")
	}
	k.wait(t, 2)
	close(release)
	if err := waitFor(t, "Close", start(l.Close)); err != nil {
		t.Fatal(err)
	}
}

// The write-ahead log removes the clients of deleted replicas once the files with their entries are
// reused.
func TestClosedClientsAreForgotten(t *testing.T) {
	l := New(testOptions(testFS(t)))
	addFile(t, l)
	for i := range 100 {
		k := newDurableWaiter()
		c := mustClient(t, l, wire.TopicIDPartition{Topic: wire.TopicID{9}, Partition: wire.Partition(i)}, k)
		mustAdd(t, c, 0, 0, blockOfText, 1, 0)
		k.wait(t, 1)
		c.Close()
	}
	l.mu.Lock()
	n, m := len(l.mu.clients), len(l.mu.closedClients)
	l.mu.Unlock()
	if n > 20 || m > 20 { // the files have 16 blocks, and each client has filled one
		t.Fatalf("%d clients are kept, and %d closed ones; want at most 20 of each", n, m)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// An interrupted Remove leaves no entries whose void is already gone.
func TestAnInterruptedRemoveKeepsVoids(t *testing.T) {
	fs := testFS(t)
	o := testOptions(fs)
	o.MaxBytes = 512 << 10
	l := New(o)
	k := newDurableWaiter()
	a, b := mustClient(t, l, partition0, newDurableWaiter()), mustClient(t, l, partition1, k)
	fill := func(from, to int) { // fills files; `a` adds a block in each of the first nine rounds
		for i := from; i < to; i++ {
			addFile(t, l)
			if i < 9 {
				a.Add(0, int64(i), []byte("x"), wire.Offset(i+1), 0)
			}
			for j := range 4 {
				mustAdd(t, b, 0, 0, blockOfText, wire.Offset(10*i+j+1), 0)
				k.wait(t, wire.Offset(10*i+j+1))
			}
		}
	}
	fill(0, 9)
	if err := a.Void(); err != nil {
		t.Fatal(err)
	}
	fill(9, 12)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	for n := range 12 { // Remove is interrupted after it has removed n files
		crashed := fs.Crash(rand.New(rand.NewPCG(1, 1)))
		removed := 0
		broken := vfs.Inject(crashed, func(op vfs.Op, _ string) error {
			if op == vfs.OpRemove {
				if removed++; removed > n {
					return syscall.EIO
				}
			}
			return nil
		})
		if err := Remove(broken, "/d"); !errors.Is(err, syscall.EIO) {
			t.Fatalf("Remove returned %v, want EIO", err)
		}
		for _, e := range replayed(t, crashed) {
			if strings.HasPrefix(e, "0:") {
				t.Fatalf("with %d files removed, Replay returned %s, which a void has cancelled", n, e)
			}
		}
	}
}

// If the disk is too full for the file that a void needs, Void returns an error, and everything
// else continues to work.
func TestAVoidOnAFullDisk(t *testing.T) {
	full := false
	var mu sync.Mutex
	l := New(testOptions(vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if full && op == vfs.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	})))
	addFile(t, l)
	mu.Lock()
	full = true
	mu.Unlock()
	k := newDurableWaiter()
	a := mustClient(t, l, partition0, k)
	for i := 0; i < 16 && a.Add(0, int64(i)*3000, bytes.Repeat([]byte{1}, 3000), wire.Offset(i+1), 0); i++ {
		k.wait(t, wire.Offset(i+1))
	}
	if err := a.Void(); err != nil {
		t.Fatalf("Void on a full disk returned %v; want no error, since a part of the file is reserved for voids", err)
	}
	if err := a.Void(); !IsFull(err) {
		t.Fatalf("second Void on a full disk returned %v, want the error of a full disk, since the first Void has used up the reserved part of the file", err)
	}
	mu.Lock()
	full = false
	mu.Unlock()
	if err := a.Void(); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// If the disk has hung while a file was created, Close returns soon after the disk responds again.
func TestCloseAfterADiskHasHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hangDuration = 7 * time.Second
		l := New(testOptions(vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
			if op == vfs.OpWrite {
				<-time.After(hangDuration)
			}
			return nil
		})))
		if mustClient(t, l, partition0, newDurableWaiter()).Add(0, 0, []byte("x"), 1, 0) {
			t.Fatal("Add returned true, though there is no file yet")
		}
		<-time.After(hangDuration + time.Millisecond)
		respondedAt := time.Now()
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(respondedAt); waited > time.Second {
			t.Errorf("Close returned %s after the disk responded again, want at most 1s", waited)
		}
	})
}

// After a failed sync of the directory, OnFault is called, as after a failed sync of a file.
func TestAFailedSyncOfTheDirectoryIsAFault(t *testing.T) {
	faults := make(chan error, 1)
	o := testOptions(vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
		if op == vfs.OpSyncDir {
			return syscall.EIO
		}
		return nil
	}))
	o.OnFault = func(err error) { faults <- err }
	l := New(o)
	a := mustClient(t, l, partition0, newDurableWaiter())
	if a.Add(0, 0, []byte("x"), 1, 0) {
		t.Fatal("Add returned true, though there is no file")
	}
	if err := waitFor(t, "OnFault", faults); !errors.Is(err, syscall.EIO) {
		t.Fatalf("OnFault got %v, want EIO", err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// If another goroutine is writing, Write leaves the staged bytes to that goroutine, and does not
// wait.
func TestWriteDoesNotWaitForAnotherWrite(t *testing.T) {
	g := &gate{}
	l := New(testOptions(vfs.Inject(testFS(t), g.fault)))
	addFile(t, l)
	k := newDurableWaiter()
	a, b := mustClient(t, l, partition0, newDurableWaiter()), mustClient(t, l, partition1, k)
	b.Add(0, 0, []byte("x"), 1, 0)
	k.wait(t, 1)
	g.block(vfs.OpWrite)
	a.Stage(0, 0, []byte("x"), 1, 0)
	first := start(func() error { a.Write(true); return nil })
	<-g.entered
	assumeFastDisk(l)
	if !b.Stage(0, 1, []byte("x"), 2, 0) {
		t.Fatal("Stage returned false, want true")
	}
	if err := waitFor(t, "Write beside another", start(func() error { b.Write(true); return nil })); err != nil {
		t.Fatal(err)
	}
	closed := start(l.Close) // waits for the goroutine that writes
	close(g.results)         // lets the second write pass too, if it begins before Close stops it
	if err := waitFor(t, "Write", first); err != nil {
		t.Fatal(err)
	}
	if err := waitFor(t, "Close", closed); err != nil {
		t.Fatal(err)
	}
}

// If the write-ahead log is closed, createFile stops early, returns ErrClosed, and leaves no file.
func TestCreateFileStopsAfterClose(t *testing.T) {
	fs := testFS(t)
	o := testOptions(fs)
	o.MaxBytes, o.MinFileBytes = 16<<20, 4<<20
	l := New(o)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := l.createFile(l.options.MinFileBytes, true); !errors.Is(err, ErrClosed) {
		t.Errorf("createFile after Close: %v, want ErrClosed", err)
	}
	if left, err := listFiles(fs, "/d"); err != nil || len(left) > 0 {
		t.Errorf("files left after Close: %q, %v; want none", left, err)
	}
}

// A power cut can leave the first group of a reused file half written, between the groups of its
// earlier use. Replay must not read those: it would find entries without the void that follows them.
func TestATornGroupInAReusedFileRevivesNoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, g := testFS(t), &gate{}
		o := testOptions(vfs.Inject(fs, g.fault))
		o.MayGrow = func(int64) bool { return false }
		o.MinFileBytes = 32 << 10
		l := New(o)
		defer l.Close()
		addFile(t, l)
		addFile(t, l)
		a := mustClient(t, l, partition0, newDurableWaiter())
		b, err := l.Client(partition1, func(wire.Offset, uint64) {}, func() error { return nil })
		mustAdd(t, a, 0, 0, "cut off", 1, 0)
		synctest.Wait()
		if err := errors.Join(err, a.Void()); err != nil {
			t.Fatal(err)
		}
		for range 16 { // fills both files
			b.Add(0, 0, []byte("x"), 1, 0)
			synctest.Wait()
		}
		b.Synced(b.Added())
		l.syncClients()

		g.block(vfs.OpSync)
		defer close(g.results)
		mustAdd(t, b, 0, 0, blockOfText+blockOfText, 2, 0)
		<-g.entered
		for seed := range uint64(100) {
			for _, e := range replayed(t, fs.Crash(rand.New(rand.NewPCG(seed, 0)))) {
				if strings.HasPrefix(e, "0:") {
					t.Fatalf("seed %d: Replay returned %q, which a void has cancelled", seed, e)
				}
			}
		}
	})
}
