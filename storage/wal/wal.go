package wal

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// maxGroupBytes is the maximum number of bytes in one write. It is so large because one produce
// request may have records for thousands of logs. If the bytes of a log do not fit, the log must
// sync its own file, and these syncs run one by one. With a maximum of 4 MiB, they delayed all
// producers by a second. Meanwhile the producers collected so many records that their next requests
// were as large, so the delay never ended.
const maxGroupBytes = 32 << 20

// maxSpareBytes is the size up to which the memory of a group is kept for the next one.
const maxSpareBytes = 4 << 20

// ErrClosed is returned by calls after Close, or after a fault.
var ErrClosed = errors.New("write-ahead log closed")

// Options are the settings of a write-ahead log. A field with the zero value has the default in
// brackets.
type Options struct {
	FS           vfs.FS
	Dir          string    // path of the log directory
	DirectoryID  wire.UUID // id of the log directory; files with another id are ignored
	MaxBytes     int64     // of all files together, at least 64 KiB [256 MiB]
	MinFileBytes int64     // [4 MiB]
	MaxFileBytes int64     // [32 MiB]
	// MaxClients is the maximum number of logs that have added bytes and not yet synced their own
	// files. Each of these logs keeps a file open until that sync [4096].
	MaxClients int
	// SyncLogs makes all added bytes of these logs durable in the logs' own files, with fewer
	// writes than one sync for each log. It may leave out some of the logs: each of these is then
	// synced separately. It may be nil.
	SyncLogs func([]wire.TopicIDPartition)
	// MayGrow reports whether the disk can spare a further file of this size. It may be nil.
	MayGrow func(bytes int64) bool
	// MayCompress reports whether groups may have compressed entries, which older releases cannot
	// read. nil: they may not.
	MayCompress func() bool
	// CompressesAlways is for tests, whose disks are never the limit, and whose groups are small.
	CompressesAlways bool
	// OnFault is called once, when a write or the sync of a new file has failed. It may be nil.
	OnFault func(error)
}

func (o Options) withDefaults() Options {
	o.MaxBytes = max(cmp.Or(o.MaxBytes, 256<<20), 64<<10)
	o.MinFileBytes = min(cmp.Or(o.MinFileBytes, 4<<20), o.MaxBytes/2) &^ (blockSize - 1)
	o.MaxFileBytes = max(min(cmp.Or(o.MaxFileBytes, 32<<20), o.MaxBytes/2, maxFileSize-blockSize)&^(blockSize-1), o.MinFileBytes)
	o.MaxClients = cmp.Or(o.MaxClients, 4096)
	return o
}

// Log is the write-ahead log of a directory.
type Log struct {
	options Options
	running sync.WaitGroup // waits for all goroutines, and for writes by callers
	// erasing ends when the eraser must end, and erasers waits for it.
	erasing     context.Context
	stopErasing context.CancelFunc
	erasers     sync.WaitGroup
	// creatingVoidFile is locked while a file is created for voids. It is locked before mu.
	creatingVoidFile sync.Mutex
	// mayBeSaturated is false if mu.saturatedUntil has passed. It spares appends the lock.
	mayBeSaturated atomic.Bool
	// isDiskLimit is what mu.disk.isLimit returned after the last write.
	isDiskLimit atomic.Bool
	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		// work wakes a writer when mayWriteLocked is true, or when the log is closed.
		work sync.Cond
		// Writes end in the order in which they began. ended wakes all who wait for writesEnded to rise.
		ended                    sync.Cond
		writesBegun, writesEnded uint64
		idleWriters              int  // writers that wait for work
		isBeginning              bool // a writer is in beginWriteLocked
		lastEntries              int  // of the group that was written last
		clients                  map[wire.TopicIDPartition]*Client
		// closedClients are the closed clients whose entries Replay may still return.
		closedClients   []*Client
		staging         *group   // collects the entries of the next write
		spareGroups     []*group // empty, for reuse
		files           []*file  // in use, oldest first; groups are written to the last one
		free            []*file  // not in use
		bytes           int64    // of all files
		filesMade       int      // the number in the last file's name
		filesBegun      uint64   // file.number of the last file in use
		lowestFile      uint64   // header.lowestFile of the last durable group
		unsyncedClients int      // clients whose log must still sync its own files
		preparing       bool     // a goroutine runs makeFileAvailable
		hasRefusedAdd   bool     // since a file was last made available, an Add was refused
		// retryAt is when makeFileAvailable may run again after it has failed.
		retryAt     time.Time
		closed      bool
		fault       error
		groupLimit  int // maximum size of a group
		erasure     erasure
		compression compression

		disk           diskModel
		backlog        int64     // of all clients
		waitingLogs    int64     // clients that have a backlog
		saturatedUntil time.Time // until when all but small appends bypass
		idleSince      time.Time // when backlog last fell to 0
		bytesInFlight  int64
	}
}

// file is one file of the write-ahead log.
type file struct {
	name    string
	handles handles
	size    int64 // without the last block, which is kept for a trailer (beginFileLocked)
	// used is the number of bytes of the groups that were written, or are being written.
	used int64
	// plainBytes is the size of these groups before compression.
	plainBytes int64
	// number is 1 for the first file that the log began to fill, 2 for the second one, and so on. A
	// file that is reused gets a new number.
	number uint64
	groups uint64 // number of groups in this file
	// adds has, for each client, the number of its last Add that went to this file.
	adds map[*Client]uint64
	// The file has only zeros from dirtyEnd on. The bytes between used and dirtyEnd are from earlier
	// uses of the file, whose numbers are between oldestNumber and previousNumber.
	dirtyEnd                     int64
	oldestNumber, previousNumber uint64
}

// group is a set of entries that are written with one write.
type group struct {
	buf      []byte // aligned; the first `used` bytes are filled
	used     int
	entries  int
	lastAdds []lastAdd
	runs     []run
	waiting  []chan error // get the result of the write
	// beginsFile says that the group goes into a free file if there is one, though the last file has room.
	beginsFile bool
}

// lastAdd is the last Add of a client in a group.
type lastAdd struct {
	client     *Client
	end        wire.Offset
	generation uint64
	bytes      int64 // of all its Adds in the group
	runNumber  int   // of the last run with one of them, from 1; 0: there is none
}

// New returns a new write-ahead log, which has no files yet. It creates files when they are
// needed. Before the first [Client.Add], the caller must remove the files of an earlier write-ahead
// log ([Replay] and then [Remove]).
func New(o Options) *Log {
	l := &Log{options: o.withDefaults()}
	if onFault := o.OnFault; onFault != nil {
		var once sync.Once
		l.options.OnFault = func(err error) { once.Do(func() { onFault(err) }) }
	}
	l.erasing, l.stopErasing = context.WithCancel(context.Background())
	l.mu.work.L, l.mu.ended.L = &l.mu, &l.mu
	l.mu.clients = map[wire.TopicIDPartition]*Client{}
	l.mu.staging = &group{}
	l.mu.groupLimit = int(min(maxGroupBytes, l.options.MaxFileBytes))
	l.mu.disk = unmeasuredDisk
	l.mu.compression.ratio = 1
	l.mu.idleWriters = 1
	l.running.Go(l.runWriter)
	return l
}

// Close waits for the writes in flight, and stops the writers. Bytes that were added and not yet
// written do not become durable. The files stay on disk.
func (l *Log) Close() error {
	l.StopErasing()
	l.mu.Lock()
	l.mu.closed = true
	l.mu.work.Broadcast()
	l.mu.Unlock()
	l.running.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, f := range append(l.mu.files, l.mu.free...) {
		errs = append(errs, f.handles.Close())
	}
	l.mu.files, l.mu.free = nil, nil
	for _, v := range l.mu.staging.waiting {
		v <- ErrClosed
	}
	l.mu.staging.waiting = nil
	return errors.Join(errs...)
}

// Client returns the client of one log. The function durable is called, by a goroutine that writes,
// after added bytes are on disk. Its calls may be out of order, and it must return quickly. The
// function sync must make all added bytes durable in the log's own files.
func (l *Log) Client(key wire.TopicIDPartition, durable func(end wire.Offset, generation uint64), sync func() error) (*Client, error) {
	l.mu.Lock()
	previous := l.mu.clients[key]
	c := &Client{log: l, key: key, durable: durable, sync: sync}
	l.mu.clients[key] = c
	l.mu.Unlock()
	// If there is a previous client, this broker had a replica of the same partition before. Replay
	// must not return the records of that replica after a crash.
	if previous != nil {
		previous.Close()
		l.mu.Lock()
		if c.lastFile = previous.lastFile; previous.group != nil {
			c.lastFile = math.MaxUint64 // the last Add is not written yet, so its file is unknown
		}
		l.mu.Unlock()
		if err := c.Void(); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// voidShareDivisor says how much of a file is reserved for voids: 1/voidShareDivisor of its size.
// The reserve is needed when no file is free. Even on a full disk, logs must be able to truncate
// their segments, and need a void for that.
const voidShareDivisor = 16

// fitsLocked reports whether an entry of n bytes fits into the staged group, and whether the group
// still fits into a file then. If void is set, the entry is a void, and may use the bytes that are
// reserved for voids.
func (l *Log) fitsLocked(n int, void bool) bool {
	size := max(l.mu.staging.used, headerSize) + n
	if size > l.mu.groupLimit {
		return false
	}
	if l.freeFileLocked(size) >= 0 {
		return true
	}
	i := len(l.mu.files) - 1
	if i < 0 {
		return false
	}
	f := l.mu.files[i]
	room := f.size - f.used
	if !void {
		room -= f.size / voidShareDivisor
	}
	return int64(roundUp(size)) <= room
}

// freeFileLocked returns the index of a free file that has room for a group of `size` bytes, or -1
// if there is none.
func (l *Log) freeFileLocked(size int) int {
	return slices.IndexFunc(l.mu.free, func(f *file) bool { return int64(roundUp(size)) <= f.size })
}

// stageLocked makes room for an entry of n bytes in the staged group, counts the entry, and
// returns the group.
func (l *Log) stageLocked(n int) *group {
	g := l.mu.staging
	if g.used == 0 {
		g.used = headerSize
	}
	if need := roundUp(g.used + n); need > len(g.buf) {
		bigger := vfs.AlignedBytes(min(max(need, 2*len(g.buf), 64<<10), roundUp(l.mu.groupLimit)))
		copy(bigger, g.buf)
		g.buf = bigger
	}
	g.entries++
	return g
}

// fail stops all writes after an error, and calls OnFault.
func (l *Log) fail(err error) {
	l.mu.Lock()
	l.failLocked(err)
	l.mu.Unlock()
	if l.options.OnFault != nil {
		l.options.OnFault(err)
	}
}

// failLocked stops all writes after an error. The caller calls OnFault after it has released mu.
func (l *Log) failLocked(err error) {
	if l.mu.fault == nil {
		l.mu.fault = err
	}
	l.mu.closed = true
	l.mu.work.Broadcast()
	for _, w := range l.mu.staging.waiting { // the staged group will not be written
		w <- l.mu.fault
	}
	l.mu.staging.waiting = nil
}

// forgetLocked reports whether closedClients need not have the closed client c. That is so if a
// newer client has replaced c in clients, or if Replay can no longer return the entries of c. In
// the second case, forgetLocked also removes c from clients.
func (l *Log) forgetLocked(c *Client) bool {
	if l.mu.clients[c.key] != c {
		return true
	}
	if c.group != nil || c.lastFile >= max(l.mu.lowestFile, 1) {
		return false
	}
	delete(l.mu.clients, c.key)
	return true
}
