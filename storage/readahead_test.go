package storage

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The reader releases its file at once, so only the loaders keep it open.
func TestReadingAheadLoadsTheRangeAndThenClosesTheFile(t *testing.T) {
	if !platform.IsLinux {
		t.Skip("needs Linux, for reading ahead")
	}
	t.Run("on an idle disk", func(t *testing.T) { testReadingAhead(t, vfs.OS) })
	t.Run("after a write", func(t *testing.T) { testReadingAhead(t, vfs.Watch(vfs.OS)) })
}

func testReadingAhead(t *testing.T, fsys vfs.FS) {
	const size = 1 << 20
	name := t.TempDir() + "/segment"
	f, err := fsys.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(make([]byte, 3*size), 0)
	if err := errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	vfs.DropCache(f)
	file := segment.NewFile(f)
	ahead, err := unix.Mmap(file.Descriptor, 2*size, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(ahead)

	startLoader(file, name, 2*size, size)
	file.Release()
	awaitClosed(t, file)
	for _, at := range []int{0, size - unix.Getpagesize()} {
		var page byte
		if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&ahead[at])), 1, uintptr(unsafe.Pointer(&page))); errno != 0 || page&1 == 0 {
			t.Errorf("byte %d of the range is not in the page cache (error %d)", at, errno)
		}
	}
}

func awaitClosed(t *testing.T, file *segment.File) {
	t.Helper()
	wait.Until(t, "the file is closed", func() bool {
		isOpen := file.Acquire()
		if isOpen {
			file.Release()
		}
		return !isOpen
	})
}

// Records go while more cold readers than loaders are at them. Each reader gets its own bytes, or an
// error if they were truncated, and no file stays open.
func TestColdReadsBesideDeletionAndTruncation(t *testing.T) {
	const batches, readers, cutAt = 10, 8, 3
	for name, c := range map[string]struct {
		remove   func(*Log) error
		readable int // so many of the readers keep their records
	}{
		"deletion": {func(l *Log) error {
			_, err := l.SetLogStart(batches)
			return errors.Join(err, Deleter{Log: l}.FreeSpace(batches))
		}, readers},
		"truncation":      {func(l *Log) error { _, err := l.Truncate(cutAt); return err }, cutAt},
		"full truncation": {func(l *Log) error { return l.TruncateFullyAndStartAt(0) }, readers},
	} {
		t.Run(name, func(t *testing.T) {
			l, written := coldLog(t, batches)
			size := len(written) / batches
			var held [readers]Slice
			for i := range held {
				held[i] = readCold(t, l, wire.Offset(i), size)
			}
			file := held[0].found.File
			if err := errors.Join(c.remove(l), l.Close()); err != nil {
				t.Fatal(err)
			}
			for i := range held {
				var got bytes.Buffer
				_, err := held[i].WriteTo(&got)
				held[i].Release()
				if i < c.readable && !bytes.Equal(got.Bytes(), written[i*size:][:size]) {
					t.Errorf("reader %d got other bytes than its batch (%v)", i, err)
				}
				if i >= c.readable && !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("reader %d of a truncated batch got the error %v, want an unexpected EOF", i, err)
				}
			}
			awaitClosed(t, file)
		})
	}
}

// coldLog returns a synced log of real files with batches of equal size, and its bytes.
func coldLog(t *testing.T, batches int) (*Log, []byte) {
	t.Helper()
	c := testConfig(vfs.Watch(vfs.OS), &testCheckpointStore{}) // after the writes, reads wait for their turn
	c.Dir = t.TempDir() + "/t-0"
	l, _, err := Open(c, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range batches {
		mustAppend(t, l, testBatch{valueBytes: minReadAheadBytes, timestamp: wire.Timestamp(i)})
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	return l, readAll(t, l, 0, l.End(), 1<<30)
}

// readCold returns one batch of a coldLog, after the kernel has forgotten the log's pages.
func readCold(t *testing.T, l *Log, from wire.Offset, size int) Slice {
	t.Helper()
	l.DropCache(0)
	s, code, err := l.Read(from, size, l.End(), true)
	if s.Len() != size {
		t.Fatalf("read from %d: %d bytes, %v, %v; want %d bytes", from, s.Len(), code, err, size)
	}
	// Read starts no loader if the kernel was quicker, or if the files are in memory.
	startLoader(s.found.File, l.config.Dir, s.found.Position, maxReadAheadBytes)
	return s
}
