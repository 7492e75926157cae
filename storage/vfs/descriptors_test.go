package vfs

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// It changes the limit of the process, so it must not run in parallel with other tests.
func TestOperationsWaitForADescriptor(t *testing.T) {
	dir := t.TempDir()
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	setLimit := func(n uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: usual.Max}); err != nil {
			t.Fatal(err)
		}
	}
	defer setLimit(usual.Cur)
	closed := func(f File, err error) error {
		if err != nil {
			return err
		}
		return f.Close()
	}
	for i, operation := range []func() error{
		func() error { return closed(OS.Create(dir + "/f")) },
		func() error { return closed(createPrivate(dir + "/f")) },
		func() error { return closed(OS.Open(dir + "/f")) },
		func() error { return closed(OS.OpenDirect(dir + "/f")) },
		func() error { return OS.SyncDir(dir) },
		func() error { _, err := OS.List(dir); return err },
		func() error { return OS.RemoveAll(dir) },
	} {
		setLimit(0)
		if err := operation(); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("operation %d without a handler: got %v, want EMFILE", i, err)
		}
		stop := OnDescriptorShortage(func() { setLimit(usual.Cur) })
		if err := operation(); err != nil {
			t.Errorf("operation %d: got %v, want it to wait and succeed", i, err)
		}
		stop()
	}
}

func TestAWaitForADescriptorIsNoHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer OnDescriptorShortage(func() {})()
		w := Watch(NewMem())
		stop := make(chan struct{})
		defer close(stop)
		go w.WatchForHang(stop, time.Second, 5*time.Second, func(d time.Duration) { t.Errorf("got a hang of %s, want none", d) })
		end := time.Now().Add(time.Minute)
		open := func() error {
			if time.Now().Before(end) {
				return syscall.ENFILE
			}
			return nil
		}
		if err := w.changes.track(func() error { return AwaitDescriptor(open) }); err != nil {
			t.Error(err)
		}
	})
}
