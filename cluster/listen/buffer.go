package listen

import (
	"math/bits"
	"sync"
)

// The sizes of pooled buffers are powers of two, from 2^minClass to 2^maxClass bytes. Larger
// buffers are not pooled. They are rarely used, and would stay in memory.
const (
	minClass = 10 // 1 KiB
	maxClass = 24 // 16 MiB: enough for the response to a follower's fetch, by default up to 10 MiB
)

var pools [maxClass + 1]sync.Pool // pools[i] has buffers of 2^i bytes

// Buffer is a pooled byte slice. Its owner calls Release once, and does not use it afterwards.
type Buffer struct {
	B []byte
}

// GetBuffer returns an empty buffer with a capacity of at least n bytes.
func GetBuffer(n int) *Buffer {
	class := max(bits.Len(uint(max(n, 1)-1)), minClass)
	if class > maxClass {
		return &Buffer{B: make([]byte, 0, n)}
	}
	if b, ok := pools[class].Get().(*Buffer); ok {
		return b
	}
	return &Buffer{B: make([]byte, 0, 1<<class)}
}

// poisonReleased is set in tests. Release then overwrites the buffer, so that a later use is
// noticed.
var poisonReleased = false

// Release returns the buffer to the pool of its size, if there is one.
func (b *Buffer) Release() {
	if poisonReleased {
		full := b.B[:cap(b.B)]
		for i := range full {
			full[i] = 0xdb
		}
	}
	c := cap(b.B)
	class := bits.Len(uint(c)) - 1
	if class < minClass || class > maxClass || c != 1<<class {
		return
	}
	b.B = b.B[:0]
	pools[class].Put(b)
}
