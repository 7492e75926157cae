package tier

import (
	"container/list"
	"context"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// retryPause is how long the failure of a download counts.
	retryPause = time.Second
	// idleTime is how long a piece that has not been read to its end keeps its room.
	idleTime = 5 * time.Second
	// graceTime is how long an idle entry stays after its room was asked for. The fetch of a slow
	// consumer asks for new pieces before it comes to those that it has begun, and must not evict them.
	graceTime = 250 * time.Millisecond
	// abandonTime is the time without a read after which an entry gets no grace.
	abandonTime = 5 * time.Minute
	// roomPoll is the time after which a read looks for room again.
	roomPoll = 50 * time.Millisecond
)

// key names an object, or a look-up at an offset of a tier.
type key struct {
	ref    bucket.Ref
	tier   *storage.Tier
	offset wire.Offset
}

// content is what was loaded. Each cache uses some of the fields.
type content struct {
	bytes   int64
	index   *bucket.Index
	file    *pieceFile
	route   []bucket.Piece
	aborted []format.AbortedEntry // of all transactions that begin below stable
	stable  wire.Offset
}

// entry is a content with its state. Reader.mu guards the fields, but a complete content never changes.
type entry struct {
	content
	key     key
	pending context.Context // nil: the loading has ended
	err     error

	queue    *list.List // nil while it is pending
	element  *list.Element
	usedAt   time.Time
	reads    int
	hasAhead bool // the following pieces were requested
}

// cache has the entries of one kind. No operation of a read takes longer in a larger cache.
type cache struct {
	entries                map[key]*entry
	bytes, limit           int64
	maxEntries, maxPending int
	// A complete entry is in one of these queues, the least recently used first. A reader will come
	// back for a wanted one. A spare one gives up its room at once.
	wanted, spare list.List
	askedAt       time.Time // when the entries that were idle then got their grace
	refusedAt     time.Time // when a reader last found no room
}

func newCache(limit int64, maxEntries, maxPending int) *cache {
	return &cache{entries: map[key]*entry{}, limit: limit, maxEntries: maxEntries, maxPending: maxPending}
}

// find returns an entry, or nil.
func (c *cache) find(k key) *entry {
	e := c.entries[k]
	if e != nil && e.err != nil && time.Since(e.usedAt) >= retryPause {
		c.remove(e)
		return nil
	}
	return e
}

// use returns an entry that was loaded, or nil, and counts that as a use.
func (c *cache) use(k key) *entry {
	e := c.entries[k]
	if e == nil || e.pending != nil || e.err != nil {
		return nil
	}
	e.usedAt = time.Now()
	e.queue.MoveToBack(e.element)
	return e
}

func (c *cache) add(e *entry) {
	c.entries[e.key] = e
	c.bytes += e.bytes
}

// enqueue makes a complete entry the newest wanted or spare one, unless it was removed.
func (c *cache) enqueue(e *entry, isWanted bool) {
	if c.entries[e.key] != e {
		return
	}
	if e.queue != nil {
		e.queue.Remove(e.element)
	}
	e.queue = &c.spare
	if isWanted {
		e.queue = &c.wanted
	}
	e.element = e.queue.PushBack(e)
	e.usedAt = time.Now()
}

// remove removes a complete entry.
func (c *cache) remove(e *entry) {
	delete(c.entries, e.key)
	e.queue.Remove(e.element)
	c.bytes -= e.bytes
	if e.file != nil {
		go e.file.Release() // closing the file frees its pages, which takes a while
	}
}

func oldest(queue *list.List) *entry {
	if queue.Len() == 0 {
		return nil
	}
	return queue.Front().Value.(*entry)
}

// evict removes the entry that is missed least, and reports whether one could go.
func (c *cache) evict() bool {
	switch e := oldest(&c.wanted); {
	case c.spare.Len() > 0:
		c.remove(oldest(&c.spare))
	case e == nil || time.Since(e.usedAt) < idleTime:
		return false
	case time.Since(e.usedAt) >= abandonTime:
		c.remove(e)
	case c.askedAt.Sub(e.usedAt) < idleTime:
		c.askedAt = time.Now()
		return false
	case time.Since(c.askedAt) < graceTime:
		return false
	default:
		c.remove(e)
	}
	return true
}

// mayLoad reports whether the loading of a further entry may begin.
func (c *cache) mayLoad() bool { return len(c.entries)-c.wanted.Len()-c.spare.Len() < c.maxPending }

// fit makes room for an entry of a size, and reports whether it has. Any size fits into an empty cache.
func (c *cache) fit(bytes int64) bool {
	for len(c.entries) > 0 && (c.bytes+bytes > c.limit || len(c.entries) >= c.maxEntries) {
		if !c.evict() {
			return false
		}
	}
	return true
}

// releaseAbandoned makes the wanted entries spare whose readers have not come back. Otherwise they
// would stay for as long as any spare one can go in their place.
func (c *cache) releaseAbandoned() {
	for e := oldest(&c.wanted); e != nil && time.Since(e.usedAt) >= abandonTime; e = oldest(&c.wanted) {
		c.enqueue(e, false)
	}
}

// clear removes the complete entries for which is is true.
func (c *cache) clear(is func(*entry) bool) {
	for _, e := range c.entries {
		if e.pending == nil && is(e) {
			c.remove(e)
		}
	}
}

// pendingError means that the result of a step is not there yet. The step is repeated when the context is done.
type pendingError struct{ context.Context }

func (pendingError) Error() string { return "the bucket has not answered yet" }
