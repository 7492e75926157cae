package disk

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// createFile creates a file of the real file system, and opens it twice: once for the freer, and
// once to see what the freer does.
func createFile(t *testing.T, size int) (name string, toClose vfs.File, watched *os.File) {
	t.Helper()
	name = t.TempDir() + "/0.log"
	if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, int64(size))); err != nil {
		t.Fatal(err)
	}
	watched, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { watched.Close() })
	if toClose, err = vfs.OS.Open(name); err != nil {
		t.Fatal(err)
	}
	return name, toClose, watched
}

func sizeOf(t *testing.T, f *os.File) int64 {
	t.Helper()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// The space of a large file that was removed is freed in portions, also if its whole directory was
// removed. When the log directory is closed, the file is closed at once.
func TestARemovedFileIsFreedInPortions(t *testing.T) {
	const portions = 1000
	for what, remove := range map[string]func(r *spaceFreer, name string, f vfs.File) error{
		"file": func(r *spaceFreer, name string, f vfs.File) error { defer r.close(f); return os.Remove(name) },
		"directory": func(r *spaceFreer, name string, f vfs.File) error {
			return errors.Join(f.Close(), removeDir(vfs.OS, cacheWith(r), filepath.Dir(name)))
		},
	} {
		t.Run(what, func(t *testing.T) {
			name, toClose, watched := createFile(t, portions*freedPortionBytes)
			r := newFreer("", nil)
			r.hasRoom = func() bool { return true }
			if err := remove(r, name, toClose); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("after the removal, Stat returned %v; want ErrNotExist", err)
			}
			last := sizeOf(t, watched)
			for deadline := time.Now().Add(30 * time.Second); last > (portions-3)*freedPortionBytes; {
				if time.Now().After(deadline) {
					t.Fatalf("after 30 s the file has %d bytes; want it truncated several times", last)
				}
				now := sizeOf(t, watched)
				if now > last || now%freedPortionBytes != 0 {
					t.Fatalf("the file has %d bytes, and had %d before; want it truncated by whole portions", now, last)
				}
				last = now
				runtime.Gosched()
			}
			r.stop()
			if _, err := toClose.Size(); err == nil {
				t.Error("the file is still open after stop")
			}
			if left := sizeOf(t, watched); left == 0 {
				t.Error("the file is empty after stop; want the rest still there, since stop must not wait until it is freed")
			}
		})
	}
}

func cacheWith(r *spaceFreer) *segment.FileCache {
	files := segment.NewFileCache(vfs.OS, 0)
	files.CloseRemoved = r.close
	return files
}

// The backup reads the end of a deleted topic for minutes after its log was closed.
func TestARemovedFileIsFreedAtItsLastRelease(t *testing.T) {
	size := 2 * maxFolioBytes
	for what, remove := range map[string]func(*segment.Dir, *segment.Segment) error{
		"directory": func(d *segment.Dir, _ *segment.Segment) error { return removeDir(vfs.OS, d.Files, d.Path) },
		"segment": func(_ *segment.Dir, s *segment.Segment) error {
			s.RetireFiles()
			return s.RemoveRetired(s.LogName)
		},
	} {
		name, unused, watched := createFile(t, int(size))
		r := newFreer("", nil)
		r.hasRoom = func() bool { return true }
		dir := &segment.Dir{Path: filepath.Dir(name), FS: vfs.OS, Files: cacheWith(r)}
		s := segment.New(dir, 0)
		s.LogName = name
		reader, err := s.OpenLog()
		s.DropFiles()
		if err := errors.Join(err, unused.Close(), remove(dir, s)); err != nil {
			t.Fatal(err)
		}
		r.ended.Wait()
		if got := sizeOf(t, watched); got != size {
			t.Errorf("%s: the reader has %d bytes left, want all %d", what, got, size)
		}
		reader.Release()
		r.ended.Wait()
		if sizeOf(t, watched) == size {
			t.Errorf("%s: the released file was not freed in portions", what)
		}
	}
}

// A file that still has a name is closed, and keeps its content. The name may be that of a deleted
// segment whose files are not removed yet, or an operator may have made a link to the file. In both
// cases the operator may need the content.
func TestAFileWithANameIsNotCut(t *testing.T) {
	name, toClose, watched := createFile(t, 3*freedPortionBytes)
	if err := os.Link(name, name+"-aside"); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	r := newFreer("", nil)
	r.hasRoom = func() bool { return true }
	r.close(toClose)
	r.stop()
	if _, err := toClose.Size(); err == nil {
		t.Error("the file is still open")
	}
	if size := sizeOf(t, watched); size != 3*freedPortionBytes {
		t.Errorf("the file has %d bytes; want all %d", size, 3*freedPortionBytes)
	}
}

// On a disk that is almost full, the space of a removed file is free at once.
func TestAFullDiskGetsItsSpaceAtOnce(t *testing.T) {
	name, toClose, watched := createFile(t, 1000*freedPortionBytes)
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	r := newFreer("", nil)
	r.hasRoom = func() bool { return false }
	r.close(toClose)
	r.ended.Wait()
	if _, err := toClose.Size(); err == nil {
		t.Error("the file is still open")
	}
	if size := sizeOf(t, watched); size != 1000*freedPortionBytes {
		t.Errorf("the file has %d bytes; want it closed without a truncation", size)
	}
}

// The more space waits, the faster it is freed, within limits.
func TestFreeingPause(t *testing.T) {
	for waitingBytes, want := range map[int64]time.Duration{0: maxFreeingPause, 2 << 30: maxFreeingPause, 6000 << 20: 10 * time.Millisecond, 1 << 50: minFreeingPause} {
		if got := freeingPause(waitingBytes); got != want {
			t.Errorf("%d bytes wait: the pause is %s, want %s", waitingBytes, got, want)
		}
	}
}

// A fast disk deletes more than the shortest pauses would free in the smallest portions.
func TestAnyBacklogIsFreedInTime(t *testing.T) {
	for waiting := int64(1 << 20); waiting < 1<<42; waiting *= 3 {
		if pauses := time.Duration(waiting/freeingPortion(waiting)) * freeingPause(waiting); pauses > freeingTime {
			t.Errorf("%d bytes wait: the pauses add up to %s, want at most %s", waiting, pauses, freeingTime)
		}
	}
}

// A response that waits in a socket keeps its bytes while the space of their file is freed.
func TestFreeingKeepsTheBytesThatWaitInASocket(t *testing.T) {
	if !platform.IsLinux {
		t.Skip("needs Linux, for sendfile")
	}
	const portions, sentBytes = 4, 4096
	name, toClose, watched := createFile(t, 0)
	if _, err := toClose.WriteAt(bytes.Repeat([]byte{'x'}, portions*freedPortionBytes+1000), 0); err != nil {
		t.Fatal(err)
	}
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	consumer := os.NewFile(uintptr(sockets[1]), "consumer")
	defer consumer.Close()
	for i := range int64(portions) {
		if _, err := unix.Sendfile(sockets[0], int(watched.Fd()), new(i*freedPortionBytes), sentBytes); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(unix.Close(sockets[0]), os.Remove(name)); err != nil {
		t.Fatal(err)
	}

	r := newFreer("", nil)
	r.hasRoom = func() bool { return true }
	r.close(toClose)
	r.ended.Wait()
	received, err := io.ReadAll(consumer)
	if kept := bytes.Count(received, []byte{'x'}); err != nil || kept != portions*sentBytes {
		t.Errorf("%d bytes have arrived as they were sent (%v), want all %d", kept, err, portions*sentBytes)
	}
}
