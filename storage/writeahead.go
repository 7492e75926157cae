package storage

import (
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// noteInterval is the minimum time between two calls of Keeper.Note for records that the
// write-ahead log made durable. More calls are not needed, because the write-ahead log itself
// shows that these records were durable.
const noteInterval = 100 * time.Millisecond

// walWriter adds the appends of a log to the write-ahead log, and raises Durable when they are
// on disk there. It also starts their writeback to the log's own file.
type walWriter struct {
	// These three fields never change after Open.

	log    *Log
	client *wal.Client // nil: none
	// startWriteback works in portions. minWriteback is the size of the smallest one, in bytes.
	minWriteback int64

	// writebackDue means that enough bytes were appended since the last run of startWriteback, and
	// that startWriteback should run again. The log waits until the write-ahead log has made these
	// bytes durable, and then requests a sync. RunSync has nothing to sync in this case, and only
	// calls startWriteback.
	writebackDue atomic.Bool

	// walReports is a leaf lock. It is held while the log handles a report of the write-ahead log
	// (a call of walDurable): the log compares the report's generation with the field generation,
	// and then raises durable. The lock is also held while the field generation rises, so that this
	// cannot happen between the two steps. Otherwise a report about records that were cut off
	// meanwhile could raise durable.
	walReports struct {
		sync.Mutex
		// generation rises when the log is cut or closed. Reports of appends from an older
		// generation are ignored.
		generation uint64
		lastNote   time.Time // when a report last led to a call of Keeper.Note
	}

	// The fields from here on are guarded by Log.mu. Only the methods of walWriter change them.

	// walEnd is the offset below which all records are durable or were added to the
	// write-ahead log. noOffset: unknown.
	walEnd wire.Offset
	// A deletion of old records raises Durable to the new start of the log, even if some of the
	// deleted records were never synced. durableByDeletion is this value of Durable until a
	// sync has reached it. Until then, the segment's file on disk may lack bytes of deleted
	// records, though they are below Durable. noOffset: there is no such deletion.
	durableByDeletion wire.Offset
	// bypassed is how many bytes wait for a sync of the log's own file.
	bypassed int64
	// bypassedSince is when the oldest of them came that no running sync includes. Zero: there is none.
	bypassedSince time.Time
	// writebackEnd is the position in the active segment up to which startWriteback has made
	// the kernel write.
	writebackEnd  int64
	lastWriteback time.Time // when startWriteback was last called
}

// noteNewSegmentLocked is called when a new segment becomes the active one.
func (a *walWriter) noteNewSegmentLocked() { a.writebackEnd = 0 }

// noteDeletionLocked is called when a deletion of old records has raised Durable to the offset `to`.
func (a *walWriter) noteDeletionLocked(to wire.Offset) { a.durableByDeletion = to }

// forgetDeletionLocked is called when the log's files have all bytes below Durable again.
func (a *walWriter) forgetDeletionLocked() { a.durableByDeletion = noOffset }

// addToWALLocked is called after batches were written to a segment, and adds them to the
// write-ahead log too, if mayAddLocked allows it. With [Options.Replicated] it does nothing. The
// parameters start and end are the offsets at which the batches start and end. The parameter held is
// [Append.Held].
func (a *walWriter) addToWALLocked(s *logSegment, position int64, batches []byte, start, end wire.Offset, held bool) {
	if a.log.mu.options.Replicated {
		a.walEnd = noOffset
		return
	}
	size := int64(len(batches))
	if !a.mayAddLocked(start, size) || !a.client.Stage(s.Base, position, batches, end, a.walReports.generation) {
		a.walEnd = noOffset
		a.setBypassedLocked(a.bypassed + size)
		if a.bypassedSince.IsZero() {
			a.bypassedSince = time.Now()
		}
		a.log.syncer.commit.noteAppendLocked(a.bypassed)
		return
	}
	if !held {
		a.client.Write(false)
	}
	a.walEnd = end
	if a.isWritebackDueLocked(position + size - a.writebackEnd) {
		a.writebackDue.Store(true)
	}
}

// mayAddLocked reports whether the write-ahead log is the better way for some bytes, and can restore
// them: the name of their file and all records before them must be durable, or be in it.
func (a *walWriter) mayAddLocked(start wire.Offset, size int64) bool {
	l := a.log
	if a.client == nil || a.client.ShouldBypass(size) || l.syncer.namesPending || !l.syncer.dirDurable {
		return false
	}
	return a.walEnd == start || start <= l.Durable() && a.durableByDeletion == noOffset
}

func (a *walWriter) setBypassedLocked(bytes int64) {
	if a.client != nil && bytes != a.bypassed {
		a.client.SetBypassed(bytes)
	}
	a.bypassed = bytes
}

// endBypassLocked is called when a sync has made the bytes durable that waited when it began.
func (a *walWriter) endBypassLocked(w syncWork) {
	a.setBypassedLocked(a.bypassed - w.bypassed)
	// A sync that writes files or names is slower than those between which the choice is made.
	if a.client != nil && !w.bypassedSince.IsZero() && !w.writesFiles() {
		a.client.NoteSyncWait(w.bypassed, time.Since(w.bypassedSince))
	}
}

// Records that go through the write-ahead log stay in the page cache until they are written to
// their place in the segment. By itself, the kernel writes them seldom, and then tens of megabytes
// at once. A checkpoint also writes all of them at once. The next sync of the write-ahead log then
// waits for all these writes. So the log makes the kernel write them earlier, in portions.
//
// The write-ahead log waits for each portion too. With 600 records/s on three brokers, one record
// in a hundred took 3 ms with portions of 256 KiB, and 1.7 ms with 32 KiB. But each portion costs
// a system call, so the portions are larger when many records come.
//
// A portion is started right after a write of the write-ahead log, and not at the same time,
// because producers wait for that write. When a portion was written at the same time, one in thirty
// records of 1 KiB was delayed.
const (
	minWritebackBytes   = 32 << 10
	largeWritebackBytes = 256 << 10
	writebackInterval   = 10 * time.Millisecond // between portions smaller than largeWritebackBytes
	// While the disk is the limit, records wait for it anyway, and its I/Os are scarce. So the
	// smallest portion is then this many times as large.
	limitedWritebackFactor = 4
)

// isWritebackDueLocked reports whether startWriteback should run. The parameter bytes is the number
// of bytes that were appended since startWriteback last ran.
func (a *walWriter) isWritebackDueLocked(bytes int64) bool {
	if a.client.IsDiskLimit() {
		return bytes >= limitedWritebackFactor*a.minWriteback
	}
	return bytes >= largeWritebackBytes || bytes >= a.minWriteback && a.log.config.Now().Sub(a.lastWriteback) >= writebackInterval
}

// minWritebackOf returns the size of the smallest portion for the log in a directory. It is
// different for each log, so that not all logs start a portion at the same time when a producer
// fills a thousand logs evenly. When all logs had the same size here, that happened every 1.5 s,
// and all records then took up to 70 ms.
func minWritebackOf(dir string) int64 {
	return minWritebackBytes + int64(crc32.ChecksumIEEE([]byte(dir))%minWritebackBytes)
}

// StartWriteback makes the kernel write the appended records to their place in the segment. It does
// not wait for the disk. A later sync then has little to write.
func (l *Log) StartWriteback() {
	if l.syncing.TryLock() { // otherwise another goroutine is syncing or cutting the log
		l.wal.startWriteback()
		l.syncing.Unlock()
	}
}

// startWriteback makes the kernel write the appended records to their place in the segment, up to
// the last full page. It does not wait for the disk. The caller holds syncing.
func (a *walWriter) startWriteback() {
	l := a.log
	l.mu.Lock()
	s, f := l.activeLocked(), l.mu.writer.AcquireFile()
	if f == nil {
		l.mu.Unlock()
		return
	}
	from, to := a.writebackEnd, s.Size()&^(4<<10-1)
	a.writebackEnd, a.lastWriteback = to, l.config.Now()
	l.mu.Unlock()
	vfs.StartWriteback(f.File, from, to-from)
	f.Release()
}

// WriteAhead makes the write-ahead log write all records that were appended with [Append.Held], to
// any log of the log directory. If inline is set, the calling goroutine writes them itself, unless
// another one is writing. That saves the time to wake another goroutine.
func (l *Log) WriteAhead(inline bool) {
	if l.wal.client != nil {
		l.wal.client.Write(inline)
	}
}

// SharesWriteAhead reports whether [Log.WriteAhead] also writes the records of another log, because
// both logs are in the same log directory.
func (l *Log) SharesWriteAhead(other *Log) bool { return l.config.WAL == other.config.WAL }

// addRemainderToWALLocked is called after a sync. It adds to the write-ahead log the records that
// were appended while the sync ran. Otherwise these records would need another sync of the log's
// own file, during which more records would be appended, and so on.
func (a *walWriter) addRemainderToWALLocked(w syncWork) {
	l := a.log
	s := l.activeLocked()
	if a.client == nil || l.mu.options.Replicated || l.syncer.namesPending || s == nil || s != w.active || !l.mu.writer.IsOpen() || len(l.syncer.unsynced) > 0 {
		return
	}
	n := s.Size() - w.size
	if n <= 0 || a.walEnd == l.End() {
		return
	}
	bypassed := a.bypassed
	a.setBypassedLocked(0) // these are among the n bytes, and must not count twice
	if a.client.ShouldBypass(n) || !a.addFromFileLocked(s, w.size, n) {
		a.setBypassedLocked(bypassed)
	}
}

// addFromFileLocked adds the last n bytes of the active segment, and reports whether it has done so.
func (a *walWriter) addFromFileLocked(s *logSegment, position, n int64) bool {
	l := a.log
	b := make([]byte, n)
	if _, err := l.mu.writer.ReadAt(b, position); err != nil {
		return false // the next sync meets the same error
	}
	if !a.client.Add(s.Base, position, b, l.End(), a.walReports.generation) {
		return false
	}
	a.walEnd = l.End()
	a.bypassedSince = time.Time{}
	l.syncer.commit.appends = 0
	return true
}

// walDurable is called by the write-ahead log when records that this log added are on disk. The
// parameter end is the offset past them, and generation is the value of walReports.generation when
// they were added.
func (a *walWriter) walDurable(end wire.Offset, generation uint64) {
	l := a.log
	a.walReports.Lock()
	raised := generation == a.walReports.generation && l.raiseDurable(end)
	if now := l.config.Now(); raised && now.Sub(a.walReports.lastNote) >= noteInterval {
		a.walReports.lastNote = now
		l.config.Keeper.Note(l.Durable())
	}
	a.walReports.Unlock()
	if raised && l.config.OnDurable != nil {
		l.config.OnDurable(end)
	}
	if a.writebackDue.Load() {
		a.requestWriteback(generation)
	}
}

// requestWriteback requests a sync, which calls startWriteback. It does nothing if the log was
// closed, because the log directory does not wait for syncs that begin after that.
func (a *walWriter) requestWriteback(generation uint64) {
	a.walReports.Lock()
	defer a.walReports.Unlock()
	if generation == a.walReports.generation && a.writebackDue.Swap(false) {
		a.log.RequestSync() // RunSync calls startWriteback
	}
}

// voidWALLocked is called before the log is cut. It syncs the log's own files, so that the records
// that are not cut off do not need the write-ahead log. Then it adds a void to the write-ahead log:
// an entry that cancels all earlier entries of this log. Otherwise the records that are about to be
// cut off would come back after a crash. The caller holds syncing.
func (a *walWriter) voidWALLocked() error {
	l := a.log
	if a.client == nil {
		return nil
	}
	a.walReports.Lock()
	a.walReports.generation++
	a.walReports.Unlock()
	a.walEnd = noOffset
	if a.client.Added() > 0 {
		if err := l.syncer.syncBeforeCutLocked(); err != nil {
			return err
		}
	}
	err := a.client.Void()
	if err != nil && !wal.IsFull(err) {
		return l.fail(err)
	}
	if !l.mu.options.Replicated {
		l.RequestSync()
	}
	return err
}

// closeWALLocked closes the log's client of the write-ahead log. It also begins a new generation,
// so that later calls of walDurable do nothing. They must not call Keeper.Note, because the
// keeper's place on disk may belong to another log by then.
func (a *walWriter) closeWALLocked() {
	if a.client == nil {
		return
	}
	a.walReports.Lock()
	a.walReports.generation++
	a.walReports.Unlock()
	a.client.Close()
}

// releaseWAL lets the write-ahead log drop the records that a sync has written.
func (a *walWriter) releaseWAL(w syncWork) {
	if a.client != nil {
		a.client.Synced(w.added)
	}
}

// noteSynced raises Durable to the offset `end`, up to which a sync has written the records. It
// reports whether Durable has changed.
func (a *walWriter) noteSynced(end wire.Offset) bool {
	l := a.log
	// The write-ahead log may have made these records durable already, without a note. It could
	// restore them so far. From now on only the note tells damage in them from a torn write.
	a.walReports.Lock()
	raised := l.raiseDurable(end)
	if raised || a.client != nil {
		l.config.Keeper.Note(l.Durable())
	}
	a.walReports.Unlock()
	return raised
}
