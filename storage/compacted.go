package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// cleanedFile has the offset below which the log was cleaned. Without the file, the next
	// cleaning reads the whole log.
	cleanedFile = format.CleanedFile
	// removedFile has the whole state with a checksum, and counts instead of cleanedFile. Without the
	// file, tombstones and markers may be gone below the cleaned offset.
	removedFile = "removed-offset"
)

// compactionState is what compaction may have removed from a log (see package logcopy), with the
// files that store it. Any goroutine may call the methods that read, and raiseRemovedBelow. The
// caller of the others holds Log.syncing, or opens the log.
type compactionState struct {
	fs  vfs.FS
	dir string

	cleanedTo    observedInt64 // as stored
	cleanedEpoch atomic.Int32  // as in removedFile; it matters only if cleanedTo is past the log's end
	removedBelow observedInt64 // may be above the value in removedFile
	isShared     atomic.Bool   // removedFile exists
	// storedRemoved is the offset in removedFile.
	storedRemoved wire.Offset
	// keptExpired is past the first expired tombstone or marker that the last cleaning had to keep
	// because of removedBelow. 0: there was none.
	keptExpired atomic.Int64
}

// load reads the files. The parameter exists reports whether the log's directory has a file.
func (c *compactionState) load(exists func(name string) bool) error {
	c.cleanedEpoch.Store(int32(wire.NoLeaderEpoch))
	if exists(cleanedFile) {
		b, err := vfs.ReadFile(c.fs, c.dir+"/"+cleanedFile, maxSmallFileBytes)
		if err != nil {
			return err
		}
		c.cleanedTo.Store(int64(format.ParseCleaned(b)))
	}
	if !exists(removedFile) {
		return nil
	}
	b, err := vfs.ReadFile(c.fs, c.dir+"/"+removedFile, maxSmallFileBytes)
	if err != nil {
		return err
	}
	var s logcopy.Compaction
	_, _ = fmt.Sscan(string(b), &s.RemovedBelow, &s.CleanedEpoch, &s.CleanedTo)
	if bytes.Equal(b, encodeRemoved(s)) { // a damaged file counts as missing
		c.noteStored(s)
	}
	return nil
}

// encodeRemoved returns the content of removedFile.
func encodeRemoved(s logcopy.Compaction) []byte {
	b := fmt.Appendf(nil, "%d %d %d", s.RemovedBelow, s.CleanedEpoch, s.CleanedTo)
	return fmt.Appendf(b, " %08x\n", crc32.Checksum(b, castagnoli))
}

// noteStored notes the content of removedFile.
func (c *compactionState) noteStored(s logcopy.Compaction) {
	c.storedRemoved = s.RemovedBelow
	c.raiseRemovedBelow(s.RemovedBelow)
	c.cleanedEpoch.Store(int32(s.CleanedEpoch))
	c.isShared.Store(true)
	c.cleanedTo.Store(int64(s.CleanedTo))
}

// get returns the state.
func (c *compactionState) get() logcopy.Compaction {
	s := logcopy.Compaction{CleanedTo: wire.Offset(c.cleanedTo.Load()), CleanedEpoch: wire.LeaderEpoch(c.cleanedEpoch.Load())}
	if !c.isShared.Load() {
		s.RemovedBelow = s.CleanedTo
	}
	s.RemovedBelow = max(s.RemovedBelow, wire.Offset(c.removedBelow.Load()))
	return s
}

// raiseRemovedBelow raises the offset in memory. The cleaner stores it before it removes anything.
func (c *compactionState) raiseRemovedBelow(to wire.Offset) {
	for old := c.removedBelow.Load(); int64(to) > old && !c.removedBelow.CompareAndSwap(old, int64(to)); {
		old = c.removedBelow.Load()
	}
}

// write stores a state. isShared says that the log is to have removedFile, even if it has none yet.
// Without that file, only CleanedTo is stored.
func (c *compactionState) write(s logcopy.Compaction, isShared bool) error {
	old, hasFile := c.get(), c.isShared.Load()
	old.RemovedBelow = c.storedRemoved
	if hasFile && s != old || !hasFile && isShared {
		if err := vfs.WriteFile(c.fs, c.dir+"/"+removedFile, encodeRemoved(s)); err != nil {
			return err
		}
		c.noteStored(s)
	}
	if s.CleanedTo == old.CleanedTo {
		return nil
	}
	if err := vfs.WriteFile(c.fs, c.dir+"/"+cleanedFile, fmt.Appendln(nil, int64(s.CleanedTo))); err != nil {
		return err
	}
	c.cleanedTo.Store(int64(s.CleanedTo))
	return nil
}

// storeRemoved stores RemovedBelow and CleanedEpoch.
func (c *compactionState) storeRemoved(below wire.Offset, epoch wire.LeaderEpoch) error {
	return c.write(logcopy.Compaction{CleanedTo: c.get().CleanedTo, CleanedEpoch: epoch, RemovedBelow: below}, true)
}

// storeCleaned stores CleanedTo.
func (c *compactionState) storeCleaned(to wire.Offset) error {
	return c.write(logcopy.Compaction{CleanedTo: to, CleanedEpoch: c.get().CleanedEpoch, RemovedBelow: c.storedRemoved}, false)
}

// store is write for a state whose RemovedBelow may be lower than before.
func (c *compactionState) store(s logcopy.Compaction, isShared bool) error {
	err := c.write(s, isShared)
	if err == nil && c.isShared.Load() {
		c.removedBelow.Store(int64(s.RemovedBelow))
	}
	return err
}

// checkedCleanedTo returns CleanedTo if a checksum covers it, and 0 otherwise.
func (c *compactionState) checkedCleanedTo() wire.Offset {
	if !c.isShared.Load() {
		return 0
	}
	return wire.Offset(c.cleanedTo.Load())
}

// lowerCleaned makes sure that no records from the offset o on count as cleaned. The log ends at o,
// or will be truncated to it. Records that are appended afterwards get the offsets from o on, and
// must be cleaned too.
func (c *compactionState) lowerCleaned(o wire.Offset) error {
	if int64(o) >= c.cleanedTo.Load() {
		return nil
	}
	if o > 0 {
		if err := c.storeCleaned(o); !IsFull(err) { // truncation must also succeed on a full disk
			return err
		}
	}
	c.cleanedTo.Store(0) // without a cleaned offset, isShared has no effect on what get returns
	c.isShared.Store(false)
	return errors.Join(removeIfExists(c.fs, c.dir+"/"+cleanedFile), removeIfExists(c.fs, c.dir+"/"+removedFile))
}

// CleanedTo returns the offset below which the log was compacted. While a copy of a compacted log is
// incomplete, this offset may be past End.
func (l *Log) CleanedTo() wire.Offset { return wire.Offset(l.compacted.cleanedTo.Load()) }

// Compacted returns what compaction may have removed from the log. It does not block.
func (l *Log) Compacted() logcopy.Compaction { return l.compacted.get() }

// AllowRemovalBelow allows [Log.Clean] to remove expired tombstones and markers below an offset, if
// the log is compacted. A lower offset than before changes nothing. It does not block.
func (l *Log) AllowRemovalBelow(o wire.Offset) {
	if l.hasCompaction.Load() {
		l.compacted.raiseRemovedBelow(o)
	}
}

// CommittedBelow returns an offset below which all records are known to be committed, because they
// were compacted. It may be past End.
func (l *Log) CommittedBelow() wire.Offset { return l.compacted.checkedCleanedTo() }

// AwaitedRemoval returns the offset that [Log.AllowRemovalBelow] must reach before a cleaning can
// remove the first expired tombstone or marker. It returns 0 if the last cleaning kept none.
func (l *Log) AwaitedRemoval() wire.Offset {
	if o := wire.Offset(l.compacted.keptExpired.Load()); o > l.Compacted().RemovedBelow {
		return o
	}
	return 0
}

// disinheritLocked lowers the offsets of the compaction state to End. An incomplete copy has higher
// ones, which do not hold for records that it appends as a leader.
func (l *Log) disinheritLocked() error {
	s, end := l.Compacted(), l.End()
	if max(s.CleanedTo, s.RemovedBelow) <= end {
		return nil
	}
	if !l.mu.dirMade {
		l.compacted.removedBelow.Store(int64(end))
		return nil
	}
	if err := l.compacted.lowerCleaned(end); err != nil {
		return err
	}
	s = l.Compacted()
	s.RemovedBelow = min(s.RemovedBelow, end)
	l.compacted.removedBelow.Store(int64(s.RemovedBelow))
	return ignoreFull(l.compacted.store(s, false))
}

// BeginLeading prepares the log for [Log.AppendAsLeader] after it has copied from another log. It
// matters only if an incomplete copy leads, after an unclean election.
func (l *Log) BeginLeading() error {
	if err := l.Tiers().giveUpLost(); err != nil {
		return l.fail(fmt.Errorf("begin to lead with %s: %w", l.config.Dir, err))
	}
	if s := l.Compacted(); max(s.CleanedTo, s.RemovedBelow) <= l.End() {
		return nil
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	if err := l.disinheritLocked(); err != nil {
		return l.fail(fmt.Errorf("begin to lead with %s: %w", l.config.Dir, err))
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
