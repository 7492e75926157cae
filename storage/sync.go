package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// syncer makes the records of a log durable in the log's own files. It knows what the next sync has
// to do, and whether one is requested. A sync holds Log.syncing from its beginning to its end.
type syncer struct {
	log *Log

	// These two fields need no lock.

	// syncState says whether a sync is requested or runs: see syncIdle and the constants after it.
	syncState atomic.Int32
	isNew     atomic.Bool // see IsNew

	// The fields from here on are guarded by Log.mu. After Open, only the methods of syncer change
	// them.

	// dirty means that OnDirty was called, and that no sync has covered all records since then.
	dirty          bool
	flushTimerRuns bool          // a timer will call requestIntervalSync
	unsynced       []*logSegment // sealed, and not yet synced
	dirDurable     bool          // the name of the directory is durable
	// namesChanged means that files were created or renamed since the last sync began.
	// namesPending means that the name of a new file may not be durable yet. A sync that
	// succeeds clears namesPending, unless files were created or renamed while that sync ran.
	// As long as namesPending is set, no records are added to the write-ahead log.
	namesChanged bool
	namesPending bool
	commit       groupCommit
}

// These are the values of syncer.syncState.
const (
	syncIdle                  = iota
	syncScheduled             // Schedule was called, and RunSync has not begun
	syncRunning               // RunSync runs
	syncRequestedWhileRunning // RunSync runs, and another sync was requested
)

// markDirtyLocked notes that the log must be synced, and calls OnDirty unless that is noted already.
func (y *syncer) markDirtyLocked() {
	if !y.dirty {
		y.dirty = true
		if y.log.config.OnDirty != nil {
			y.log.config.OnDirty()
		}
	}
}

// noteNewFileLocked is called when the file of a segment was created.
func (y *syncer) noteNewFileLocked() { y.isNew.Store(!y.dirDurable) }

// noteNewSegmentLocked is called when a new segment becomes the active one.
func (y *syncer) noteNewSegmentLocked() { y.namesChanged, y.namesPending = true, true }

// noteSealedLocked is called when a segment was sealed.
func (y *syncer) noteSealedLocked(s *logSegment) { y.unsynced = append(y.unsynced, s) }

// noteRenamedLocked is called when files of the log were renamed.
func (y *syncer) noteRenamedLocked() { y.namesChanged = true }

// forgetDeletedLocked forgets the sealed segments that were deleted, and the one that a cut has made
// the active segment again; nil: there is none.
func (y *syncer) forgetDeletedLocked(active *logSegment) {
	y.unsynced = slices.DeleteFunc(y.unsynced, func(u *logSegment) bool { return u.deleted.Load() || u == active })
}

// forgetAllLocked is called when all segments were removed.
func (y *syncer) forgetAllLocked() { y.unsynced = nil }

// RequestSync requests a sync of all records that were appended, and returns at once. Requests that
// come before the sync begins are merged into one. Requests that come while the sync runs cause one
// more sync after it.
func (l *Log) RequestSync() { l.syncer.request() }

func (y *syncer) request() {
	for {
		switch s := y.syncState.Load(); s {
		case syncIdle:
			if y.syncState.CompareAndSwap(s, syncScheduled) {
				y.schedule()
				return
			}
		case syncRunning:
			if y.syncState.CompareAndSwap(s, syncRequestedWhileRunning) {
				return
			}
		default:
			return
		}
	}
}

// schedule causes a goroutine to call RunSync.
func (y *syncer) schedule() {
	l := y.log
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
func (l *Log) RunSync() (more bool) { return l.syncer.run() }

func (y *syncer) run() (more bool) {
	l := y.log
	y.awaitAppends()
	y.syncState.Store(syncRunning)
	l.syncing.Lock()
	if y.isCoveredByWAL() {
		l.wal.startWriteback()
	} else {
		// An error closes the log, and Config.OnFault reports it to the code that waits for
		// Durable.
		_ = y.syncLocked()
	}
	l.syncing.Unlock()
	return !y.syncState.CompareAndSwap(syncRunning, syncIdle)
}

// Sync makes all records durable that were appended before the call.
func (l *Log) Sync() error {
	target := l.End()
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.Durable() >= target && l.Err() == nil {
		return nil
	}
	return l.syncer.syncLocked()
}

// syncWork is what one sync has to do, as it was when the sync began.
type syncWork struct {
	end           wire.Offset
	sealed        []*logSegment
	snapshots     []snapshot
	active        *logSegment
	namesChanged  bool
	dirMade       bool // the log's directory exists
	dirNew        bool // the directory exists, but its name is not durable yet
	dirty         bool
	size          int64     // of the active segment
	bypassed      int64     // walWriter.bypassed
	bypassedSince time.Time // walWriter.bypassedSince
	appends       int       // groupCommit.appends
	begun         time.Time
	added         uint64 // what wal.Client.Added returned when the sync began
}

// syncLocked makes all appended records durable. It syncs in this order: the sealed segments with
// their indexes, the snapshots, the active segment, the names in the directory, the name of the
// directory, the keeper's note that the log has files. Only then does Durable rise. The caller
// holds syncing, but not mu.
func (y *syncer) syncLocked() error {
	w, f, err := y.beginSync()
	if err != nil {
		return err
	}
	if w.isNeeded() {
		err = y.performSync(w, f)
	}
	return y.endSync(w, f, err)
}

// beginSync returns the results of takeSyncWorkLocked, or an error if the log is closed. The caller
// holds syncing, and calls endSync next.
func (y *syncer) beginSync() (syncWork, *segment.File, error) {
	l := y.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return syncWork{}, nil, err
	}
	w, f := y.takeSyncWorkLocked()
	return w, f, nil
}

// endSync notes the result of a sync: err is its error. It releases the file f.
func (y *syncer) endSync(w syncWork, f *segment.File, err error) error {
	l := y.log
	if f != nil {
		f.Release()
	}
	if err != nil {
		return l.fail(fmt.Errorf("sync %s: %w", l.config.Dir, err))
	}
	if !w.isNeeded() {
		l.wal.releaseWAL(w)
		return nil
	}
	l.mu.Lock()
	y.finishSyncLocked(w)
	if l.End() == w.end {
		y.dirty = false
		l.mu.writer.Close()
	} else {
		l.wal.addRemainderToWALLocked(w)
		if l.config.OnDirty != nil {
			// Records were appended while the sync ran. If they are in the write-ahead log, no
			// further sync is requested for them. Only a checkpoint will sync them, and OnDirty
			// causes one.
			l.config.OnDirty()
		}
	}
	l.mu.Unlock()
	raised := l.wal.noteSynced(w.end)
	l.wal.releaseWAL(w)
	if raised && l.config.OnDurable != nil {
		l.config.OnDurable(w.end)
	}
	return nil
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
		w, f, err := l.syncer.beginSync()
		switch {
		case err != nil:
			l.syncing.Unlock()
		case !w.isNeeded():
			_ = l.syncer.endSync(w, f, nil)
			l.syncing.Unlock()
		case w.writesFiles():
			_ = l.syncer.endSync(w, f, l.syncer.performSync(w, f)) // an error closes the log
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
		_ = b.l.syncer.endSync(b.w, b.f, err) // an error closes the log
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
func (y *syncer) takeSyncWorkLocked() (w syncWork, activeFile *segment.File) {
	l := y.log
	w = syncWork{
		end: l.End(), sealed: y.unsynced, snapshots: l.snapshots.takePendingLocked(), active: l.activeLocked(),
		namesChanged: y.namesChanged, dirMade: l.mu.dirMade, dirNew: l.mu.dirMade && !y.dirDurable,
		// Durable and End do not show whether there are unsynced records, because a deletion of
		// records raises Durable too.
		dirty: y.dirty, bypassed: l.wal.bypassed, bypassedSince: l.wal.bypassedSince, appends: y.commit.appends, begun: time.Now(),
	}
	if w.active != nil {
		w.size = w.active.Size()
	}
	if l.wal.client != nil {
		w.added = l.wal.client.Added()
	}
	activeFile = l.mu.writer.AcquireFile()
	y.unsynced, y.namesChanged = nil, false
	l.wal.bypassedSince = time.Time{}
	return w, activeFile
}

// isNeeded reports whether there is anything to sync.
func (w *syncWork) isNeeded() bool { return w.dirty || len(w.sealed) > 0 || w.dirNew || w.namesChanged }

// finishSyncLocked notes in the log's state which names and records a successful sync has made
// durable.
func (y *syncer) finishSyncLocked(w syncWork) {
	y.log.wal.endBypassLocked(w)
	y.commit.noteSyncLocked(w)
	if w.dirNew {
		y.dirDurable = true
		y.isNew.Store(false)
	}
	// All names in the directory are durable now, unless a file was created or renamed while the
	// sync ran.
	if !y.namesChanged {
		y.namesPending = false
	}
	if w.end >= y.log.wal.durableByDeletion {
		y.log.wal.forgetDeletionLocked()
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
func (y *syncer) performSync(w syncWork, activeFile *segment.File) error {
	l := y.log
	for _, s := range w.sealed {
		if s.deleted.Load() {
			continue
		}
		if err := syncSealed(s); err != nil {
			return err
		}
	}
	for _, p := range w.snapshots {
		if err := l.snapshots.write(p); err != nil {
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
func syncSealed(s *logSegment) error {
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

// syncFiles makes all records durable in the log's own files. The write-ahead log calls syncFiles
// when it needs the space that these records take up in it.
func (y *syncer) syncFiles() error {
	y.log.syncing.Lock()
	defer y.log.syncing.Unlock()
	return y.syncLocked()
}

// isCoveredByWAL reports whether all appended records are durable, or will be once the write-ahead
// log is written.
func (y *syncer) isCoveredByWAL() bool {
	l := y.log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wal.walEnd == l.End() && !y.namesChanged && len(y.unsynced) == 0 && len(l.snapshots.pending) == 0
}

// mustSyncLocked reports whether a sync must be requested after an append: because the log must
// sync its own files for the new records, or because a writeback is due. Usually walDurable
// requests the sync for a writeback. But the write-ahead log may have called walDurable before the
// append set writebackDue.
func (y *syncer) mustSyncLocked() bool {
	l := y.log
	if !l.mu.options.Replicated && l.wal.walEnd != l.End() || y.checkFlushLimitsLocked() {
		return true
	}
	return l.wal.writebackDue.Load() && l.Durable() >= l.End() && l.wal.writebackDue.Swap(false)
}

// syncBeforeCutLocked syncs the log's own files for voidWALLocked. The caller holds syncing, and also
// mu while the disk works.
func (y *syncer) syncBeforeCutLocked() error {
	w, f := y.takeSyncWorkLocked()
	var err error
	if w.isNeeded() {
		err = y.performSync(w, f)
	}
	if f != nil {
		f.Release()
	}
	if err != nil {
		return y.log.fail(fmt.Errorf("sync %s: %w", y.log.config.Dir, err))
	}
	// dirty stays set, so that the next sync is not skipped. Only that sync raises
	// Durable, and calls OnDurable for these records.
	y.finishSyncLocked(w)
	return nil
}
