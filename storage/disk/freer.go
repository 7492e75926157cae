package disk

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// spaceFreer closes large files that were removed, one after the other, and frees their space in
// small portions. If a disk must discard many blocks at once, as a virtual disk or an SSD may have
// to, it delays all syncs meanwhile, and so it delays producers.
type spaceFreer struct {
	// hasRoom reports whether enough of the disk is free, so that files need not be closed at once.
	hasRoom func() bool
	ended   sync.WaitGroup // waits for the goroutine
	stopped chan struct{}  // closed by stop
	// waitingBytes is the sum of the sizes that the files had when they were added, for those that
	// are not closed yet.
	waitingBytes atomic.Int64

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		waiting   []removedFile
		isRunning bool // the goroutine runs; it ends when no file waits
	}
}

// removedFile is a file whose space is not freed yet.
type removedFile struct {
	vfs.File
	size int64
}

// The pause between two portions is chosen so that all space that waits would be free within
// freeingTime. With the longest pause, 50 MB a second are freed, which producers hardly notice.
// With the shortest, 200 MB a second are freed. If that is too slow, the portions grow.
const (
	freedPortionBytes = 1 << 20
	freeingTime       = time.Minute
	minFreeingPause   = 5 * time.Millisecond
	maxFreeingPause   = 20 * time.Millisecond
)

// maxFolioBytes is the size of the largest run of pages in the page cache: 2 MiB with pages of 4 KiB
// (MAX_PAGECACHE_ORDER in Linux). A file is truncated only at multiples of it. After sendfile has
// returned, a socket still refers to the cached pages, and a truncation within a folio fills the
// rest of it with zeros. A consumer would receive these in place of its records.
var maxFolioBytes = int64(os.Getpagesize() * min(os.Getpagesize()/8, 2048))

// freeingPause returns the pause between two portions while this many bytes wait to be freed.
func freeingPause(waitingBytes int64) time.Duration {
	portions := max(waitingBytes/freedPortionBytes, 1)
	return min(max(freeingTime/time.Duration(portions), minFreeingPause), maxFreeingPause)
}

// freeingPortion returns the size of a portion while this many bytes wait to be freed.
func freeingPortion(waitingBytes int64) int64 {
	const mostPauses = int64(freeingTime / minFreeingPause)
	return (waitingBytes/freedPortionBytes/mostPauses + 1) * freedPortionBytes
}

// maxWaitingFiles is how many files can wait. There is a limit, because each of them is still open.
// Files beyond that are closed at once.
const maxWaitingFiles = 256

// If less than this part of the disk is free, files are closed at once, to make room.
const minFreeShare = 0.1

// newFreer returns a spaceFreer for the files of a log directory. guard may be nil.
func newFreer(dir string, guard *room.Guard) *spaceFreer {
	return &spaceFreer{stopped: make(chan struct{}), hasRoom: func() bool {
		s, err := room.Stat(dir)
		return err == nil && !guard.IsLow() && float64(s.Free) >= minFreeShare*float64(s.Size)
	}}
}

// removeDir removes the directory of a replica whose log is closed. Its files may still have
// readers, such as the backup, which only the cache knows.
func removeDir(fsys vfs.FS, files *segment.FileCache, dir string) error {
	// While a segment is open, RemoveAll removes its name, but does not free its space.
	var segments []vfs.File
	names, _ := fsys.List(dir) // if the disk has failed, RemoveAll returns the error
	for _, name := range names {
		if !strings.Contains(name, segment.LogSuffix) || len(segments) == maxWaitingFiles {
			continue
		}
		if f, err := fsys.Open(dir + "/" + name); err == nil {
			segments = append(segments, f)
		}
	}
	err := fsys.RemoveAll(dir)
	for _, f := range segments {
		files.Free(f)
	}
	return err
}

// close closes a file that was removed, and that no other goroutine uses. For a large file, it only
// adds the file to those that wait, and the goroutine frees the space later. If too many files wait
// already, close frees the space itself.
func (r *spaceFreer) close(f vfs.File) {
	size, err := f.Size()
	// A file that still has a name must not be truncated. For example, the file of a deleted
	// segment is renamed, and removed only after a delay, so that an operator can still use it.
	if err != nil || size <= freedPortionBytes || !vfs.IsRemoved(f) || !r.add(removedFile{f, size}) {
		f.Close()
	}
}

// add adds a file to those that wait. It returns false if the caller must close the file.
func (r *spaceFreer) add(f removedFile) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.waiting) >= maxWaitingFiles || isClosed(r.stopped) {
		return false
	}
	r.waitingBytes.Add(f.size)
	if r.mu.waiting = append(r.mu.waiting, f); !r.mu.isRunning {
		r.mu.isRunning = true
		r.ended.Go(r.run)
	}
	return true
}

// stop makes the goroutine close all files at once, and waits for it.
func (r *spaceFreer) stop() {
	r.mu.Lock()
	close(r.stopped)
	r.mu.Unlock()
	r.ended.Wait()
}

func (r *spaceFreer) run() {
	for f, ok := r.next(); ok; f, ok = r.next() {
		var err error
		portion, size := freeingPortion(r.waitingBytes.Load()), f.size
		for goal := (size - 1) / portion * portion; err == nil && goal > 0 && r.pause(); goal -= portion {
			aligned := (goal + maxFolioBytes - 1) / maxFolioBytes * maxFolioBytes
			if aligned >= size {
				continue // this portion is freed with a later one
			}
			size = aligned
			// Without the sync, the file system would free many portions at the same time.
			if err = f.Truncate(size); err == nil {
				err = f.Sync()
			}
		}
		f.Close()
		r.waitingBytes.Add(-f.size)
	}
}

// next returns the file that waits longest. If ok is false, none waits, and the goroutine must end.
func (r *spaceFreer) next() (f removedFile, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.waiting) == 0 {
		r.mu.waiting, r.mu.isRunning = nil, false
		return f, false
	}
	f, r.mu.waiting = r.mu.waiting[0], r.mu.waiting[1:]
	return f, true
}

// pause waits before the next portion. It returns false if the disk is almost full, or if the
// directory is being closed. The caller must then close the file at once.
func (r *spaceFreer) pause() bool {
	if !r.hasRoom() {
		return false
	}
	select {
	case <-time.After(freeingPause(r.waitingBytes.Load())):
		return true
	case <-r.stopped:
		return false
	}
}
