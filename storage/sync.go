package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// These are the values of Log.syncState.
const (
	syncIdle                  = iota
	syncScheduled             // Schedule was called, and RunSync has not begun
	syncRunning               // RunSync runs
	syncRequestedWhileRunning // RunSync runs, and another sync was requested
)

// RequestSync requests a sync of all records that were appended, and returns at once. Requests that
// come before the sync begins are merged into one. Requests that come while the sync runs cause one
// more sync after it.
func (l *Log) RequestSync() {
	for {
		switch s := l.syncState.Load(); s {
		case syncIdle:
			if l.syncState.CompareAndSwap(s, syncScheduled) {
				l.schedule()
				return
			}
		case syncRunning:
			if l.syncState.CompareAndSwap(s, syncRequestedWhileRunning) {
				return
			}
		default:
			return
		}
	}
}

// schedule causes a goroutine to call RunSync.
func (l *Log) schedule() {
	if l.config.Schedule != nil {
		l.config.Schedule(l)
		return
	}
	go func() { // ends when RunSync returns false
		for l.RunSync() {
		}
	}()
}

// RunSync runs one requested sync. If all records are durable or in the write-ahead log, the files
// need no sync, and RunSync only calls startWriteback. If RunSync returns true, another sync was
// requested meanwhile: the caller must call RunSync again, but first sync the other logs that wait
// for a sync. An error closes the log ([Log.Err]).
func (l *Log) RunSync() (more bool) {
	l.syncState.Store(syncRunning)
	l.syncing.Lock()
	if l.isCoveredByWAL() {
		l.startWriteback()
	} else {
		// An error closes the log, and Config.OnFault reports it to the code that waits for
		// Durable.
		_ = l.syncLocked()
	}
	l.syncing.Unlock()
	return !l.syncState.CompareAndSwap(syncRunning, syncIdle)
}

// Sync makes all records durable that were appended before the call.
func (l *Log) Sync() error {
	target := l.End()
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.Durable() >= target && l.Err() == nil {
		return nil
	}
	return l.syncLocked()
}

// syncWork is what one sync has to do, as it was when the sync began.
type syncWork struct {
	end          wire.Offset
	sealed       []*logSegment
	snapshots    []snapshot
	active       *logSegment
	namesChanged bool
	dirMade      bool // the log's directory exists
	dirNew       bool // the directory exists, but its name is not durable yet
	dirty        bool
	size         int64  // of the active segment
	added        uint64 // what wal.Client.Added returned when the sync began
}

// syncLocked makes all appended records durable. It syncs in this order: the sealed segments with
// their indexes, the snapshots, the active segment, the names in the directory, the name of the
// directory, the keeper's note that the log has files. Only then does Durable rise. The caller
// holds syncing, but not mu.
func (l *Log) syncLocked() error {
	w, f, err := l.beginSync()
	if err != nil {
		return err
	}
	if w.isNeeded() {
		err = l.performSync(w, f)
	}
	return l.endSync(w, f, err)
}

// beginSync returns the results of takeSyncWorkLocked, or an error if the log is closed. The caller
// holds syncing, and calls endSync next.
func (l *Log) beginSync() (syncWork, *segment.File, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return syncWork{}, nil, err
	}
	w, f := l.takeSyncWorkLocked()
	return w, f, nil
}

// endSync notes the result of a sync: err is its error. It releases the file f.
func (l *Log) endSync(w syncWork, f *segment.File, err error) error {
	if f != nil {
		f.Release()
	}
	if err != nil {
		return l.fail(fmt.Errorf("sync %s: %w", l.config.Dir, err))
	}
	if !w.isNeeded() {
		l.releaseWAL(w)
		return nil
	}
	l.mu.Lock()
	l.finishSyncLocked(w)
	if l.End() == w.end {
		l.mu.dirty = false
		l.mu.writer.Close()
	} else {
		l.addRemainderToWALLocked(w)
		if l.config.OnDirty != nil {
			// Records were appended while the sync ran. If they are in the write-ahead log, no
			// further sync is requested for them. Only a checkpoint will sync them, and OnDirty
			// causes one.
			l.config.OnDirty()
		}
	}
	l.mu.Unlock()
	// The write-ahead log may have made these records durable already, without a note. It could
	// restore them so far. From now on only the note tells damage in them from a torn write.
	l.walReports.Lock()
	raised := l.raiseDurable(w.end)
	if raised || l.wal != nil {
		l.config.Keeper.Note(l.Durable())
	}
	l.walReports.Unlock()
	l.releaseWAL(w)
	if raised && l.config.OnDurable != nil {
		l.config.OnDurable(w.end)
	}
	return nil
}

// releaseWAL lets the write-ahead log drop the records that a sync has written.
func (l *Log) releaseWAL(w syncWork) {
	if l.wal != nil {
		l.wal.Synced(w.added)
	}
}

// SyncTogether does for many logs what Sync does for one. The function syncAll makes all files
// durable that were written before the call. Most of the logs then need no sync of their own. If a
// log does need one, and that sync fails, only this log is closed. If syncAll fails, all logs are
// closed whose records it should have made durable. [Log.Err] then returns the error.
func SyncTogether(logs []*Log, syncAll func() error) {
	type begun struct {
		l *Log
		w syncWork
		f *segment.File
	}
	var all []begun
	for _, l := range logs {
		if !l.syncing.TryLock() {
			// Another goroutine is syncing or cutting this log. Waiting for it would hold up the
			// others.
			continue
		}
		w, f, err := l.beginSync()
		switch {
		case err != nil:
			l.syncing.Unlock()
		case !w.isNeeded():
			_ = l.endSync(w, f, nil)
			l.syncing.Unlock()
		case w.writesFiles():
			_ = l.endSync(w, f, l.performSync(w, f)) // an error closes the log
			l.syncing.Unlock()
		default:
			all = append(all, begun{l, w, f})
		}
	}
	if len(all) == 0 {
		return
	}
	err := syncAll()
	for _, b := range all {
		_ = b.l.endSync(b.w, b.f, err) // an error closes the log
		b.l.syncing.Unlock()
	}
}

// writesFiles reports whether a sync has to write files or names, and not only to sync records.
func (w *syncWork) writesFiles() bool {
	return len(w.sealed) > 0 || len(w.snapshots) > 0 || w.dirNew || w.namesChanged
}

// takeSyncWorkLocked returns what there is to sync, and the file of the active segment; nil: the
// active segment needs no sync. The caller releases the file. takeSyncWorkLocked also removes this
// work from the log's state. So if the sync fails, the log must be closed, because no later sync
// would do the work.
func (l *Log) takeSyncWorkLocked() (w syncWork, activeFile *segment.File) {
	w = syncWork{
		end: l.End(), sealed: l.mu.unsynced, snapshots: l.mu.snapshots, active: l.activeLocked(),
		namesChanged: l.mu.namesChanged, dirMade: l.mu.dirMade, dirNew: l.mu.dirMade && !l.mu.dirDurable,
		// Durable and End do not show whether there are unsynced records, because a deletion of
		// records raises Durable too.
		dirty: l.mu.dirty,
	}
	if w.active != nil {
		w.size = w.active.Size()
	}
	if l.wal != nil {
		w.added = l.wal.Added()
	}
	activeFile = l.mu.writer.AcquireFile()
	l.mu.unsynced, l.mu.snapshots, l.mu.namesChanged = nil, nil, false
	return w, activeFile
}

// isNeeded reports whether there is anything to sync.
func (w *syncWork) isNeeded() bool { return w.dirty || len(w.sealed) > 0 || w.dirNew || w.namesChanged }

// finishSyncLocked notes in the log's state which names and records a successful sync has made
// durable.
func (l *Log) finishSyncLocked(w syncWork) {
	if w.dirNew {
		l.mu.dirDurable = true
		l.isNew.Store(false)
	}
	// All names in the directory are durable now, unless a file was created or renamed while the
	// sync ran.
	if !l.mu.namesChanged {
		l.mu.namesPending = false
	}
	if w.end >= l.mu.durableByDeletion {
		l.mu.durableByDeletion = noOffset
	}
}

// raiseDurable raises Durable to the offset `to`, unless Durable is that high already. It reports
// whether Durable has changed.
func (l *Log) raiseDurable(to wire.Offset) bool {
	for {
		old := l.durable.Load()
		if int64(to) <= old {
			return false
		}
		if l.durable.CompareAndSwap(old, int64(to)) {
			return true
		}
	}
}

// performSync writes and syncs the files, in the order that syncLocked describes.
func (l *Log) performSync(w syncWork, activeFile *segment.File) error {
	for _, s := range w.sealed {
		if s.deleted.Load() {
			continue
		}
		if err := l.syncSealed(s); err != nil {
			return err
		}
	}
	for _, p := range w.snapshots {
		if err := l.writeSnapshot(p); err != nil {
			return err
		}
	}
	if activeFile != nil {
		if err := activeFile.Sync(); err != nil {
			return err
		}
	}
	if w.dirNew {
		if err := l.writePartitionMetadata(); err != nil {
			return err
		}
	}
	if w.dirMade && (w.namesChanged || w.dirNew || len(w.sealed) > 0) {
		if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
			return err
		}
	}
	if w.dirNew {
		if err := l.config.FS.SyncDir(l.parentDir); err != nil {
			return err
		}
		return l.config.Keeper.Begin()
	}
	return nil
}

// syncSealed syncs the records of a sealed segment, and writes its indexes.
func (l *Log) syncSealed(s *logSegment) error {
	f, err := s.OpenLog()
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) && s.deleted.Load() {
			return nil
		}
		return err
	}
	err = f.Sync()
	f.Release()
	if err != nil {
		return err
	}
	return s.FlushIndexes(true)
}

func (l *Log) snapshotPath(o wire.Offset) string {
	return segment.Path(l.config.Dir, o) + format.SnapshotSuffix
}

// wantsSnapshotLocked reports whether a checkpoint should write a snapshot of the producers.
// Without a snapshot, the next start reads all batches, and does not know when the
// producers last wrote. If there are no producers and few records, the next start is as quick
// without a snapshot. A checkpoint then writes none, since there may be thousands of such logs.
func (l *Log) wantsSnapshotLocked() bool { return len(l.mu.producers.states) > 0 || !l.isSmallLocked() }

// isSmallLocked reports whether the log is so small that all its batches can be read
// quickly.
func (l *Log) isSmallLocked() bool {
	return len(l.currentSegments()) == 1 && l.Size() <= 8*int64(l.mu.options.IndexInterval)
}

func (l *Log) writeSnapshot(p snapshot) error {
	return vfs.WriteFile(l.config.FS, l.snapshotPath(p.offset), p.bytes)
}

// Checkpoint makes all appended records durable. It then writes the files that recovery would
// otherwise rebuild from the records, and returns the new recovery point. Recovery does not verify
// the records below the recovery point. If the disk has no room for these files, [IsFull] returns
// true for the error, the log stays open, and the previous recovery point is still valid. The next
// call of Checkpoint tries again.
func (l *Log) Checkpoint() (wire.Offset, error) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	if err := l.checkOpenLocked(); err != nil {
		l.mu.Unlock()
		return 0, err
	}
	point, active := l.End(), l.activeLocked()
	var newSnapshot *snapshot
	lastSnapshot := l.mu.lastSnapshot
	if point > l.mu.lastSnapshot && l.wantsSnapshotLocked() {
		newSnapshot = &snapshot{point, l.mu.producers.encodeSnapshot()}
		l.mu.lastSnapshot = point
	}
	dirMade := l.mu.dirMade
	l.mu.Unlock()
	if err := l.syncLocked(); err != nil {
		return 0, err
	}
	if !dirMade {
		return point, nil
	}
	err := l.writeCheckpoint(active, newSnapshot)
	if err == nil {
		return point, nil
	}
	err = fmt.Errorf("checkpoint %s: %w", l.config.Dir, err)
	if !IsFull(err) {
		return 0, l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.lastSnapshot == point {
		l.mu.lastSnapshot = lastSnapshot
	}
	return 0, err
}

// writeCheckpoint writes the active segment's indexes, the leader epochs and, unless newSnapshot is
// nil, the new snapshot. After that it removes the snapshot of the previous checkpoint, which is
// not needed any more unless a segment starts at it.
func (l *Log) writeCheckpoint(active *logSegment, newSnapshot *snapshot) error {
	if active != nil && !active.deleted.Load() {
		if err := active.FlushIndexes(false); err != nil {
			return err
		}
	}
	if b := l.epochs.encode(); b != nil {
		if err := vfs.WriteFile(l.config.FS, l.config.Dir+"/"+format.EpochsFile, b); err != nil {
			l.epochs.markChanged()
			return err
		}
	}
	if newSnapshot == nil {
		return nil
	}
	if err := l.writeSnapshot(*newSnapshot); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.mu.checkpointSnapshot
	l.mu.checkpointSnapshot = newSnapshot.offset
	if previous == noOffset || slices.ContainsFunc(l.currentSegments(), func(s *logSegment) bool { return s.Base == previous }) {
		return nil
	}
	return removeIfExists(l.config.FS, l.snapshotPath(previous))
}
