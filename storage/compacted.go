package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/replication/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// cleanedFile has the offset below which the log was cleaned. Without the file, the next
	// cleaning reads the whole log.
	cleanedFile = "cleaned-offset"
	// removedFile has the offset below which tombstones and markers may be gone, and the leader
	// epoch of the record before the cleaned offset. Only a log with Options.SharedRemoval writes
	// it. Without the file, tombstones and markers may be gone below the cleaned offset.
	removedFile = "removed-offset"
)

// compactionState is what compaction may have removed from a log (see package logcopy), with the
// files that store it. Any goroutine may call the methods that read, and raiseRemovedBelow. The
// caller of the others holds Log.syncing, or opens the log.
type compactionState struct {
	fs  vfs.FS
	dir string

	cleanedTo    atomic.Int64 // as in cleanedFile
	cleanedEpoch atomic.Int32 // as in removedFile; it matters only if cleanedTo is past the log's end
	removedBelow atomic.Int64 // may be above the value in removedFile
	isShared     atomic.Bool  // removedFile exists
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
		c.cleanedTo.Store(int64(parseCleaned(b)))
	}
	if !exists(removedFile) {
		return nil
	}
	b, err := vfs.ReadFile(c.fs, c.dir+"/"+removedFile, maxSmallFileBytes)
	if err != nil {
		return err
	}
	var removed wire.Offset
	var epoch wire.LeaderEpoch
	if n, _ := fmt.Sscan(string(b), &removed, &epoch); n == 2 && removed >= 0 { // a damaged file counts as missing
		c.storedRemoved = removed
		c.removedBelow.Store(int64(removed))
		c.cleanedEpoch.Store(int32(epoch))
		c.isShared.Store(true)
	}
	return nil
}

// parseCleaned reads the content of cleanedFile. It returns 0 if that is damaged.
func parseCleaned(b []byte) wire.Offset {
	o, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return 0
	}
	return max(0, wire.Offset(o))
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

// storeRemoved writes removedFile, unless it has these values. It does nothing if the log is not to
// have the file.
func (c *compactionState) storeRemoved(below wire.Offset, epoch wire.LeaderEpoch, isShared bool) error {
	hasFile := c.isShared.Load()
	if !hasFile && !isShared || hasFile && below == c.storedRemoved && int32(epoch) == c.cleanedEpoch.Load() {
		return nil
	}
	if err := vfs.WriteFile(c.fs, c.dir+"/"+removedFile, fmt.Appendln(nil, int64(below), int32(epoch))); err != nil {
		return err
	}
	c.storedRemoved = below
	c.raiseRemovedBelow(below)
	c.cleanedEpoch.Store(int32(epoch))
	c.isShared.Store(true)
	return nil
}

// storeCleaned writes cleanedFile, unless it has this value.
func (c *compactionState) storeCleaned(to wire.Offset) error {
	if int64(to) == c.cleanedTo.Load() {
		return nil
	}
	if err := vfs.WriteFile(c.fs, c.dir+"/"+cleanedFile, fmt.Appendln(nil, int64(to))); err != nil {
		return err
	}
	c.cleanedTo.Store(int64(to))
	return nil
}

// store replaces the whole state, durably. RemovedBelow is written first: after a crash between the
// two files, it must not be too low.
func (c *compactionState) store(s logcopy.Compaction, isShared bool) error {
	if err := c.storeRemoved(s.RemovedBelow, s.CleanedEpoch, isShared); err != nil {
		return err
	}
	if c.isShared.Load() {
		c.removedBelow.Store(int64(s.RemovedBelow))
	}
	return c.storeCleaned(s.CleanedTo)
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
	c.cleanedTo.Store(0)
	if err := c.fs.Remove(c.dir + "/" + cleanedFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// CleanedTo returns the offset below which the log was compacted. While a copy of a compacted log is
// incomplete, this offset may be past End.
func (l *Log) CleanedTo() wire.Offset { return wire.Offset(l.compacted.cleanedTo.Load()) }

// Compacted returns what compaction may have removed from the log. It does not block.
func (l *Log) Compacted() logcopy.Compaction { return l.compacted.get() }

// AllowRemovalBelow allows [Log.Clean] to remove expired tombstones and markers below an offset, if
// the log has Options.SharedRemoval. A lower offset than before changes nothing. It does not block.
func (l *Log) AllowRemovalBelow(o wire.Offset) { l.compacted.raiseRemovedBelow(o) }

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
