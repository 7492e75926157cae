//go:build linux || darwin

package servecmd

import (
	"os"
	"runtime/debug"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// smallMemory is an amount of memory in bytes. If a process may use no more than this, its garbage
// is collected twice as often as by default. That takes a few percent of the CPU, but a node that
// may use only a few hundred megabytes needs the memory more.
const smallMemory = 1 << 30

// limitHeap makes the garbage collector work harder as the heap gets near 60 % of the memory that
// the process may use, or near 40 % if that memory is at most smallMemory. The rest of the memory
// is for the page cache, which a cgroup counts too, and for the program itself, which takes 40 MiB.
// The rest is also a reserve, since a burst of requests may take the heap beyond these 60 % or 40 %
// for a moment. If GOMEMLIMIT is set, its value holds instead. Otherwise the limit rises when clients
// make the node keep much: see [memory.MakeRoom].
//
// Unless GOGC is set, limitHeap also changes how often garbage is collected: see smallMemory and
// ballast.
//
// The parameter usableMemory is the memory that the process may use, in bytes. The value 0 means
// that this is not known. The size of the heap is then not limited.
func limitHeap(variables environ.Variables, usableMemory int64) {
	isSmall := usableMemory > 0 && usableMemory <= smallMemory
	switch {
	case variables.Get("GOMEMLIMIT") != "" || usableMemory <= 0:
	case isSmall:
		memory.LimitHeap(usableMemory/10*4, usableMemory)
	default:
		memory.LimitHeap(usableMemory/10*6, usableMemory)
	}
	switch {
	case variables.Get("GOGC") != "":
	case isSmall:
		debug.SetGCPercent(50)
	default:
		ballast()
	}
}

// ballast returns a buffer that is never written or read, and so takes no physical memory. The
// garbage collector counts the buffer as part of the heap, and runs only when the heap has doubled.
// Without the ballast, the heap of a node with few requests is only a few megabytes, and would
// double every half second. Collecting garbage so often would delay one request in a hundred. The
// ballast is allocated by the first call, and never freed.
var ballast = sync.OnceValue(func() []byte { return releasePages(make([]byte, ballastBytes)) })

const ballastBytes = 16 << 20

// releasePages gives the physical memory of a large new buffer back to the kernel. The runtime writes
// zeros to all of such a buffer if any of its pages was in use before, which depends on chance.
func releasePages(buffer []byte) []byte {
	// The range must begin at a page. Go aligns a buffer to 8 KiB, and Arm has pages of up to 64 KiB.
	// It must end at one too, or the kernel would round it up, and wipe the next object.
	page := os.Getpagesize()
	pages := buffer[-int(uintptr(unsafe.Pointer(&buffer[0])))&(page-1):]
	pages = pages[:len(pages)/page*page]
	_ = unix.Madvise(pages, unix.MADV_DONTNEED) // after a failure, the buffer just keeps its memory
	return buffer
}
