package vfs

import (
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/spareprocs"
)

// Watched is a file system that can detect that its disk hangs. A disk hangs if one of these is
// true for a while:
//
//   - Syncs are in progress, and no sync ends. Writes that end meanwhile do not matter, since they
//     only reach the page cache. While calls of [Watched.Probe] succeed, this takes four times as long.
//   - Writes, syncs or other changes are in progress, and none of them ends. Reads that end
//     meanwhile do not matter, since the page cache may serve reads for a long time after the disk
//     has begun to hang.
//   - Only reads are in progress, and none of them ends.
type Watched struct {
	FS
	changes, reads        operations
	writes, syncs, probes operations   // the writes and syncs are changes too
	syncTime              atomic.Int64 // see Activity
	cold                  coldReads
	// OnSync, if it is not nil, is called after each successful sync of a file, with the time that
	// it took.
	OnSync func(time.Duration)
}

// operations counts how many operations were begun, and how many have ended.
type operations struct{ begun, ended atomic.Int64 }

// Watch returns a file system that passes all operations to fsys. It counts them, except for Lock,
// [File].Size and [File].Close, so that WatchForHang can detect a disk that hangs.
func Watch(fsys FS) *Watched { return &Watched{FS: fsys} }

// WatchForHang checks the disk every period, until stop is closed. When the disk has hung for the
// time `patience`, WatchForHang calls onHang with the measured time, and returns.
func (w *Watched) WatchForHang(stop <-chan struct{}, period, patience time.Duration, onHang func(time.Duration)) {
	for waited := range w.Hangs(stop, period) {
		if waited >= patience {
			onHang(waited)
			return
		}
	}
}

// Hangs yields every period for how long the disk has hung, or 0, until stop is closed.
func (w *Watched) Hangs(stop <-chan struct{}, period time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) { w.watchHangs(stop, period, yield) }
}

func (w *Watched) watchHangs(stop <-chan struct{}, period time.Duration, yield func(time.Duration) bool) {
	tick := time.NewTicker(period)
	defer tick.Stop()
	start := time.Now()
	fresh := hangTimer{period: period}
	syncs, probed, changes, all := fresh, fresh, fresh, fresh
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		if shortage.waiting.Load() > 0 {
			// An operation that waits for a file descriptor has not reached the disk.
			syncs, probed, changes, all = fresh, fresh, fresh, fresh
		}
		// The counts of ended operations are loaded first, so that they are never larger than those
		// of begun ones.
		changesEnded, readsEnded := w.changes.ended.Load(), w.reads.ended.Load()+w.cold.pieces.ended.Load()
		changesBegun, readsBegun := w.changes.begun.Load(), w.reads.begun.Load()+w.cold.pieces.begun.Load()
		a := w.Activity()
		now := time.Since(start)
		waited := max(
			syncs.observe(now, a.SyncsBegun, a.SyncsEnded)/largeSyncFactor,
			probed.observe(now, a.SyncsBegun+a.ProbesBegun, a.SyncsEnded+a.ProbesEnded),
			changes.observe(now, changesBegun, changesEnded),
			all.observe(now, changesBegun+readsBegun, changesEnded+readsEnded))
		if !yield(waited) {
			return
		}
	}
}

// largeSyncFactor is how much longer a sync may take while probes succeed. It may only be large. But
// a disk can also hang in a part that the probes do not touch.
const largeSyncFactor = 4

// Activity has the totals of a [Watched] since its creation. Probes that have failed do not count.
type Activity struct {
	SyncsBegun, SyncsEnded   int64
	ProbesBegun, ProbesEnded int64
	SyncTime                 time.Duration // of the syncs and probes that have ended
	WrittenBytes             int64
	WritesBegun, WritesEnded int64 // without those that also sync
}

// Activity returns the totals. It does not touch the disk.
func (w *Watched) Activity() (a Activity) {
	a.SyncsEnded, a.ProbesEnded = w.syncs.ended.Load(), w.probes.ended.Load() // first, so that they are never larger
	a.SyncsBegun, a.ProbesBegun = w.syncs.begun.Load(), w.probes.begun.Load()
	a.WritesEnded = w.writes.ended.Load()
	a.WritesBegun = w.writes.begun.Load()
	a.SyncTime, a.WrittenBytes = time.Duration(w.syncTime.Load()), w.cold.written.Load()
	return a
}

// Probe writes, syncs and removes a small file. That measures a disk which is idle, or busy with one
// large sync.
func (w *Watched) Probe(name string) error {
	w.probes.begun.Add(1)
	start := time.Now()
	f, err := w.FS.Create(name)
	if err == nil {
		err = errors.Join(WriteSync(f, []byte{0}, 0), f.Close(), w.FS.Remove(name))
	}
	if err != nil {
		w.probes.begun.Add(-1)
		return err
	}
	w.syncTime.Add(int64(time.Since(start)))
	w.probes.ended.Add(1)
	return nil
}

// beginSync counts a sync as begun, and returns the argument for endSync.
func (w *Watched) beginSync() time.Time {
	w.changes.begun.Add(1)
	w.syncs.begun.Add(1)
	return time.Now()
}

// endSync counts a sync as ended, and returns the time that it took.
func (w *Watched) endSync(start time.Time) time.Duration {
	w.changes.ended.Add(1)
	took := time.Since(start)
	spareprocs.NoteWait(took)
	w.syncTime.Add(int64(took))
	w.cold.noteSync(took, w.syncs.ended.Add(1) == w.syncs.begun.Load())
	return took
}

// hangTimer measures for how long no operation has ended.
type hangTimer struct {
	period       time.Duration // between two checks
	lastObserved time.Duration // time of the last check
	ended        int64         // number of ended operations at the last check
	inProgress   bool          // operations were in progress at the last check
	waited       time.Duration // for how long operations were in progress, and none has ended
}

// observe returns for how long operations have been in progress without any of them ending. This
// may be up to one period too short, since the time before the first call that finds an operation
// in progress does not count.
//
// If more than two periods pass between two calls, they count as two periods only. The reason is
// that the process or its machine was then suspended. The disk may have ended its operations during
// that time, and the process could not notice.
func (p *hangTimer) observe(now time.Duration, begun, ended int64) time.Duration {
	passed := min(now-p.lastObserved, 2*p.period)
	if p.inProgress && ended == p.ended {
		p.waited += passed
	} else {
		p.waited = 0
	}
	p.lastObserved, p.ended, p.inProgress = now, ended, begun > ended
	return p.waited
}

// track calls f, and counts it as an operation.
func (o *operations) track(f func() error) error {
	o.begun.Add(1)
	defer o.ended.Add(1)
	return f()
}

func (w *Watched) wrapFile(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &watchedFile{f, w}, nil
}

// Create implements [FS].
func (w *Watched) Create(name string) (f File, err error) {
	err = w.changes.track(func() error { f, err = w.FS.Create(name); return err })
	return w.wrapFile(f, err)
}

// Open implements [FS].
func (w *Watched) Open(name string) (f File, err error) {
	err = w.reads.track(func() error { f, err = w.FS.Open(name); return err })
	return w.wrapFile(f, err)
}

// OpenDirect implements [FS].
func (w *Watched) OpenDirect(name string) (f File, err error) {
	err = w.reads.track(func() error { f, err = w.FS.OpenDirect(name); return err })
	return w.wrapFile(f, err)
}

// List implements [FS].
func (w *Watched) List(dir string) (names []string, err error) {
	err = w.reads.track(func() error { names, err = w.FS.List(dir); return err })
	return names, err
}

// Stat implements [FS].
func (w *Watched) Stat(name string) (i Info, err error) {
	err = w.reads.track(func() error { i, err = w.FS.Stat(name); return err })
	return i, err
}

// Rename implements [FS].
func (w *Watched) Rename(from, to string) error {
	return w.changes.track(func() error { return w.FS.Rename(from, to) })
}

// Remove implements [FS].
func (w *Watched) Remove(name string) error {
	return w.changes.track(func() error { return w.FS.Remove(name) })
}

// RemoveAll implements [FS].
func (w *Watched) RemoveAll(name string) error {
	return w.changes.track(func() error { return w.FS.RemoveAll(name) })
}

// Mkdir implements [FS].
func (w *Watched) Mkdir(name string) error {
	return w.changes.track(func() error { return w.FS.Mkdir(name) })
}

// SyncDir implements [FS].
func (w *Watched) SyncDir(dir string) error {
	defer w.endSync(w.beginSync())
	return w.FS.SyncDir(dir)
}

type watchedFile struct {
	File
	watched *Watched
}

func (f *watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.watched.reads.begun.Add(1)
	n, err := f.File.ReadAt(b, offset)
	f.watched.reads.ended.Add(1)
	return n, err
}

func (f *watchedFile) WriteAt(b []byte, offset int64) (int, error) {
	f.watched.changes.begun.Add(1)
	f.watched.writes.begun.Add(1)
	n, err := f.File.WriteAt(b, offset)
	f.watched.writes.ended.Add(1)
	f.watched.cold.noteWrite(n)
	f.watched.changes.ended.Add(1)
	return n, err
}

func (f *watchedFile) Sync() error {
	start := f.watched.beginSync()
	return f.watched.reportSync(start, f.File.Sync())
}

func (f *watchedFile) writeSync(b []byte, at int64) error {
	f.watched.cold.noteWrite(len(b))
	start := f.watched.beginSync()
	return f.watched.reportSync(start, WriteSync(f.File, b, at))
}

// reportSync ends a sync that began at start, and calls OnSync if it has succeeded. It returns err,
// the result of that sync.
func (w *Watched) reportSync(start time.Time, err error) error {
	if took := w.endSync(start); err == nil && w.OnSync != nil {
		w.OnSync(took)
	}
	return err
}

func (f *watchedFile) Truncate(size int64) error {
	return f.watched.changes.track(func() error { return f.File.Truncate(size) })
}

func (f *watchedFile) descriptor() (int, bool) { return Descriptor(f.File) }

func (f *watchedFile) coldReads() *coldReads { return &f.watched.cold }

func (f *watchedFile) dropCache() { DropCache(f.File) }
