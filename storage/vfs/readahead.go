package vfs

import (
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// IsCold reports whether a read at a position may have to wait for the disk. On other file systems
// than the real one, it returns false.
func IsCold(f File, position int64) bool {
	fd, ok := Descriptor(f)
	return ok && platform.IsCold(fd, position)
}

// StartRead makes the kernel begin to read a range of a file into the page cache, and does not wait
// for the bytes. On other file systems than the real one, StartRead does nothing.
func StartRead(f File, from, bytes int64) {
	// The hint visits each page. So it is left out if the last one is in the cache, as all are for most readers.
	if fd, ok := Descriptor(f); ok && bytes > 0 && IsCold(f, from+bytes-1) {
		platform.StartRead(fd, from, bytes)
	}
}

// LoadCache is [StartRead], but waits for the bytes. It costs less, because the kernel serves a real
// read with large runs of pages, and a hint with single pages. Errors are left to the later reader.
func LoadCache(f File, from, bytes int64) {
	if fd, ok := Descriptor(f); ok && bytes > 0 && !platform.LoadCache(fd, from, bytes) {
		StartRead(f, from, bytes)
	}
}
