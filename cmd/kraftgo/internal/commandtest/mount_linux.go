package commandtest

import (
	"runtime"
	"syscall"
	"testing"
)

// MountReadOnly makes a directory a read-only mount for the goroutine of the test.
func MountReadOnly(t *testing.T, dir string) {
	t.Helper()
	runtime.LockOSThread() // for good: the thread and its mounts end with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNS); err != nil {
		t.Skip("the rest needs the permission to make a mount namespace:", err)
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		t.Skip("the rest needs the permission to mount:", err)
	}
	if err := syscall.Mount(dir, dir, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, 0) }) // else the removal of dir fails, and says so
	if err := syscall.Mount("", dir, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
}
