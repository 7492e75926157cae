package registry

import "sync"

// cache holds values up to a sum of their sizes. When it is full, it drops random ones. Any goroutine may use it.
type cache[K comparable, V any] struct {
	maxBytes int

	mu      sync.RWMutex
	entries map[K]cached[V]
	bytes   int
}

type cached[V any] struct {
	value V
	bytes int
}

// entryBytes is about what an entry takes besides its value's texts.
const entryBytes = 300

func newCache[K comparable, V any](maxBytes int) *cache[K, V] {
	return &cache[K, V]{maxBytes: maxBytes, entries: map[K]cached[V]{}}
}

func (c *cache[K, V]) get(key K) (V, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e, ok := c.entries[key]
	return e.value, ok
}

// put keeps a value, even if it alone is larger than the limit.
func (c *cache[K, V]) put(key K, value V, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(key)
	bytes += entryBytes
	for other := range c.entries {
		if c.bytes+bytes <= c.maxBytes {
			break
		}
		c.removeLocked(other)
	}
	c.entries[key] = cached[V]{value, bytes}
	c.bytes += bytes
}

func (c *cache[K, V]) remove(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(key)
}

func (c *cache[K, V]) removeLocked(key K) {
	c.bytes -= c.entries[key].bytes
	delete(c.entries, key)
}
