package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// fileNamePrefix is the beginning of a file's name. A number follows, which does not show the order
// of the files, because they are reused.
const fileNamePrefix = format.WALPrefix

// zeroWriteBytes is how many bytes of a new file are written at once. A group that is written at
// the same time waits for that write. When a megabyte of the new file was written at once, a group
// took 5 ms in place of 0.2 ms.
const zeroWriteBytes = 128 << 10

// urgentZeroWriteBytes takes its place while the disk is the limit, and the file is urgent. Each write
// then waits in the disk's queue, and a file of small writes would take many seconds.
const urgentZeroWriteBytes = 1 << 20

// zeroPauseFactor is how long to pause after each write to a new file, as a multiple of the time
// that the write took. Other writes can use the disk during the pause. There is enough time for
// pauses, because the write-ahead log creates the new file when it begins to fill its last free
// file, and needs the new one only when that file is full.
const zeroPauseFactor = 3

// maxZeroPause is the maximum length of the pause after a write to a new file. If the disk had
// hung during the write, a longer pause would delay the next file, and Close.
const maxZeroPause = 100 * time.Millisecond

// headStartFactor decides whether a new file is written without pauses. That is so while the
// written share of the new file is less than headStartFactor times the used share of the last file.
// For example, if a quarter of the last file is used, there are no pauses until half of the new
// file is written.
const headStartFactor = 2

// maxConcurrentSyncs is how many logs sync their own files at the same time, so that files of the
// write-ahead log can be reused.
const maxConcurrentSyncs = 4

// If at least minSyncedTogether logs must sync their own files, Options.SyncLogs syncs them.
const minSyncedTogether = 64

// reclaimLocked frees the oldest files whose bytes are all synced in the logs' own files. It stops
// at the first file of which this is not true, and never frees the file that is being written.
func (l *Log) reclaimLocked() {
	for len(l.mu.files) > 1 {
		f := l.mu.files[0]
		for c, n := range f.adds {
			if c.synced < n {
				return
			}
		}
		f.adds = nil
		l.mu.files, l.mu.free = l.mu.files[1:], append(l.mu.free, f)
	}
}

// requestFileLocked starts makeFileAvailable if there is no spare file, or if more than half of the
// allowed bytes are in use. It does nothing if makeFileAvailable is running, or has failed in the
// last second.
func (l *Log) requestFileLocked() {
	if l.mu.preparing || l.mu.closed || l.hasSpareFileLocked() && l.usedLocked() <= l.options.MaxBytes/2 {
		return
	}
	if !l.mu.retryAt.IsZero() && time.Now().Before(l.mu.retryAt) {
		return
	}
	l.mu.preparing = true
	l.running.Go(l.makeFileAvailable)
}

// hasSpareFileLocked reports whether a file is free. After an Add was refused, the small first files
// do not count. A group needs room for its size before compression, so it may not fit into them,
// while the groups that do fit take long to use them up.
func (l *Log) hasSpareFileLocked() bool {
	return slices.ContainsFunc(l.mu.free, func(f *file) bool { return !l.mu.hasRefusedAdd || f.size >= l.options.MaxFileBytes })
}

// usedLocked returns the number of bytes of the files in use.
func (l *Log) usedLocked() (n int64) {
	for _, f := range l.mu.files {
		n += f.size
	}
	return n
}

// makeFileAvailable frees the files whose bytes are synced in the logs' own files. If none is free
// then, it creates one.
func (l *Log) makeFileAvailable() {
	l.mu.Lock()
	defer l.mu.Unlock()
	begunBefore := l.mu.filesBegun
	if l.mu.unsyncedClients < minSyncedTogether { // a few logs are synced quickly, which may free a file
		l.mu.Unlock()
		l.syncClients()
		l.mu.Lock()
	}
	l.reclaimLocked()
	var err error
	size := min(max(l.mu.bytes, l.options.MinFileBytes), l.options.MaxFileBytes, l.options.MaxBytes-l.mu.bytes) &^ (blockSize - 1)
	mayGrow := l.options.MayGrow == nil || l.options.MayGrow(size)
	if !l.hasSpareFileLocked() && mayGrow && size >= l.options.MinFileBytes && !l.mu.closed {
		l.mu.Unlock()
		err = l.createFile(size, true)
		l.mu.Lock()
	}
	l.mu.Unlock()
	l.syncClients()
	l.mu.Lock()
	l.mu.preparing, l.mu.retryAt = false, time.Time{}
	switch {
	case err == nil && l.mu.filesBegun > begunBefore:
		// The writer has taken a free file meanwhile, so an empty list is no sign of a failure. Its
		// request for the next file was dropped, because this call was running.
		l.requestFileLocked()
	case err != nil || len(l.mu.free) == 0:
		// The disk is full, or does not keep up. Until the next attempt, the logs sync their own
		// files.
		l.mu.retryAt = time.Now().Add(time.Second)
	}
}

// minBytesPerSync decides between two ways to get a free file: to sync the logs' own files, or to
// create one. The logs are synced if their number times minBytesPerSync is at most the number of
// bytes in use. A sync costs a few writes, since most records are already in their place on disk.
// To create a file, as many bytes of zeros are written as the file will hold.
const minBytesPerSync = 1 << 20

// mustSyncClientsLocked reports whether logs must sync their own files. That is so if more than
// half of the allowed bytes are in use. It is also so if at least MaxFileBytes are in use, and few
// logs have to sync (minBytesPerSync).
func (l *Log) mustSyncClientsLocked() bool {
	used := l.usedLocked()
	return used > l.options.MaxBytes/2 || used >= l.options.MaxFileBytes && used >= int64(l.mu.unsyncedClients)*minBytesPerSync
}

// syncClients makes logs sync their own files if mustSyncClientsLocked says so, and then frees the
// files that are no longer needed.
func (l *Log) syncClients() {
	l.mu.Lock()
	l.reclaimLocked()
	upTo := uint64(0)
	if l.mustSyncClientsLocked() {
		upTo = l.mu.filesBegun - 1 // not the file that is being written
	}
	l.mu.Unlock()
	l.syncFiles(upTo)
}

// syncFiles makes the logs sync what they have added to the files up to a number, and then frees the
// files that are no longer needed.
func (l *Log) syncFiles(upTo uint64) {
	toSync, needed := map[*Client]bool{}, map[*Client]uint64{} // needed has the last Add that must be synced
	l.mu.Lock()
	for _, f := range l.mu.files {
		for c, n := range f.adds {
			if f.number <= upTo && c.synced < n {
				toSync[c], needed[c] = true, n
			}
		}
	}
	l.mu.Unlock()
	if l.options.SyncLogs != nil && len(toSync) >= minSyncedTogether {
		keys := make([]wire.TopicIDPartition, 0, len(toSync))
		for c := range toSync {
			keys = append(keys, c.key)
		}
		l.options.SyncLogs(keys)
		l.mu.Lock()
		maps.DeleteFunc(toSync, func(c *Client, _ bool) bool { return c.closed || c.synced >= needed[c] })
		l.mu.Unlock()
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentSyncs)
	for c := range toSync {
		slots <- struct{}{}
		wg.Go(func() {
			_ = c.sync() // a log whose sync fails has closed itself
			<-slots
		})
	}
	wg.Wait()
	l.mu.Lock()
	l.reclaimLocked()
	l.mu.Unlock()
}

// smallVoidFileBytes is the size of a file for voids on a disk that is nearly full.
const smallVoidFileBytes = 64 << 10

// createVoidFile creates a file for voids, the entries that cancel earlier ones. It does so even if
// the files then have more than MaxBytes: a log that is being truncated must not wait for the syncs
// of other logs. If many logs are truncated at the same time, createVoidFile creates one file for
// all.
func (l *Log) createVoidFile() error {
	l.creatingVoidFile.Lock()
	defer l.creatingVoidFile.Unlock()
	l.mu.Lock()
	notNeeded := l.mu.closed || l.fitsLocked(voidBelowSize, true)
	staged := int64(roundUp(l.mu.staging.used))
	l.mu.Unlock()
	if notNeeded {
		return nil
	}
	size := l.options.MinFileBytes
	if l.options.MayGrow != nil && !l.options.MayGrow(size) {
		size = min(size, staged+smallVoidFileBytes)
	}
	return l.createFile(size, false)
}

// createFile creates a file of `size` bytes and a block for a trailer, and writes all its blocks.
// If background is set, no goroutine waits for the file, so createFile pauses between its writes and
// leaves the disk to others. If the sync fails for another reason than a full disk, createFile closes
// the write-ahead log, since the failed sync may also have lost other data.
func (l *Log) createFile(size int64, background bool) error {
	l.mu.Lock()
	l.mu.filesMade++
	name := l.options.Dir + "/" + fileNamePrefix + strconv.Itoa(l.mu.filesMade)
	l.mu.Unlock()
	first, fatal, err := createZeroed(l.options.FS, name, size+blockSize, func(written int64, took time.Duration) (int64, error) {
		next := int64(zeroWriteBytes)
		if background && !l.mustNotPause(written, size) {
			time.Sleep(min(zeroPauseFactor*took, maxZeroPause))
		} else if l.isDiskLimit.Load() {
			next = urgentZeroWriteBytes
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.mu.closed {
			return 0, ErrClosed
		}
		return next, nil
	})
	f := handles{first}
	for i := 1; i < len(f) && err == nil; i++ {
		f[i], err = l.options.FS.OpenDirect(name)
	}
	if err == nil {
		err = l.options.FS.SyncDir(l.options.Dir)
		fatal = err != nil
	}
	if err != nil {
		f.Close()
		err = fmt.Errorf("prepare %s: %w", name, err)
		_ = l.options.FS.Remove(name) // a partly written file may use the last free bytes of a full disk
		if fatal && !IsFull(err) {
			l.fail(err)
		}
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		f.Close()
		return ErrClosed
	}
	l.mu.bytes += size
	l.mu.hasRefusedAdd = false
	l.mu.free = append(l.mu.free, &file{name: name, handles: f, size: size})
	return nil
}

// handles has a file open once for each write that can be in flight. Some file systems pass even
// direct writes through the page cache. The kernel then reports a failed write once for each open
// file, so a write that shared its handle could miss its own error.
type handles [maxInFlight]vfs.File

// Close closes those that are open.
func (h handles) Close() (err error) {
	for _, f := range h {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}

// IsFull reports whether err means that the disk has no room.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// mustNotPause reports whether createFile must write a new file without pauses, because the file
// might otherwise be complete too late. So far, `written` of its `size` bytes are written.
//
//   - If there is a free file, there is time for pauses.
//   - If an Add was refused since a file was last made available, there is no time. Each log that
//     is refused syncs its own file after each append. With thousands of logs, these syncs take all
//     of the disk, and a new file that leaves the disk to them would never be complete.
//   - Otherwise it depends on how quickly the last file fills up, and the new one grows: see
//     headStartFactor.
func (l *Log) mustNotPause(written, size int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.mu.free) > 0:
		return false
	case l.mu.hasRefusedAdd:
		return true
	case len(l.mu.files) == 0:
		return false
	}
	last := l.mu.files[len(l.mu.files)-1]
	return float64(written)/float64(size) < headStartFactor*float64(last.used)/float64(last.size)
}

// createZeroed creates a file of zeros. After each write it calls the function `between` with the
// number of bytes that are written so far, and the time that the write took. That function returns
// the size of the next write, or an error, at which createZeroed stops. The result fatal means that the sync failed.
func createZeroed(fsys vfs.FS, name string, size int64, between func(written int64, took time.Duration) (int64, error)) (f vfs.File, fatal bool, err error) {
	if f, err = fsys.Create(name); err != nil {
		return nil, false, err
	}
	if err := f.Close(); err != nil {
		return nil, false, err
	}
	if f, err = fsys.OpenDirect(name); err != nil {
		return nil, false, err
	}
	for at, next := int64(0), int64(zeroWriteBytes); at < size && err == nil; {
		begun, n := time.Now(), min(next, size-at)
		if _, err = f.WriteAt(zeros()[:n], at); err == nil {
			at += n
			next, err = between(at, time.Since(begun))
		}
	}
	if err == nil {
		err = f.Sync()
		fatal = err != nil
	}
	if err != nil {
		f.Close()
		return nil, fatal, err
	}
	return f, false, nil
}

// listFiles returns the files of the write-ahead log in a directory.
func listFiles(fsys vfs.FS, dir string) ([]string, error) {
	all, err := fsys.List(dir)
	var found []string
	for _, name := range all {
		number, hasPrefix := strings.CutPrefix(name, fileNamePrefix)
		// "kraftgo.wal.-0" is the directory of a partition of the topic "kraftgo.wal.".
		if _, err := strconv.ParseUint(number, 10, 64); hasPrefix && err == nil {
			found = append(found, dir+"/"+name)
		}
	}
	return found, err
}

// Remove durably removes the files that an earlier write-ahead log has left in a directory. Replay
// then returns nothing. Files are removed in the order in which they were filled, so that an
// interrupted Remove never leaves entries without the void that cancels them.
func Remove(fsys vfs.FS, dir string) error {
	all, err := listFiles(fsys, dir)
	if err != nil || len(all) == 0 {
		return err
	}
	files := make([]numberedFile, 0, len(all))
	for _, name := range all {
		f := numberedFile{name: name}
		if f.number, err = readFileNumber(fsys, name); err != nil {
			return err
		}
		files = append(files, f)
	}
	slices.SortFunc(files, func(a, b numberedFile) int { return cmp.Compare(a.number, b.number) })
	for _, f := range files {
		if err := fsys.Remove(f.name); err != nil && !isNotExist(err) {
			return err
		}
	}
	return fsys.SyncDir(dir)
}

// readFileNumber returns the number that a file got when the write-ahead log last began to fill it,
// even if its first group is not complete. This number is in the file's first header, and is not
// the one in the file's name. readFileNumber returns 0 for a file that was never filled.
func readFileNumber(fsys vfs.FS, name string) (uint64, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var b [headerSize]byte
	if n, err := f.ReadAt(b[:], 0); n < headerSize {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return 0, err
	}
	h, _, _, _ := format.ParseWALHeader(b[:])
	return h.File, nil
}

func isNotExist(err error) bool { return err != nil && errors.Is(err, fs.ErrNotExist) }
