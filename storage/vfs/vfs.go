// Package vfs is the file system that package storage uses. It has positioned reads and writes,
// fdatasync, truncate, rename and the syncing of directories. It has no buffers of its own, and
// data is durable once a sync has returned.
//
//   - [OS] is the real file system. Its files have a descriptor ([Descriptor]), for sendfile.
//   - [NewMem] keeps files in memory. [Mem.Crash] returns the file system as a power cut could
//     have left it: with all synced data, a random part of the other data, and only some of the
//     names that were not synced.
//   - [Inject] calls a function before each operation. The function can make the operation fail.
//   - [DeferredSyncFS] can skip syncs. One call of an [AllSyncer] then makes the same data
//     durable.
//   - [WithRoom] counts what is written, and repeats a change after room was made for it.
//   - [Watched] detects that a disk hangs, and measures how long the syncs of files take.
//
// Several goroutines may use each of these at the same time. Only goroutines that write the same
// bytes of a file must coordinate their writes.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Info is what Stat returns.
type Info struct {
	Size     int64 // in bytes; meaningless for a directory
	Modified time.Time
	IsDir    bool
}

// FS is a file system. Names are slash-separated paths. If a method needs an existing file or
// directory, and there is none with the given name, the error wraps fs.ErrNotExist.
//
// The creation, renaming or removal of a name is durable only after a SyncDir of its directory. If
// a rename moves a file to another directory, both directories need a SyncDir.
type FS interface {
	// Create creates an empty file for reading and writing. It replaces an existing file.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// OpenDirect opens an existing file for reads and writes past the page cache. Each read or
	// write must consist of whole blocks of [DirectBlockBytes], use memory from [AlignedBytes], and
	// begin at a position in the file that is a multiple of DirectBlockBytes. On a file system
	// without direct access, OpenDirect is Open. A Sync is needed as usual.
	OpenDirect(name string) (File, error)
	// Rename renames a file or directory. It replaces an existing file.
	Rename(from, to string) error
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a directory with all its content. If the name is absent, RemoveAll does
	// nothing, and returns nil.
	RemoveAll(name string) error
	// Mkdir creates a directory. If the directory exists already, Mkdir does nothing, and returns
	// nil.
	Mkdir(name string) error
	// List returns the names in a directory, sorted.
	List(dir string) ([]string, error)
	// Stat returns the size, the modification time and the kind of a file or directory.
	Stat(name string) (Info, error)
	// SyncDir makes the names in a directory durable.
	SyncDir(dir string) error
	// Lock creates a file, if it is absent, and locks it until the result is closed. If the file
	// is locked already, Lock fails at once.
	Lock(name string) (io.Closer, error)
}

// File is an open file without a current position. Its methods may be called concurrently.
type File interface {
	io.ReaderAt
	io.WriterAt
	// Sync makes the content of the file durable (fdatasync).
	Sync() error
	// Truncate changes the size of the file. Bytes that are added are zero.
	Truncate(size int64) error
	// Size returns the size of the file in bytes.
	Size() (int64, error)
	Close() error
}

// Descriptor returns the file descriptor of a file of the real file system. It is valid until the
// file is closed. The second result is false for files of other file systems.
func Descriptor(f File) (int, bool) {
	if d, ok := f.(interface{ descriptor() (int, bool) }); ok {
		return d.descriptor()
	}
	return 0, false
}

// WriteSync writes b at the position `at`, and makes it durable. It uses a single system call where
// the kernel has one for that. Other writes to the file need not be durable afterwards.
func WriteSync(f File, b []byte, at int64) error {
	if w, ok := f.(interface{ writeSync([]byte, int64) error }); ok {
		return w.writeSync(b, at)
	}
	if _, err := f.WriteAt(b, at); err != nil {
		return err
	}
	return syncSpan(f, span{at, at + int64(len(b))})
}

// syncSpan makes a part of a file durable, or all of it.
func syncSpan(f File, s span) error {
	if m, ok := f.(interface{ syncSpan(span) error }); ok {
		return m.syncSpan(s)
	}
	return f.Sync()
}

// DirectBlockBytes is the unit of reads and writes past the page cache.
const DirectBlockBytes = 4096

// AlignedBytes returns n bytes of memory that can be used for a file from [FS.OpenDirect].
func AlignedBytes(n int) []byte {
	b := make([]byte, n+DirectBlockBytes)
	skip := -int(uintptr(unsafe.Pointer(unsafe.SliceData(b)))) & (DirectBlockBytes - 1)
	return b[skip : skip+n : skip+n]
}

// StartWriteback makes the kernel begin to write a range of a file from the page cache to disk, and
// returns at once. It makes nothing durable, and reports no errors. A later Sync has less to write,
// and reports the errors. On other file systems than the real one, StartWriteback does nothing.
func StartWriteback(f File, from, bytes int64) {
	if fd, ok := Descriptor(f); ok && bytes > 0 {
		platform.StartWriteback(fd, from, bytes)
	}
}

// IsRemoved reports whether an open file of the real file system has no name any more. The file
// then disappears when it is closed. For files of other file systems, IsRemoved returns false.
func IsRemoved(f File) bool {
	fd, ok := Descriptor(f)
	var s unix.Stat_t
	return ok && unix.Fstat(fd, &s) == nil && s.Nlink == 0
}

// FileID identifies a file for as long as it is open.
type FileID struct{ device, inode uint64 }

// IDOf returns the id of an open file of the real file system. For other files, ok is false.
func IDOf(f File) (id FileID, ok bool) {
	fd, ok := Descriptor(f)
	var s unix.Stat_t
	if !ok || unix.Fstat(fd, &s) != nil {
		return FileID{}, false
	}
	return FileID{uint64(s.Dev), s.Ino}, true
}

// IsSyncError reports whether a sync failed. Data that was written before that sync may then be
// lost, even if the next sync succeeds.
func IsSyncError(err error) bool {
	var pathErr *fs.PathError
	return errors.As(err, &pathErr) && (pathErr.Op == opFdatasync || pathErr.Op == string(OpSync))
}

// opFdatasync is the Op of the [fs.PathError] that a failed Sync or SyncAll of the real file system
// returns.
const opFdatasync = "fdatasync"

// DropCache makes later reads of a file return what is on disk. For that it discards the cached
// content of the file, except for changes that the kernel has yet to write to disk. It is needed
// after a write that failed in the background. The kernel then treats the cached data as if it were
// on disk: reads return this data, and Sync does not write it again (LWN 752063, "fsyncgate").
// Only Linux can do this for real files.
func DropCache(f File) {
	if fd, ok := Descriptor(f); ok {
		platform.DropCache(fd)
	} else if m, ok := f.(interface{ dropCache() }); ok {
		m.dropCache()
	}
}

// ReadFile returns the whole content of a file. If that has more than limit bytes, the error wraps
// [ErrTooLarge].
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: ErrTooLarge}
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err == io.EOF {
		err = nil
	}
	return b[:n], err
}

// WriteFile replaces the content of a file, or creates the file. After a crash the file has either
// all of the old content, or all of the new content. WriteFile writes name+".tmp", syncs it,
// renames it to name, and syncs the directory. If it fails before the rename, it removes the
// temporary file.
func WriteFile(fsys FS, name string, content []byte) error {
	return replaceFile(fsys, fsys.Create, name, content)
}

// WritePrivateFile is [WriteFile] on the real file system, for a file that only its owner may read
// (mode 0600).
func WritePrivateFile(name string, content []byte) error {
	return replaceFile(OS, createPrivate, name, content)
}

// replaceFile implements WriteFile. create creates the temporary file.
func replaceFile(fsys FS, create func(name string) (File, error), name string, content []byte) error {
	tmp := name + ".tmp"
	f, err := create(tmp)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = fsys.Rename(tmp, name)
	}
	if err != nil {
		// If this fails too, the temporary file stays until the next WriteFile for the same name
		// replaces it. In the directory of a log, it is also removed when the log is opened.
		_ = fsys.Remove(tmp)
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}
