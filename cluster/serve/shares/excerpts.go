package shares

import (
	"container/list"
	"errors"
	"math"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// Members that share a batch get excerpts of it, so that they do not each download and decode all of it. A batch
// is sent unchanged if its excerpt would be larger, or cannot be made: clients pass over the records that they
// have not acquired.

const (
	// maxIndexedBytes limits a batch of which excerpts are made, also after its decompression.
	maxIndexedBytes = 8 << 20
	// maxExcerptBytes limits the excerpts of one response.
	maxExcerptBytes = 4 << 20
	// The cache takes at most maxCacheBytes, and a quarter of the memory for ordered queues.
	maxCacheBytes = 64 << 20
	// cacheIdleTime is how long the cache is kept after its last use.
	cacheIdleTime   = time.Minute
	cacheEntryBytes = 400 // without the index
)

// Part is a part of the records in a response.
type Part struct {
	File    storage.Slice // is empty if there is an excerpt
	Excerpt batch.Header
	// isShared says that the file has one batch, of which the member has acquired a part.
	isShared bool
	// index is the cached index of that batch, if the reader has not verified the file.
	index *batch.Index
}

// Len returns the number of bytes.
func (p *Part) Len() int { return p.File.Len() + len(p.Excerpt) }

// makeExcerpts replaces shared batches by the records that the member has acquired.
func (e *exchange) makeExcerpts(t *target) {
	for i := range t.Records {
		p := &t.Records[i]
		var key batchKey
		if !p.isShared || p.Len() > maxIndexedBytes {
			continue
		}
		if _, err := p.File.ReadAt(key.header[:], 0); err != nil { // the response meets the error again
			continue
		}
		h := batch.Header(key.header[:])
		key.partition = t.ID
		index := p.index
		if index == nil {
			var err error
			index, err = e.s.excerpts.indexOf(key, &p.File, min(maxCacheBytes, e.s.opts.MemoryBound()/4))
			if err != nil && !errors.Is(err, compress.ErrTooLarge) {
				e.s.opts.Logs.ReadFailed(t.partition, h.BaseOffset(), err)
			}
		}
		if index == nil {
			continue
		}
		acquired := t.Deliveries[sort.Search(len(t.Deliveries), func(i int) bool { return t.Deliveries[i].Last >= h.BaseOffset() }):]
		ranges := func(yield func(first, last wire.Offset) bool) {
			for i := 0; i < len(acquired) && acquired[i].First <= h.LastOffset() && yield(acquired[i].First, acquired[i].Last); i++ {
			}
		}
		p.Excerpt = index.Excerpt(ranges, min(p.Len(), maxExcerptBytes-e.excerptBytes))
		if p.Excerpt == nil && p.index != nil {
			if err := p.File.Verify(); err != nil { // the records are acquired, and memory has an intact copy
				e.s.opts.Logs.ReadFailed(t.partition, h.BaseOffset(), err)
				p.Excerpt = index.Excerpt(ranges, math.MaxInt)
			}
		}
		if p.Excerpt != nil {
			e.excerptBytes += len(p.Excerpt)
			p.File.Release()
		}
	}
}

// batchKey names a batch. The header has its offset and checksum, which changes with a compaction.
type batchKey struct {
	partition wire.TopicIDPartition
	header    [batch.HeaderSize]byte
}

// indexCache has the indexes of the batches that were shared last. The zero value is empty.
type indexCache struct {
	bytes atomic.Int64 // changes under mu

	mu      sync.Mutex // a leaf lock
	entries map[batchKey]*cachedIndex
	byUse   list.List // of batchKey, the one used last at the front
	idle    *time.Timer
}

type cachedIndex struct {
	made  sync.Once
	index *batch.Index // nil: it could not be made
	bytes int64        // 0 until index is set; guarded by indexCache.mu
	use   *list.Element
}

// indexOf returns the index of the batch in a slice, or nil. Of the members that want one at the same time, only the
// first reads the batch, and gets the error.
func (c *indexCache) indexOf(key batchKey, file *storage.Slice, maxBytes int64) (_ *batch.Index, err error) {
	entry := c.touch(key)
	entry.made.Do(func() {
		var h batch.Header
		size := int64(cacheEntryBytes)
		if h, err = file.ReadBatch(); err == nil {
			entry.index, err = batch.NewIndex(h, maxIndexedBytes)
		}
		if err == nil {
			size += int64(entry.index.Size())
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.entries[key] == entry {
			entry.bytes = size
			c.bytes.Add(size)
		}
		for c.bytes.Load() > maxBytes {
			oldest := c.byUse.Remove(c.byUse.Back()).(batchKey)
			c.bytes.Add(-c.entries[oldest].bytes)
			delete(c.entries, oldest)
		}
	})
	return entry.index, err
}

// find returns the index of the batch with this header if the cache has it, and otherwise nil.
func (c *indexCache) find(partition wire.TopicIDPartition, h batch.Header) *batch.Index {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := c.entries[batchKey{partition, [batch.HeaderSize]byte(h)}]
	if entry == nil || entry.bytes == 0 {
		return nil
	}
	c.byUse.MoveToFront(entry.use)
	c.idle.Reset(cacheIdleTime)
	return entry.index
}

func (c *indexCache) touch(key batchKey) *cachedIndex {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries, c.idle = map[batchKey]*cachedIndex{}, time.AfterFunc(cacheIdleTime, c.clear)
	}
	entry := c.entries[key]
	if entry == nil {
		entry = &cachedIndex{use: c.byUse.PushFront(key)}
		c.entries[key] = entry
	}
	c.byUse.MoveToFront(entry.use)
	c.idle.Reset(cacheIdleTime)
	return entry
}

func (c *indexCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries != nil {
		c.idle.Stop()
	}
	c.entries = nil
	c.byUse.Init()
	c.bytes.Store(0)
}
