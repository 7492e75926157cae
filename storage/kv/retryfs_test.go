package kv

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
)

// While err is set, failingFS returns it from each write to a file. But the first writes after err
// was set succeed: the field spared is the number of these writes that are still to come. The field
// failed counts the writes that failed.
type failingFS struct {
	vfs.FS
	err    atomic.Pointer[error]
	failed atomic.Int64
	spared atomic.Int64
}

func (fs *failingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	return &failingFile{f, fs}, nil
}

type failingFile struct {
	vfs.File
	fs *failingFS
}

func (f *failingFile) Write(b []byte) (int, error) {
	if err := f.fs.err.Load(); err != nil && f.fs.spared.Add(-1) < 0 {
		f.fs.failed.Add(1)
		return 0, *err
	}
	return f.File.Write(b)
}

// commit commits a value for each key in [from, to). With each value, it commits so much other data
// that Pebble writes a block of its log.
func commit(t *testing.T, s *Store, from, to int) {
	t.Helper()
	filler := make([]byte, 40<<10)
	for i := from; i < to; i++ {
		b := s.Partition(ConsumerOffsets, 3).NewBatch()
		b.Set([]byte{byte(i)}, fmt.Append(nil, i))
		b.Set([]byte("filler"), filler)
		if err := b.Commit(Applied{Next: wire.Offset(i + 1)}); err != nil {
			t.Fatal(err)
		}
	}
}

// When a write to Pebble's log fails, Pebble panics at the next commit, even when there is room
// again. So the store must repeat writes for which a full disk had no room.
func TestTheStoreWorksAfterAFullDisk(t *testing.T) {
	fs := &failingFS{FS: vfs.NewMem()}
	s, err := openStore(forOffsets, "offsets", fs, nil, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	commit(t, s, 0, 10)
	full := error(syscall.ENOSPC)
	fs.err.Store(&full)
	commit(t, s, 10, 15) // with more batches, Pebble's buffer would be full, and the commits would wait
	wait.Until(t, "a write in the background has failed", func() bool { return fs.failed.Load() > 0 })
	fs.err.Store(nil)
	commit(t, s, 15, 30)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s, err = OpenFS("offsets", fs); err != nil {
		t.Fatal(err)
	}
	a, err := s.Partition(ConsumerOffsets, 3).Applied()
	if v, getErr := s.Partition(ConsumerOffsets, 3).Get([]byte{12}); err != nil || getErr != nil || a.Next != 30 || string(v) != "12" {
		t.Errorf("after a full disk and a restart, the store has the changes of the records below offset %d, and the value %q (%v, %v); want 30 and 12", a.Next, v, err, getErr)
	}
	fs.err.Store(&full)
	commit(t, s, 30, 31)
	if err := s.Close(); err != nil {
		t.Errorf("Close on a full disk returned %v, want nil: the next start applies the missing changes again from the partitions' logs", err)
	}
}

// Any other error than that of a full disk is passed to onFault once, so that the node can shut
// down. Pebble does not panic.
func TestAFailingDiskIsReportedOnce(t *testing.T) {
	fs := &failingFS{FS: vfs.NewMem()}
	faults := make(chan error, 10)
	s, err := openStore(forOffsets, "offsets", fs, nil, func(err error) { faults <- err })
	if err != nil {
		t.Fatal(err)
	}
	broken := error(syscall.EIO)
	fs.err.Store(&broken)
	commit(t, s, 0, 3)
	if err := <-faults; !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), "offset store") {
		t.Errorf("reported %v, want that the offset store failed with %v", err, syscall.EIO)
	}
	commit(t, s, 3, 6)
	_ = s.Close() // it may return the error again
	if len(faults) > 0 {
		t.Errorf("reported again: %v", <-faults)
	}
}

// If the disk becomes full while the store is created, Open returns an error that says so,
// whichever file has no room.
func TestAFullDiskWhileTheStoreIsCreated(t *testing.T) {
	full := error(syscall.ENOSPC)
	for spared := range int64(100) {
		fs := &failingFS{FS: vfs.NewMem()}
		fs.err.Store(&full)
		fs.spared.Store(spared)
		s, err := openStore(forOffsets, "offsets", fs, nil, func(err error) { t.Error(err) })
		if err == nil {
			if spared == 0 {
				t.Error("the store was created without a write")
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
			return
		}
		if !strings.Contains(err.Error(), "no space left on device") {
			t.Errorf("after %d writes Open returned %v, want that there is no space left", spared, err)
		}
	}
	t.Error("the store was not created with 99 writes")
}

// The log cleaner may still call SyncApplied while the store is being closed, and after that. Close
// waits for a call that runs. If that call waits for room on the disk, Close ends it.
func TestSyncAppliedWhileTheStoreIsClosed(t *testing.T) {
	fs := &failingFS{FS: vfs.NewMem()}
	s, err := openStore(forOffsets, "offsets", fs, nil, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	commit(t, s, 0, 10)
	if a, err := s.Partition(ConsumerOffsets, 3).SyncApplied(); err != nil || a.Next != 10 {
		t.Errorf("SyncApplied returned %d and %v, want 10", a.Next, err)
	}
	full := error(syscall.ENOSPC)
	fs.err.Store(&full)
	ended := make(chan struct{})
	go func() {
		defer close(ended) // Pebble may end the goroutine, see pebbleLogger
		if _, err := s.Partition(ConsumerOffsets, 3).SyncApplied(); err == nil {
			t.Error("SyncApplied returned no error on a full disk")
		}
	}()
	wait.Until(t, "a write in the background has failed", func() bool { return fs.failed.Load() > 0 })
	if err := s.Close(); err != nil {
		t.Errorf("Close: %v, want no error", err)
	}
	<-ended
	if _, err := s.Partition(ConsumerOffsets, 3).SyncApplied(); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close, SyncApplied returned %v, want ErrClosed", err)
	}
}
