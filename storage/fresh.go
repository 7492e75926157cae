package storage

import (
	"sync/atomic"
	"time"
)

// freshBytes says which bytes at the end of a segment were appended in this second or the one before.
// They were verified when they arrived, and are still in the page cache, so [Slice.Verify] does not
// read them. Consumers that keep up thus cost no copy.
//
// Each element is for the even or the odd seconds. It has the second in its upper half, and the
// position of that second's first append in its lower half.
type freshBytes [2]atomic.Uint64

// noteAppend is called by one goroutine at a time, before readers see the bytes at a position.
func (f *freshBytes) noteAppend(position int64) {
	second := uint32(time.Now().Unix())
	if mark := &f[second%2]; uint32(mark.Load()>>32) != second {
		mark.Store(uint64(second)<<32 | uint64(position))
	}
}

// includes reports whether all bytes from a position on are fresh.
func (f *freshBytes) includes(position int64) bool {
	now := uint32(time.Now().Unix())
	for i := range f {
		mark := f[i].Load()
		if age := now - uint32(mark>>32); age <= 1 && position >= int64(uint32(mark)) {
			return true
		}
	}
	return false
}
