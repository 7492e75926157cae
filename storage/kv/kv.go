// Package kv is the broker's offset store: a Pebble database with what the coordinators read from
// the internal topics, such as __consumer_offsets. For each partition of such a topic, it has the
// latest value of each key. The coordinators choose these keys: most are the keys of the log's
// records.
//
// The store is a cache of these logs. It may be deleted while the broker is stopped. Each batch of
// changes is committed together with the offset up to which the partition's log is applied by then.
// Commits are not synced. So after a crash the store has the effects of the log up to some offset,
// and the rest of the log is applied again.
//
// A second database of the same kind has the timers of schedule topics: see [OpenTimers].
//
// # Keys
//
// FORMAT.md describes the keys byte by byte. A key starts with its kind, the topic and the
// partition, so that a partition is deleted with one range of keys for each kind.
//
// # Stores of the first release
//
// The first release wrote other keys. If a store has such keys, [Open] deletes everything in the
// store, and the coordinators apply the logs again from their start.
//
// Such a store may also have keys of this version, if the node went back to the first release for
// some time. These keys are deleted too, because the first release has not updated them. The rest
// of the log may not be enough to update them later. If the log has lost a tombstone meanwhile, the
// key that this tombstone deletes would stay in the store.
package kv

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"runtime"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/wire"
)

// These are the kinds of keys. A number is never reused for another kind. The first release wrote
// the kinds 1 to 3, and read no others.
const (
	kindApplied  byte = 4
	kindRecord   byte = 5
	kindVerified byte = 6
)

// Store is an open store. Any goroutine may use it. While Close runs, and after it, only
// [Partition.SyncApplied] may be called.
type Store struct {
	db  any // see dbOf
	fs  *retryFS
	use use

	syncing sync.WaitGroup // the calls of SyncApplied that run; Close waits for them
	mu      struct {
		sync.Mutex
		closed bool // syncing gets no more calls
	}
}

// use is what a store is for, as its errors name it.
type use string

const (
	forOffsets use = "offset store"
	forTimers  use = "timer store"
)

// Open opens the store in a directory, or creates it. If the store later fails, onFault is called
// once, and the process must end. The store fails if it is damaged ([ErrDamaged]), or if the disk
// returns an error. But it waits while the disk is full.
func Open(dir string, onFault func(error)) (*Store, error) {
	return OpenWithReserve(dir, onFault, nil)
}

// OpenWithReserve is Open on a disk with a reserve. makeRoom gets the error of a write that has found
// no room, and reports whether it has made some.
func OpenWithReserve(dir string, onFault func(error), makeRoom func(error) bool) (*Store, error) {
	return openStore(forOffsets, dir, vfs.Default, makeRoom, onFault)
}

// ErrDamaged is wrapped by the error that onFault gets when the store has read damaged data
// ([Open]). The next start re-creates the store from the logs.
var ErrDamaged = errors.New("it is corrupt; the next start of the node re-creates it from the logs")

// ErrClosed is returned by [Partition.SyncApplied] after Close.
var ErrClosed = errors.New("offset store closed")

// damagedSuffix is the suffix of a file beside the store's directory. If that file exists, the
// store is damaged.
const damagedSuffix = ".damaged"

// OpenFS is Open on another file system, for tests. It panics on a fault.
func OpenFS(dir string, fs vfs.FS) (*Store, error) {
	return openStore(forOffsets, dir, fs, nil, func(err error) { panic(fmt.Sprintf("the offset store in %s: %v", dir, err)) })
}

// openStore opens the store, or creates it. openStore deletes and re-creates a store that is
// damaged, or that has the marker of earlier damage, because the logs have all of its data.
func openStore(u use, dir string, disk vfs.FS, makeRoom func(error) bool, onFault func(error)) (*Store, error) {
	fs := newRetryFS(disk, func(err error) { onFault(fmt.Errorf("the %s in %s failed: %w", u, dir, err)) })
	fs.makeRoom = makeRoom
	var err error
	if _, statErr := fs.Stat(dir + damagedSuffix); statErr == nil {
		err = errors.Join(fs.RemoveAll(dir), fs.Remove(dir+damagedSuffix))
	} else if hasDamagedManifest(dir, fs) {
		err = fs.RemoveAll(dir)
	}
	var db *pebble.DB
	if err == nil {
		db, err = open(u, dir, fs)
	}
	if pebble.IsCorruptionError(err) || errors.Is(err, iofs.ErrNotExist) { // ErrNotExist: a file is missing
		if err = fs.RemoveAll(dir); err == nil {
			db, err = open(u, dir, fs)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open the %s in %s: %w", u, dir, err)
	}
	fs.opened.Store(true)
	return &Store{db: db, fs: fs, use: u}, nil
}

// clearOldStore deletes everything in the store if it has keys of the first release.
func clearOldStore(db *pebble.DB) error {
	it, err := db.NewIter(&pebble.IterOptions{UpperBound: []byte{kindApplied}})
	if err != nil {
		return err
	}
	found := it.First()
	if err := errors.Join(it.Error(), it.Close()); err != nil || !found {
		return err
	}
	return db.DeleteRange([]byte{0}, []byte{kindVerified + 1}, pebble.Sync)
}

// memTableBytes is the size up to which a memtable grows. The first one has 256 kB.
const memTableBytes = 8 << 20

func open(u use, dir string, fs *retryFS) (db *pebble.DB, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case fatalError: // for example, there was no room for the manifest
			err = p
		default:
			panic(p)
		}
	}()
	options := &pebble.Options{
		FS: fs, MemTableSize: memTableBytes, MaxOpenFiles: 128,
		CacheSize: 2*memTableBytes + 4<<20, // Pebble counts its two memtables against the cache
		// Each flush has keys from all over the store, so a compaction rewrites the whole level below.
		// It therefore waits for eight flushes (the threshold counts each twice), and that level is small.
		L0CompactionThreshold: 16, L0StopWritesThreshold: 32, LBaseMaxBytes: 4 << 20,
		Levels:             [7]pebble.LevelOptions{{BlockSize: 16 << 10}}, // the other levels inherit it
		FormatMajorVersion: storeFormat, Logger: pebbleLogger{fs},
		EventListener: &pebble.EventListener{DataCorruption: func(i pebble.DataCorruptionInfo) {
			if f, err := fs.Create(dir+damagedSuffix, vfs.WriteCategoryUnspecified); err == nil {
				_ = f.Close() // the file has no content
			}
			fs.faultOnce.Do(func() { fs.onFault(fmt.Errorf("%w: %w", ErrDamaged, i.Details)) })
		}},
	}
	if u == forTimers {
		tuneForTimers(options)
	}
	if db, err = pebble.Open(dir, options); err != nil {
		return nil, err
	}
	if err := clearOldStore(db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// storeFormat is the version of Pebble's format in which the store is written. It is the version
// that the first release of kraftgo writes, because a node may go back to that release, which
// cannot open a newer version. No node can go back any more after an operator has raised the
// feature kraftgo.version above level 1. Only from then on may the store be written in a newer
// version.
const storeFormat = pebble.FormatValueSeparation

// closeTimeout is how long Close waits for Pebble's background work.
const closeTimeout = 5 * time.Second

// Close closes the store. Committed data is in Pebble's own log, and is read from there at the
// next start. Data for which a full disk had no room is applied again from the partitions' logs.
func (s *Store) Close() error {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.fs.close() // before the wait for SyncApplied, which may be waiting for room on the disk
	closed := make(chan error, 1)
	go func() { // ends with the process if the disk does not respond
		s.syncing.Wait()
		closed <- dbOf(s).Close()
	}()
	select {
	case err := <-closed:
		if isFull(err) {
			return nil
		}
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("the %s did not close within %v; its disk may be hung or overloaded", s.use, closeTimeout)
	}
}

// fatalError is the text of an error after which Pebble cannot go on.
type fatalError string

func (e fatalError) Error() string { return string(e) }

// pebbleLogger discards Pebble's log messages. Fatalf panics with a fatalError. But if the store is
// being closed, it only ends the calling goroutine, because writes may fail at that time.
type pebbleLogger struct{ fs *retryFS }

func (pebbleLogger) Infof(string, ...any)  {}
func (pebbleLogger) Errorf(string, ...any) {}
func (l pebbleLogger) Fatalf(format string, args ...any) {
	select {
	case <-l.fs.closed:
		runtime.Goexit() // Pebble does not expect this call to return
	default:
		panic(fatalError("pebble: " + fmt.Sprintf(format, args...)))
	}
}

// Applied says up to which offset the store has a partition's log, and identifies that log. The log
// of another topic with the same name, or a log that was truncated since, may have other records at
// the same offsets. The topic's id and the leader epoch show whether the log still has the same
// records: only one leader writes in an epoch, so two logs of a topic with the same epoch at an
// offset have the same records up to that offset.
type Applied struct {
	Topic wire.TopicID     // of the internal topic
	Next  wire.Offset      // of the first record that is not in the store
	Epoch wire.LeaderEpoch // of the last record that is in the store
}

// appliedBytes is the length of the value of an applied entry: offset, epoch, topic id.
const appliedBytes = 8 + 4 + 16

// get returns a copy of a value; nil: there is none.
func get(db pebble.Reader, key []byte) ([]byte, error) {
	v, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("offset store: %w", err)
	}
	out := append([]byte{}, v...)
	return out, closer.Close()
}

// prefixEnd returns the first key after all keys that have the prefix.
func prefixEnd(prefix []byte) []byte {
	end := append([]byte{}, prefix...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// beginUse returns nil after Close. Otherwise Close waits until the returned function was called.
func (s *Store) beginUse() (endUse func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil
	}
	s.syncing.Add(1)
	return s.syncing.Done
}
