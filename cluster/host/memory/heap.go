package memory

import (
	"runtime/debug"
	"sync/atomic"
)

// heap has the arguments of LimitHeap; nil: the limit of the heap is not this package's to change.
var heap atomic.Pointer[heapLimit]

type heapLimit struct {
	least, usable int64
	inForce       atomic.Int64
}

// LimitHeap sets the limit that the garbage collector tries to keep, in a process that may use usable
// bytes. [MakeRoom] can raise it.
func LimitHeap(bytes, usable int64) {
	h := &heapLimit{least: bytes, usable: usable}
	h.inForce.Store(bytes)
	heap.Store(h)
	debug.SetMemoryLimit(bytes)
}

// MakeRoom adapts the limit of [LimitHeap] to the bytes that the process has to keep. With a limit
// below them, the garbage collector would run all the time, and free nothing.
func MakeRoom(kept int64) {
	h := heap.Load()
	if h == nil {
		return
	}
	// A change stops all goroutines for a moment.
	if limit := h.with(kept); h.inForce.Swap(limit) != limit {
		debug.SetMemoryLimit(limit)
	}
}

// with returns the kept bytes and a third of the other memory, in whole MiB. kept is an estimate, so
// an eighth of the memory always stays out.
func (h *heapLimit) with(kept int64) int64 {
	wanted := min(kept+(h.usable-kept)/3, h.usable-h.usable/8)
	return max(h.least, wanted>>20<<20)
}
