package wal

import (
	"encoding/binary"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// Client is what a partition's log uses to add its records to the write-ahead log. Only Write,
// Synced and Close may run at the same time as another call on the client.
type Client struct {
	log     *Log
	key     wire.TopicIDPartition
	durable func(end wire.Offset, generation uint64)
	sync    func() error

	backlog     atomic.Int64 // bytes that are added or bypassed, and not durable; changed under log.mu
	bypassUntil time.Time    // zero: the log does not bypass

	// The fields from here on are guarded by log.mu. added counts the calls of Add and Stage.
	// synced is how many of these calls are covered by a sync of the partition's own files, so that
	// they no longer need the write-ahead log.
	added, synced uint64
	lastFile      uint64 // number of the file with the last Add; math.MaxUint64: not known yet
	group         *group // the group with the last Add; nil: it is written
	addIndex      int    // of this client in group.lastAdds
	closed        bool
	bypassed      int64 // see SetBypassed
	// retryCompressionAt is the value of compression.plainBytes from which Adds join runs again.
	retryCompressionAt int64
}

// Add adds bytes to the write-ahead log. The partition's log has just written them into the segment
// that starts at the offset `base`, at `position`. Add does not wait until they are on disk. Once
// they are, the client's durable function is called with `end`, the offset past the bytes, and with
// `generation`. The partition's log uses the generation to ignore outdated calls. If Add returns
// false, it has not added the bytes, and the partition's log must sync its own file.
func (c *Client) Add(base wire.Offset, position int64, bytes []byte, end wire.Offset, generation uint64) bool {
	ok := c.Stage(base, position, bytes, end, generation)
	if ok {
		c.Write(false)
	}
	return ok
}

// Stage is Add without the write. The caller must soon call [Client.Write].
func (c *Client) Stage(base wire.Offset, position int64, bytes []byte, end wire.Offset, generation uint64) bool {
	l := c.log
	n := writeHeadSize + len(bytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed || c.closed || position > math.MaxUint32 {
		return false
	}
	if !l.fitsLocked(n, false) {
		l.mu.hasRefusedAdd = true
		l.requestFileLocked()
		return false
	}
	if c.synced == c.added {
		if l.mu.unsyncedClients >= l.options.MaxClients {
			return false
		}
		l.mu.unsyncedClients++
	}
	g := l.stageLocked(n)
	appendWrite(g.buf[:g.used], &Entry{Key: c.key, Base: base, Position: position, Bytes: bytes})
	g.used += n
	c.added++
	if c.group != g {
		c.group, c.addIndex = g, len(g.lastAdds)
		g.lastAdds = append(g.lastAdds, lastAdd{client: c})
	}
	g.lastAdds[c.addIndex].end, g.lastAdds[c.addIndex].generation = end, generation
	g.lastAdds[c.addIndex].bytes += int64(len(bytes))
	c.addBacklogLocked(int64(len(bytes)))
	c.addToRunLocked(g, n, bytes)
	return true
}

// Write writes the staged bytes of all logs. If inline is set, the calling goroutine writes them.
// But if no further write may begin at that time, a writer takes them later, and Write returns at
// once. If inline is not set, Write wakes a writer, and returns at once.
func (c *Client) Write(inline bool) {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if !inline || !l.mayWriteLocked() {
		l.wakeWriterLocked()
		return
	}
	// l.mu.closed is not set, so Log.Close has not yet begun to wait for l.running. Once it does,
	// it waits for this write too.
	l.running.Add(1)
	defer l.running.Done()
	l.writeGroupLocked()
}

// Added returns the number of Adds so far. The partition's log calls Added, syncs its own files,
// and then passes the number to Synced.
func (c *Client) Added() uint64 {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.added
}

// Synced reports that the partition's log has synced its own files, as they were when Added
// returned n.
func (c *Client) Synced(n uint64) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	c.syncedLocked(n)
}

// syncedLocked implements Synced.
func (c *Client) syncedLocked(n uint64) {
	if c.synced >= n {
		return
	}
	wasUnsynced := c.synced < c.added
	c.synced = min(n, c.added)
	if wasUnsynced && c.synced == c.added {
		c.log.mu.unsyncedClients--
	}
}

// Void ensures that Replay returns nothing of what the client has added so far. For that it adds a
// void, which is an entry that cancels all earlier entries of the client, and waits until the void
// is durable. If Replay already ignores all of these entries, Void adds nothing. The caller must
// have synced the files of the partition's log. Void may have to create a file. If the disk is too
// full for that, Void returns an error, and changes nothing.
func (c *Client) Void() error { return c.void(math.MaxInt64) }

// VoidBelow is Void for only the segments that start below an offset. These must be synced, and not
// written any more.
func (c *Client) VoidBelow(base wire.Offset) error { return c.void(base) }

func (c *Client) void(below wire.Offset) error {
	l, size := c.log, voidSize
	isForAll := below == math.MaxInt64
	if !isForAll {
		size = voidBelowSize
	}
	l.mu.Lock()
	if c.lastFile < max(l.mu.lowestFile, 1) && c.group == nil {
		if isForAll {
			c.syncedLocked(c.added)
		}
		l.mu.Unlock()
		return nil // all entries of this client are in files that Replay ignores
	}
	for !l.mu.closed && !l.fitsLocked(size, true) {
		var err error
		if l.mu.staging.used+size > l.mu.groupLimit {
			err = l.waitWrittenLocked()
		} else {
			l.mu.Unlock()
			err = l.createVoidFile()
			l.mu.Lock()
		}
		if err != nil {
			l.mu.Unlock()
			return err
		}
	}
	if l.mu.closed {
		defer l.mu.Unlock()
		if l.mu.fault != nil {
			return l.mu.fault
		}
		return ErrClosed
	}
	g := l.stageLocked(size)
	if isForAll {
		appendKey(g.buf[:g.used], entryVoid, c.key)
	} else {
		binary.BigEndian.AppendUint64(appendKey(g.buf[:g.used], entryVoidBelow, c.key), uint64(below))
	}
	g.used += size
	err := l.waitWrittenLocked()
	if err == nil && isForAll {
		c.syncedLocked(c.added)
		if c.group == nil && c.lastFile == math.MaxUint64 {
			c.lastFile = l.mu.filesBegun
		}
	}
	l.mu.Unlock()
	return err
}

// waitWrittenLocked waits until the staged group is written, and returns the error of that write.
// It releases mu while it waits.
func (l *Log) waitWrittenLocked() error {
	done := make(chan error, 1)
	l.mu.staging.waiting = append(l.mu.staging.waiting, done)
	l.wakeWriterLocked()
	l.mu.Unlock()
	err := <-done
	l.mu.Lock()
	return err
}

// Close closes the client after the partition's log was closed. Add then returns false, and the
// write-ahead log no longer waits for a sync of the partition's files. The durable function may
// still be called for earlier bytes.
func (c *Client) Close() {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	c.setBypassedLocked(0)
	c.closed = true
	c.syncedLocked(c.added)
	if !c.log.forgetLocked(c) && !slices.Contains(c.log.mu.closedClients, c) {
		c.log.mu.closedClients = append(c.log.mu.closedClients, c)
	}
}
