package vfs

import (
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// stuckFS is a file system whose files hang in Sync. Each value that is sent to release ends one
// Sync. If release is closed, no Sync hangs any more.
type stuckFS struct {
	FS
	release chan struct{}
}

type stuckFile struct {
	File
	fs *stuckFS
}

func (s *stuckFS) Create(name string) (File, error) {
	f, err := s.FS.Create(name)
	return &stuckFile{f, s}, err
}

func (f *stuckFile) Sync() error {
	<-f.fs.release
	return f.File.Sync()
}

// A disk hangs if a sync does not end, unless other syncs end meanwhile. An idle disk does not hang.
func TestWatchForHang(t *testing.T) {
	for _, busy := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			stuck := &stuckFS{NewMem(), make(chan struct{})}
			w := Watch(stuck)
			f, err := w.Create("/a")
			if err != nil {
				t.Fatal(err)
			}
			stop, reported := make(chan struct{}), make(chan time.Duration, 1)
			go w.WatchForHang(stop, time.Second, 8*time.Second, func(d time.Duration) { reported <- d })
			<-time.After(time.Hour)
			if len(reported) > 0 {
				t.Fatal("an idle disk was reported to hang")
			}
			go f.Sync()
			for range 20 {
				<-time.After(time.Second)
				if _, err := f.WriteAt([]byte("x"), 0); err != nil { // it only reaches the page cache
					t.Fatal(err)
				}
				if busy {
					if err := w.SyncDir("/"); err != nil {
						t.Fatal(err)
					}
				}
			}
			if got := len(reported) > 0; got == busy {
				t.Errorf("other syncs end: %v, hang reported: %v; want a report only if no other sync ends", busy, got)
			}
			close(stuck.release)
			close(stop)
		})
	}
}

// A disk that is only read hangs if no read ends.
func TestAHangingReadIsReported(t *testing.T) {
	for _, busy := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			release := make(chan struct{})
			w := Watch(Inject(NewMem(), func(op Op, name string) error {
				if op == OpRead && name == "/a" {
					<-release
				}
				return nil
			}))
			f, err := w.Create("/a")
			if err != nil {
				t.Fatal(err)
			}
			stop, reported := make(chan struct{}), make(chan time.Duration, 1)
			go w.WatchForHang(stop, time.Second, 8*time.Second, func(d time.Duration) { reported <- d })
			go f.ReadAt(make([]byte, 1), 0)
			for range 20 {
				<-time.After(time.Second)
				if busy {
					if _, err := w.Stat("/a"); err != nil {
						t.Fatal(err)
					}
				}
			}
			if got := len(reported) > 0; got == busy {
				t.Errorf("other operations end: %v, hang reported: %v; want a report only if no other operation ends", busy, got)
			}
			close(release)
			close(stop)
		})
	}
}

// A hang is reported when the disk has hung for the time `patience`, or up to one period later, but
// never earlier. This also holds for an operation that begins right before or right after a check.
func TestAHangIsNotReportedEarly(t *testing.T) {
	const period, patience = time.Second, 8 * time.Second
	for _, afterCheck := range []time.Duration{time.Millisecond, period / 2, period - time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			stuck := &stuckFS{NewMem(), make(chan struct{})}
			w := Watch(stuck)
			f, err := w.Create("/a")
			if err != nil {
				t.Fatal(err)
			}
			reported := make(chan time.Duration, 1)
			go w.WatchForHang(nil, period, patience, func(d time.Duration) { reported <- d })
			<-time.After(time.Minute + afterCheck)
			begun := time.Now()
			go f.Sync()
			measured := <-reported
			if hung := time.Since(begun); hung < patience || hung > patience+period || measured > hung {
				t.Errorf("sync begun %v after a check: a hang of %v was reported after %v, want a report after %v to %v", afterCheck, measured, hung, patience, patience+period)
			}
			close(stuck.release)
		})
	}
}

// OnSync gets the duration of each successful call of Sync or WriteSync.
func TestSyncsAreTimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := &stuckFS{Inject(NewMem(), func(op Op, name string) error {
			if op == OpSync && name == "/bad" {
				return syscall.EIO
			}
			return nil
		}), make(chan struct{}, 10)}
		var durations []time.Duration
		w := Watch(stuck)
		w.OnSync = func(d time.Duration) { durations = append(durations, d) }
		for _, name := range []string{"/good", "/bad"} {
			f, err := w.Create(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, sync := range []func() error{f.Sync, func() error { return WriteSync(f, []byte("x"), 0) }} {
				time.AfterFunc(3*time.Second, func() { stuck.release <- struct{}{} })
				if err := sync(); (err == nil) != (name == "/good") {
					t.Fatalf("sync of %s returned %v; want an error only for /bad", name, err)
				}
			}
		}
		if want := []time.Duration{3 * time.Second, 3 * time.Second}; !slices.Equal(durations, want) {
			t.Errorf("OnSync got %v, want %v", durations, want)
		}
	})
}

// If a process is suspended in the middle of a write, at most two periods of the suspension count
// as a hang of the disk.
func TestASuspendedProcessIsNoHungDisk(t *testing.T) {
	p := hangTimer{period: time.Second}
	at := time.Duration(0)
	observeAfter := func(after time.Duration) time.Duration {
		at += after
		return p.observe(at, 5, 4) // of 5 operations, 4 have ended
	}
	p.observe(at, 5, 4)
	if got := observeAfter(time.Second); got != time.Second {
		t.Fatalf("observe returned %v after a second, want 1s", got)
	}
	if got := observeAfter(2 * time.Minute); got != 3*time.Second {
		t.Errorf("observe returned %v after a suspension, want 3s: the first second and two periods", got)
	}
	for range 5 {
		observeAfter(time.Second)
	}
	if got := p.waited; got != 8*time.Second {
		t.Errorf("observe returned %v five seconds later, want 8s: a disk may also hang after a suspension", got)
	}
}

func TestProbesExcuseAHungSyncOnlyForAWhile(t *testing.T) {
	for probeErr, want := range map[error]int{nil: 25, syscall.ENOSPC: 7} {
		synctest.Test(t, func(t *testing.T) {
			stop := make(chan struct{})
			defer close(stop)
			w := Watch(Inject(NewMem(), func(_ Op, name string) error {
				if name == "/" {
					<-stop
				}
				return probeErr
			}))
			go w.SyncDir("/")
			seconds := 0
			for waited := range w.Hangs(stop, time.Second) {
				if seconds++; waited >= 6*time.Second || seconds > want {
					break
				}
				_ = w.Mkdir("/other") // changes go on
				_ = w.Probe("/probe")
			}
			if seconds != want {
				t.Errorf("probes with the error %v: the disk hangs after %d s, want %d", probeErr, seconds, want)
			}
		})
	}
}
