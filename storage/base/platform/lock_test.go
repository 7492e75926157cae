//go:build unix

package platform

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A duplicate of the descriptor stands for a child process that has forked, and not yet called exec.
func TestALockEndsAlthoughItsDescriptorHasACopy(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	open := func() *os.File {
		f, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	for _, mode := range []int{unix.LOCK_EX, unix.LOCK_SH, unix.LOCK_EX} {
		f := open()
		lock, err := Lock(f, mode)
		if err != nil {
			t.Fatalf("a lock of mode %d, with all earlier ones closed: %v", mode, err)
		}
		duplicate, err := unix.Dup(int(f.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(duplicate)
		if _, err := Lock(open(), unix.LOCK_EX); err != unix.EWOULDBLOCK {
			t.Fatalf("beside a lock of mode %d: got %v, want EWOULDBLOCK", mode, err)
		}
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
