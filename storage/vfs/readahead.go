package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// IsCold reports whether a read at a position may have to wait for the disk. On other file systems
// than the real one, it returns false.
func IsCold(f File, position int64) bool {
	fd, ok := Descriptor(f)
	if !ok {
		return false
	}
	var one [1]byte
	n, _ := unix.Preadv2(fd, [][]byte{one[:]}, position, unix.RWF_NOWAIT)
	return n != 1
}

// StartRead makes the kernel begin to read a range of a file into the page cache, and does not wait
// for the bytes. On other file systems than the real one, StartRead does nothing.
func StartRead(f File, from, bytes int64) {
	// The hint visits each page. So it is left out if the last one is in the cache, as all are for most readers.
	if fd, ok := Descriptor(f); ok && bytes > 0 && IsCold(f, from+bytes-1) {
		_ = unix.Fadvise(fd, from, bytes, unix.FADV_WILLNEED) // only a hint
	}
}

// LoadCache is [StartRead], but waits for the bytes. It costs less, because the kernel serves a real
// read with large runs of pages, and a hint with single pages. Errors are left to the later reader.
func LoadCache(f File, from, bytes int64) {
	fd, ok := Descriptor(f)
	if !ok || bytes <= 0 {
		return
	}
	sink, err := unix.Open(os.DevNull, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		StartRead(f, from, bytes)
		return
	}
	defer unix.Close(sink)
	_ = unix.Fadvise(fd, 0, 0, unix.FADV_SEQUENTIAL)  // doubles the size of the kernel's reads
	_, _ = unix.Sendfile(sink, fd, &from, int(bytes)) // copies nothing
}
