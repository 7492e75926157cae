package storage

import (
	"errors"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// The reader releases its file at once, so only the loaders keep it open.
func TestReadingAheadLoadsTheRangeAndThenClosesTheFile(t *testing.T) {
	const size = 1 << 20
	name := t.TempDir() + "/segment"
	f, err := vfs.OS.Create(name)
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

	startLoader(file, 2*size, size)
	file.Release()
	for loaders.Load() > 0 {
		runtime.Gosched()
	}
	if file.Acquire() {
		t.Error("the file is still open")
	}
	var firstPage byte
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&ahead[0])), 1, uintptr(unsafe.Pointer(&firstPage))); errno != 0 || firstPage&1 == 0 {
		t.Errorf("the range is not in the page cache (error %d)", errno)
	}
}
