package segment

import (
	"container/list"
	"sync"
	"unsafe"

	"github.com/kraftgo/kraftgo/storage/format"
)

const (
	// maxCachedAbortedBytes bounds the lists of aborted transactions that the sealed segments of one
	// [FileCache] keep in memory. The list that was used last stays even if it is larger.
	maxCachedAbortedBytes = 32 << 20
	// cachedSegmentBytes counts for the segment itself, which the cache keeps even after its deletion.
	cachedSegmentBytes = 1 << 10
)

// abortedCache frees the lists of aborted transactions that were used least recently. Otherwise one
// pass over an old log would leave all of them in memory.
type abortedCache struct {
	maxBytes int

	mu struct { // is taken after txnIndex.mu
		sync.Mutex
		order list.List // of *txnIndex, the one used last at the front
		bytes int
	}
}

// touch is called after the entries of x were used. The caller holds x.mu.
func (c *abortedCache) touch(x *txnIndex) {
	if !x.mayUnloadLocked() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if x.cached == nil {
		x.cached = c.mu.order.PushFront(x)
	}
	c.mu.order.MoveToFront(x.cached)
	c.mu.bytes -= x.cachedBytes
	x.cachedBytes = cachedSegmentBytes + cap(x.mu.entries)*int(unsafe.Sizeof(format.AbortedEntry{}))
	c.mu.bytes += x.cachedBytes
	for e := c.mu.order.Back(); c.mu.bytes > c.maxBytes && e != x.cached; {
		victim := e.Value.(*txnIndex)
		e = e.Prev()
		// A list whose lock is held is in use, and waiting for that lock could deadlock.
		if !victim.mu.TryLock() {
			continue
		}
		if victim.mayUnloadLocked() {
			victim.mu.loaded, victim.mu.entries, victim.mu.written = false, nil, 0
		}
		victim.mu.Unlock()
		c.mu.order.Remove(victim.cached)
		c.mu.bytes -= victim.cachedBytes
		victim.cached, victim.cachedBytes = nil, 0
	}
}

// mayUnloadLocked reports whether there are entries in memory that can be read from the file again.
func (x *txnIndex) mayUnloadLocked() bool {
	isWritten := x.mu.written == len(x.mu.entries) && !x.mu.fileIsStale
	return len(x.mu.entries) > 0 && isWritten && !x.mu.isPinned
}
