package segment

import (
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// FileCache keeps the files of many logs open, up to its capacity. It never closes a file that is
// in use, so the number of open files exceeds the capacity if more files are in use. When the cache
// is full, it closes files that were not used since the hand of the clock algorithm last passed
// them.
type FileCache struct {
	// CloseRemoved closes a file whose name was removed from the disk, or is about to be. It is
	// called when the file has no user any more, and must not block. It is not called for a file
	// that only leaves the cache, and may be opened again. nil: the cache closes removed files
	// itself. CloseRemoved is set before the cache is used.
	CloseRemoved func(vfs.File)

	fsys      vfs.FS
	capacity  int
	isCrowded atomic.Bool // see IsCrowded
	aborted   abortedCache

	// mu is held while files are added or removed. The use of an open file does not need it.
	mu struct {
		sync.Mutex
		ring []*File
		hand int
		// inodes also has the files that have left the ring, and are still in use.
		inodes map[vfs.FileID]*inode
	}
}

// DefaultOpenFiles is the default capacity of a cache.
const DefaultOpenFiles = 8192

// NewFileCache returns an empty cache. A capacity of 0 means [DefaultOpenFiles].
func NewFileCache(fsys vfs.FS, capacity int) *FileCache {
	if fsys == nil {
		fsys = vfs.OS
	}
	if capacity <= 0 {
		capacity = DefaultOpenFiles
	}
	c := &FileCache{fsys: fsys, capacity: capacity}
	c.aborted.maxBytes = maxCachedAbortedBytes
	c.mu.inodes = map[vfs.FileID]*inode{}
	return c
}

// Len returns the number of open files.
func (c *FileCache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.mu.ring)
}

// File is an open file with the number of its users. The cache counts as one user as long as
// the file is in it. When the number falls to 0, the file is closed and never used again.
type File struct {
	vfs.File
	Descriptor int // for sendfile; -1: none
	users      atomic.Int32
	recent     atomic.Bool // used since the clock's hand last passed
	ringNumber int         // index in FileCache.mu.ring plus 1; 0: the file is not in it. Guarded by FileCache.mu.
	inode      *inode      // nil: the cache has no CloseRemoved
	isDamaged  atomic.Bool
}

// MarkDamaged records that a reader has found wrong bytes in a file that is only a cached copy.
func (f *File) MarkDamaged() { f.isDamaged.Store(true) }

// IsDamaged reports whether MarkDamaged was called. The owner of the file then replaces it.
func (f *File) IsDamaged() bool { return f.isDamaged.Load() }

// Acquire adds the caller as a user. It returns false if the file is already closed.
func (f *File) Acquire() bool {
	for {
		n := f.users.Load()
		if n == 0 {
			return false
		}
		if f.users.CompareAndSwap(n, n+1) {
			if !f.recent.Load() {
				f.recent.Store(true)
			}
			return true
		}
	}
}

// Release removes one user, and closes the file after the last one.
func (f *File) Release() {
	if f.users.Add(-1) > 0 {
		return
	}
	if f.inode != nil {
		f.inode.close(f.File)
		return
	}
	// All data that matters was synced. An error of Close does not change that.
	f.File.Close()
}

// fileSlot has the open file of one name, so that all users of that name share one open file.
type fileSlot struct{ open atomic.Pointer[File] }

// retiredFile is the value of a slot whose name was removed for good.
var retiredFile = new(File)

// acquire returns the open file, and opens it first if necessary. If create is set, it creates the
// file. The caller releases the file. After retire, acquire returns fs.ErrNotExist.
func (s *fileSlot) acquire(c *FileCache, name string, create bool) (*File, error) {
	for {
		current := s.open.Load()
		if current == retiredFile {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
		if current != nil && !create && current.Acquire() {
			return current, nil
		}
		f, err := c.openFile(name, create)
		if err != nil {
			return nil, err
		}
		// The file was added to the cache before it is stored in the slot, so that a concurrent
		// drop finds it in the cache.
		if s.open.CompareAndSwap(current, f) {
			return f, nil
		}
		// Another goroutine was quicker, or the name was removed. This file is in no slot. If it
		// stayed in the cache, it would stay open as long as the cache has room, and the disk
		// would keep a deleted file.
		c.remove(f)
		f.Release()
	}
}

// openFile opens a file with two users: the caller and the cache.
func (c *FileCache) openFile(name string, create bool) (*File, error) {
	open := c.fsys.Open
	if create {
		open = c.fsys.Create
	}
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	f := NewFile(file)
	if c.CloseRemoved != nil {
		f.inode = c.inodeOf(file)
	}
	f.Acquire()
	c.add(f)
	return f, nil
}

// retire drops the file like drop, because its name was removed for good. A concurrent or later
// acquire does not open the file again.
func (s *fileSlot) retire(c *FileCache) {
	f := s.open.Swap(retiredFile)
	if f == nil || f == retiredFile {
		return
	}
	if f.inode != nil {
		f.inode.markRemoved()
	}
	c.remove(f)
}

// drop removes the file from the slot and from the cache. The file is closed when its last user
// releases it.
func (s *fileSlot) drop(c *FileCache) {
	if f := s.open.Swap(nil); f != nil {
		c.remove(f)
	}
}

// maxSteps is how far the clock's hand moves for one added file. Without this limit, the hand would
// pass all files for each added one while all of them are in use.
const maxSteps = 64

func (c *FileCache) add(f *File) {
	// The cache exceeds its capacity if more files are in use. Once they are not in use any more,
	// two of them are closed for each added file, so that the cache shrinks to its capacity again.
	var victims [2]*File
	c.mu.Lock()
	for i := range victims {
		if len(c.mu.ring) >= c.capacity {
			victims[i] = c.takeVictimLocked()
		}
	}
	c.mu.ring = append(c.mu.ring, f)
	f.ringNumber = len(c.mu.ring)
	c.updateCrowdedLocked()
	c.mu.Unlock()
	for _, victim := range victims {
		if victim != nil {
			victim.Release()
		}
	}
}

// takeVictimLocked moves the hand to a file that has no user but the cache, and that was not used
// recently. It removes that file from the ring, and returns it; nil: there is none near the hand.
func (c *FileCache) takeVictimLocked() *File {
	for range min(maxSteps, 2*len(c.mu.ring)) { // two rounds, since the first one may only reset `recent`
		if c.mu.hand >= len(c.mu.ring) {
			c.mu.hand = 0
		}
		f := c.mu.ring[c.mu.hand]
		if f.users.Load() == 1 && !f.recent.Swap(false) {
			c.removeLocked(f)
			return f
		}
		c.mu.hand++
	}
	return nil
}

// remove removes a file from the cache, if it is still there. The file is closed as soon as it has
// no other user.
func (c *FileCache) remove(f *File) {
	c.mu.Lock()
	isInRing := f.ringNumber > 0
	if isInRing {
		c.removeLocked(f)
	}
	c.mu.Unlock()
	if isInRing {
		f.Release()
	}
}

func (c *FileCache) removeLocked(f *File) {
	last := len(c.mu.ring) - 1
	moved := c.mu.ring[last]
	c.mu.ring[f.ringNumber-1], moved.ringNumber = moved, f.ringNumber
	c.mu.ring[last] = nil
	c.mu.ring = c.mu.ring[:last]
	f.ringNumber = 0
	c.updateCrowdedLocked()
}

// NewFile returns a file that is in no cache, with the caller as its only user.
func NewFile(file vfs.File) *File {
	f := &File{File: file, Descriptor: -1}
	if fd, ok := vfs.Descriptor(file); ok {
		f.Descriptor = fd
	}
	f.users.Store(1)
	return f
}
