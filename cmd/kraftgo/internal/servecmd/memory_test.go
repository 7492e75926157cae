package servecmd

import (
	"bytes"
	"runtime/debug"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// The garbage collector keeps the heap below the memory that the process may use, unless GOMEMLIMIT
// says otherwise. The test is not parallel, since the limit is that of the process.
func TestTheHeapIsLimited(t *testing.T) {
	sh := commandtest.NewShell(t)
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	sh.Setenv("GOGC", "100") // so that limitHeap does not change how often this process collects garbage
	sh.Setenv("GOMEMLIMIT", "1GiB")
	if limitHeap(sh.Env().Variables, 10<<30); debug.SetMemoryLimit(-1) != before {
		t.Errorf("with GOMEMLIMIT the limit is %d, want %d as before", debug.SetMemoryLimit(-1), before)
	}
	sh.Setenv("GOMEMLIMIT", "")
	for limit, want := range map[int64]int64{10 << 30: 6 << 30, 256 << 20: (256 << 20) / 10 * 4} {
		if limitHeap(sh.Env().Variables, limit); debug.SetMemoryLimit(-1) != want {
			t.Errorf("of %d bytes the heap may have %d, want %d", limit, debug.SetMemoryLimit(-1), want)
		}
	}
}

// A page that the kernel has taken back reads as zeros.
func TestThePagesOfABallastAreReleased(t *testing.T) {
	tier.NeedsLinux(t, "pages that read as zeros after MADV_DONTNEED")
	t.Parallel()
	buffer, err := syscall.Mmap(-1, 0, ballastBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(buffer)
	buffer[0], buffer[ballastBytes-1] = 1, 1
	const middle = ballastBytes / 2
	buffer[middle] = 1
	releasePages(buffer[1 : ballastBytes-1])
	if got := []byte{buffer[0], buffer[middle], buffer[ballastBytes-1]}; !bytes.Equal(got, []byte{1, 0, 1}) {
		t.Errorf("the bytes before, in and after an unaligned buffer are %v, want only the second one released", got)
	}
	if at := bytes.IndexByte(releasePages(buffer), 1); at >= 0 {
		t.Errorf("the page of byte %d is still in memory", at)
	}
}
