package vfs

import (
	"fmt"
	"os"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// AllSyncer makes all files and names of a file system durable with one call. For thousands of
// small files, that takes a hundredth of the time that a Sync of each file would take.
type AllSyncer interface {
	SyncAll() error
	Close() error
}

// NewAllSyncer returns an AllSyncer for the file system that contains the directory dir. It returns
// nil unless one call is known to sync everything in dir and to report failed writes
// ([platform.HasSyncFS]). SyncAll returns an error if a write has failed since the AllSyncer was created.
func NewAllSyncer(fsys FS, dir string) AllSyncer {
	if f, ok := fsys.(interface{ allSyncer(string) AllSyncer }); ok {
		return f.allSyncer(dir)
	}
	return nil
}

// DeferredSyncFS is a file system that can skip syncs. The caller then makes the data durable with
// one call of an [AllSyncer].
type DeferredSyncFS struct {
	FS
	deferred atomic.Bool
}

// DeferSyncs(true) makes all later calls of Sync and SyncDir return at once, without syncing.
// [WriteSync] still syncs. After DeferSyncs(false), Sync and SyncDir work again. The skipped syncs
// are not repeated: the caller must call [AllSyncer].SyncAll.
func (t *DeferredSyncFS) DeferSyncs(on bool) { t.deferred.Store(on) }

func (t *DeferredSyncFS) wrapFile(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &deferredSyncFile{f, t}, nil
}

// Create implements [FS].
func (t *DeferredSyncFS) Create(name string) (File, error) { return t.wrapFile(t.FS.Create(name)) }

// Open implements [FS].
func (t *DeferredSyncFS) Open(name string) (File, error) { return t.wrapFile(t.FS.Open(name)) }

// OpenDirect implements [FS].
func (t *DeferredSyncFS) OpenDirect(name string) (File, error) {
	return t.wrapFile(t.FS.OpenDirect(name))
}

// SyncDir implements [FS].
func (t *DeferredSyncFS) SyncDir(dir string) error {
	if t.deferred.Load() {
		return nil
	}
	return t.FS.SyncDir(dir)
}

type deferredSyncFile struct {
	File
	fsys *DeferredSyncFS
}

func (f *deferredSyncFile) Sync() error {
	if f.fsys.deferred.Load() {
		return nil
	}
	return f.File.Sync()
}

func (f *deferredSyncFile) writeSync(b []byte, at int64) error { return WriteSync(f.File, b, at) }

func (f *deferredSyncFile) descriptor() (int, bool) { return Descriptor(f.File) }

func (f *deferredSyncFile) coldReads() *coldReads { return coldReadsOf(f.File) }

func (f *deferredSyncFile) dropCache() { DropCache(f.File) }

// osAllSyncer calls syncfs(2).
type osAllSyncer struct{ dir *os.File }

func (osFS) allSyncer(dir string) AllSyncer {
	if !platform.HasSyncFS(dir) {
		return nil
	}
	f, err := openOSFile(dir, os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	return osAllSyncer{f}
}

func (s osAllSyncer) SyncAll() error {
	if err := platform.SyncFS(int(s.dir.Fd())); err != nil {
		// With this Op, IsSyncError returns true for the error.
		return &os.PathError{Op: opFdatasync, Path: s.dir.Name(), Err: fmt.Errorf("syncfs: %w", err)}
	}
	return nil
}

func (s osAllSyncer) Close() error { return s.dir.Close() }

// allSyncer wraps the AllSyncer of the underlying file system. While SyncAll of the result runs, it
// counts as a sync that is in progress on w.
func (w *Watched) allSyncer(dir string) AllSyncer {
	if s := NewAllSyncer(w.FS, dir); s != nil {
		return watchedAllSyncer{s, w}
	}
	return nil
}

type watchedAllSyncer struct {
	AllSyncer
	watched *Watched
}

func (s watchedAllSyncer) SyncAll() error {
	defer s.watched.endSync(s.watched.beginSync())
	return s.AllSyncer.SyncAll()
}

// allSyncer wraps the AllSyncer of the underlying file system. SyncAll of the result first calls
// the [FaultFunc] with OpSync.
func (f *injectFS) allSyncer(dir string) AllSyncer {
	if s := NewAllSyncer(f.fsys, dir); s != nil {
		return injectAllSyncer{s, f, dir}
	}
	return nil
}

type injectAllSyncer struct {
	AllSyncer
	fsys *injectFS
	dir  string
}

func (s injectAllSyncer) SyncAll() error { return s.fsys.run(OpSync, s.dir, s.AllSyncer.SyncAll) }

func (m *Mem) allSyncer(string) AllSyncer { return memAllSyncer{m} }

type memAllSyncer struct{ m *Mem }

// SyncAll implements [AllSyncer].
func (s memAllSyncer) SyncAll() error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for _, n := range s.m.mu.names {
		if !n.isDir {
			if err := (&memFile{n}).Sync(); err != nil {
				return err
			}
		}
	}
	for _, c := range s.m.mu.pending {
		applyNameChange(s.m.mu.durable, c)
	}
	s.m.mu.pending = nil
	return nil
}

// Close implements [AllSyncer].
func (memAllSyncer) Close() error { return nil }
