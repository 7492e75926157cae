package tier

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
)

const (
	// retryPause is how long the failure of a download counts.
	retryPause = time.Second
	// idleTime is how long a piece that has not been read to its end keeps its room.
	idleTime = 5 * time.Second
	// roomPoll is the time after which a read looks for room again.
	roomPoll = 20 * time.Millisecond
	// maxEntries bounds the open files, and the time to find the oldest entry.
	maxEntries = 512
)

// entry is an index or a piece. Reader.mu guards the fields.
type entry struct {
	pending context.Context // nil: the download has ended
	err     error
	index   *bucket.Index
	file    *pieceFile // nil in the cache of indexes

	bytes     int64
	usedAt    time.Time
	isDrained bool // may give up its room at once
	reads     int
	hasAhead  bool // the following pieces were requested
}

// cache has the entries of one kind.
type cache struct {
	entries      map[bucket.Ref]*entry
	bytes, limit int64
}

// find returns the entry of an object, or nil.
func (c *cache) find(ref bucket.Ref) *entry {
	e := c.entries[ref]
	if e != nil && e.err != nil && time.Since(e.usedAt) >= retryPause {
		c.remove(ref)
		return nil
	}
	return e
}

func (c *cache) remove(ref bucket.Ref) {
	e := c.entries[ref]
	delete(c.entries, ref)
	if c.bytes -= e.bytes; e.file != nil {
		go e.file.Release() // closing the file frees its pages, which takes a while
	}
}

func (c *cache) resize(e *entry, bytes int64) { c.bytes, e.bytes = c.bytes-e.bytes+bytes, bytes }

// makeRoom removes the oldest entries that nobody waits for, and reports whether one of a size fits. It does into an empty cache.
func (c *cache) makeRoom(bytes int64) bool {
	for now := time.Now(); len(c.entries) > 0 && (c.bytes+bytes > c.limit || len(c.entries) >= maxEntries); {
		var oldest *entry
		var its bucket.Ref
		for ref, e := range c.entries {
			if e.pending == nil && (e.isDrained || now.Sub(e.usedAt) >= idleTime) && (oldest == nil || e.usedAt.Before(oldest.usedAt)) {
				oldest, its = e, ref
			}
		}
		if oldest == nil {
			return false
		}
		c.remove(its)
	}
	return true
}

// clear removes the complete entries for which is is true.
func (c *cache) clear(is func(*entry) bool) {
	for ref, e := range c.entries {
		if e.pending == nil && is(e) {
			c.remove(ref)
		}
	}
}

// pendingError means that the result of a step is not there yet. The step is repeated when the context is done.
type pendingError struct{ context.Context }

func (pendingError) Error() string { return "the bucket has not answered yet" }

func pendingFor(d time.Duration) pendingError {
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(d, cancel)
	return pendingError{ctx}
}
