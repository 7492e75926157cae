package wal

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// A record stays in a file until other groups overwrite it, which on a quiet node may be never. By
// then its topic may be deleted, or its key erased. So the eraser overwrites old groups with zeros.
//
// It overwrites only what Replay no longer reads: the logs have synced these bytes in their own files,
// and a durable group says so. A power loss during the overwrite thus changes no recovery.
const (
	// eraseTick is how often the eraser looks at the traffic. After a tick with at most maxQuietBytes
	// of groups, it erases all records.
	eraseTick     = 10 * time.Second
	maxQuietBytes = 1 << 20
	// Under more traffic, it erases after each busyErasePeriod what was written before that period.
	// Checkpoints have synced most of that, and newer groups have overwritten much of it.
	busyErasePeriod = 4 * time.Minute
)

// erasure is the state of the eraser. Log.mu guards it.
type erasure struct {
	isRunning      bool
	lastRecordFile uint64 // number of the last file that has got a record
	writtenBytes   int64  // of the groups since the last tick
	// A write of zeros to this file, from this position on, is in flight. nil: none is.
	file *file
	from int64
}

// noteGroupLocked is called when a group has got its place in the last file.
func (l *Log) noteGroupLocked(f *file, g *group) {
	e := &l.mu.erasure
	f.dirtyEnd = max(f.dirtyEnd, f.used)
	e.writtenBytes += int64(roundUp(g.used))
	if len(g.lastAdds) == 0 {
		return
	}
	e.lastRecordFile = f.number
	if !e.isRunning && l.erasing.Err() == nil {
		e.isRunning = true
		l.erasers.Go(l.runEraser)
	}
}

// StopErasing ends the overwriting of old records, and waits for that. A closed client counts as
// synced. So the caller must call it before it closes the clients of logs that it could not sync.
func (l *Log) StopErasing() {
	l.mu.Lock() // no eraser starts afterwards
	l.stopErasing()
	l.mu.Unlock()
	l.erasers.Wait()
}

// runEraser runs while the files have records, so an idle node has no timer. Its variables are
// numbers of files.
func (l *Log) runEraser() {
	var erased, due, dueNext uint64
	periodBegun := time.Now()
	for backoff.Sleep(l.erasing, eraseTick) {
		l.mu.Lock()
		e := &l.mu.erasure
		if e.writtenBytes <= maxQuietBytes {
			due = e.lastRecordFile
		}
		e.writtenBytes = 0
		if time.Since(periodBegun) >= busyErasePeriod {
			due = max(due, dueNext)
			dueNext, periodBegun = e.lastRecordFile, time.Now()
		}
		l.mu.Unlock()
		if due > erased && l.retireFiles(due) && l.eraseFiles(due) {
			erased = due
		}
		l.mu.Lock()
		isDone := erased == e.lastRecordFile || l.mu.closed
		e.isRunning = !isDone
		l.mu.Unlock()
		if isDone {
			return
		}
	}
}

// retireFiles makes Replay skip the files up to a number. It reports whether it has succeeded. That
// needs a free file, which a full disk may lack.
func (l *Log) retireFiles(upTo uint64) bool {
	// With the logs synced first, the first group of the next file says all that is needed.
	l.syncFiles(upTo)
	l.mu.Lock()
	if l.mu.filesBegun <= upTo && !l.writeEmptyGroupLocked(true) {
		l.mu.Unlock()
		return false
	}
	l.mu.Unlock()
	l.syncFiles(upTo) // for records that have come meanwhile
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.lowestFile <= upTo && l.mu.files[0].number > upTo {
		l.writeEmptyGroupLocked(false)
	}
	return l.mu.lowestFile > upTo
}

// writeEmptyGroupLocked writes a group even if nothing is staged, and reports whether that has
// succeeded. With beginsFile, the group goes into a free file. It releases mu while it waits.
func (l *Log) writeEmptyGroupLocked(beginsFile bool) bool {
	if l.mu.closed || !l.fitsLocked(0, false) || beginsFile && len(l.mu.free) == 0 {
		l.requestFileLocked()
		return false
	}
	g := l.stageLocked(0)
	g.entries--
	g.beginsFile = beginsFile
	return l.waitWrittenLocked() == nil
}

// eraseFiles overwrites all that was written to the files up to a number, which are retired. It
// reports whether it has succeeded.
func (l *Log) eraseFiles(upTo uint64) bool {
	l.mu.Lock()
	all := slices.Concat(l.mu.free, l.mu.files)
	l.mu.Unlock()
	for _, f := range all {
		if err := l.eraseFile(f, upTo); err != nil { // the next tick tries again
			return false
		}
	}
	return true
}

var (
	errReuseNotDurable = errors.New("no durable group says yet that the file is reused")
	zeros              = sync.OnceValue(func() []byte { return vfs.AlignedBytes(urgentZeroWriteBytes) })
)

// eraseFile is eraseFiles for one file. It works from the end towards the start, in small writes, so
// the writer can fill or reuse the file meanwhile.
func (l *Log) eraseFile(f *file, upTo uint64) error {
	var handle vfs.File // of its own: see handles
	for l.erasing.Err() == nil {
		l.mu.Lock()
		// A group gives a part of its place back when it is compressed, and old records may be there.
		for l.mu.compression.isRunning {
			l.mu.ended.Wait()
		}
		from, to := max(f.erasableFrom(upTo), f.dirtyEnd-zeroWriteBytes), f.dirtyEnd
		isReuseDurable, writesBefore := f.previousNumber < l.mu.lowestFile, l.mu.writesBegun
		if from < to && isReuseDurable && handle != nil {
			l.mu.erasure.file, l.mu.erasure.from = f, from
		}
		l.mu.Unlock()
		switch {
		case from >= to:
			return nil
		case !isReuseDurable:
			return errReuseNotDurable
		case handle == nil:
			var err error
			if handle, err = l.options.FS.OpenDirect(f.name); err != nil {
				return err
			}
			defer handle.Close()
			continue
		}
		begun := time.Now()
		err := vfs.WriteSync(handle, zeros()[:to-from], from)
		l.mu.Lock()
		if l.mu.erasure.file = nil; err == nil {
			f.dirtyEnd = from
		}
		l.mu.ended.Broadcast()
		isDiskShared := l.mu.writesBegun > writesBefore || l.mu.backlog > 0 || l.mu.isBeginning
		l.mu.Unlock()
		if err != nil {
			if !IsFull(err) { // as after any failed write, the disk cannot be trusted
				l.fail(fmt.Errorf("erase old records in %s: %w", f.name, err))
			}
			return err
		}
		if isDiskShared {
			backoff.Sleep(l.erasing, min(zeroPauseFactor*time.Since(begun), maxZeroPause))
		}
	}
	return ErrClosed
}

// erasableFrom returns the position from which the file has bytes of the files up to a number. It
// returns dirtyEnd or more if there are none.
func (f *file) erasableFrom(upTo uint64) int64 {
	switch {
	case f.number <= upTo:
		return 0
	case f.oldestNumber <= upTo:
		return f.used
	}
	return f.dirtyEnd
}

// noteReuse is called before a file gets its next number.
func (f *file) noteReuse() {
	f.previousNumber = f.number
	if f.dirtyEnd <= f.used { // nothing is left of the uses before the last one
		f.oldestNumber = f.number
	}
}

// awaitsErasureLocked reports whether the write of g must wait, since zeros could land on it.
func (l *Log) awaitsErasureLocked(g *group) bool {
	e := &l.mu.erasure
	switch {
	case e.file == nil:
		return false
	case !l.fitsLastFileLocked(g):
		return true
	}
	last := l.mu.files[len(l.mu.files)-1]
	return e.file == last && last.used+int64(roundUp(g.used)) > e.from
}
