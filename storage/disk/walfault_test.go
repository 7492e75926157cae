package disk

import (
	"errors"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// faulty is a log directory in which one operation of the file system fails.
type faulty struct {
	d       *Disk
	mu      sync.Mutex
	offline error            // as passed to OnOffline
	added   map[Replica]bool // replicas that must be there after a restart
}

// waitDurable waits until all records of a log are durable, and returns true. If the directory goes
// offline or the log fails first, it returns false. The parameter n is the number of the operation
// that fails.
func (f *faulty) waitDurable(t *testing.T, n int, l *storage.Log) bool {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); l.Durable() < l.End(); runtime.Gosched() {
		f.mu.Lock()
		failed := f.offline != nil
		f.mu.Unlock()
		if failed || l.Err() != nil {
			return false
		}
		if time.Now().After(end) {
			t.Fatalf("operation %d: after 20 s, records are durable up to %d of %d, and no fault was reported; want all, or a fault", n, l.Durable(), l.End())
		}
	}
	return true
}

// runScript adds replicas, appends, truncates, writes a checkpoint, and deletes a replica, until an
// operation fails.
func (f *faulty) runScript(t *testing.T, n int) {
	t.Helper()
	for _, r := range []Replica{firstReplica, secondReplica} {
		if f.d.Add(r) != nil {
			return
		}
		f.added[r] = true
	}
	number := 0
	for i := range 12 {
		for _, r := range []Replica{firstReplica, secondReplica} {
			l := f.d.Log(r.Key())
			for range 4 {
				number++
				if _, code, err := l.AppendAsLeader(storage.Append{Batches: numberedBatch(number, 300)}); err != nil || code != 0 {
					return
				}
				if !f.waitDurable(t, n, l) {
					return
				}
			}
			if i%4 == 1 {
				if _, err := l.Truncate(l.End() - 2); err != nil {
					return
				}
			}
			if i == 5 && f.d.CheckpointNow() != nil {
				return
			}
			if i == 7 && l.TruncateFullyAndStartAt(l.End()) != nil {
				return
			}
		}
		if i == 9 && (f.d.Delete(secondReplica.Key()) != nil || f.d.Add(secondReplica) != nil) {
			return
		}
	}
}

// If any single operation of the file system fails, no goroutine blocks forever. When the disk
// works again, the logs have all records that were durable.
func TestWALWithAFaultAnywhere(t *testing.T) {
	for _, fault := range []error{syscall.EIO, syscall.ENOSPC} {
		// In each round, operation n fails, and no other. From n = 60 on, some values of n are left
		// out, to save time.
		for n := 1; ; n += 1 + n/60 {
			m := newFS(t)
			h := newHooked(m)
			o := walOptions(h)
			o.LogOptions = func(Replica) storage.Options { return storage.Options{SegmentBytes: 4000} }
			f := &faulty{added: map[Replica]bool{}}
			o.OnOffline = func(err error) { f.mu.Lock(); f.offline = err; f.mu.Unlock() }
			d, _ := mustOpen(t, o)
			f.d = d
			var mu sync.Mutex
			operationsLeft, failed := n, ""
			h.setHook(func(op vfs.Op, name string) error {
				mu.Lock()
				defer mu.Unlock()
				if operationsLeft--; operationsLeft == 0 {
					failed = string(op) + " " + name
					return fault
				}
				return nil
			})
			f.runScript(t, n)
			promised := map[Replica]wire.Offset{}
			for r := range f.added {
				if l := d.Log(r.Key()); l != nil {
					promised[r] = min(l.Durable(), l.End()) // a truncation that failed may have lowered the end already
				}
			}
			after := powerCut(m, uint64(n))
			closed := make(chan error, 1)
			go func() { closed <- d.Close() }()
			select {
			case <-closed:
			case <-time.After(20 * time.Second):
				t.Fatalf("operation %d (%s): Close still runs after 20 s, want it to return", n, failed)
			}
			mu.Lock()
			what := failed
			mu.Unlock()
			d2, _, err := Open(walOptions(after))
			if err != nil {
				t.Fatalf("operation %d (%s, %v): the next Open returned %v, want no error", n, what, fault, err)
			}
			for r, end := range promised {
				l := d2.Log(r.Key())
				if l == nil || l.End() < end {
					t.Fatalf("operation %d (%s, %v): %v is missing or has fewer records than were durable; want those below %d", n, what, fault, r, end)
				}
			}
			if err := errors.Join(d2.Close()); err != nil {
				t.Fatal(err)
			}
			if what == "" {
				break
			}
		}
	}
}

// The corrupt group has the only entry of a quiet replica, and hides a void of another. That matters
// only if the page cache is lost too.
func TestACorruptWALMakesAllReplicasSuspect(t *testing.T) {
	const name = "/d/kraftgo.wal.1"
	m := newFS(t)
	h := newHooked(m)
	o := walOptions(h)
	o.WALFileBytes = 128 << 10
	d, _ := mustOpen(t, o)
	defer d.Close()
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	l := d.Log(firstReplica.Key())
	appendThroughWAL(t, h, l)
	appendThroughWAL(t, h, d.Log(secondReplica.Key()))
	content, readErr := vfs.ReadFile(m, name, 1<<20)
	if _, err := l.Truncate(l.End() - 1); err != nil || readErr != nil {
		t.Fatal(err, readErr)
	}
	appendNumbered(t, l, 50)
	waitDurable(t, l)
	for boot, want := range map[string]bool{o.BootID(): false, "another": true} {
		o := walOptions(m.Copy())
		o.BootID = func() string { return boot }
		f, _ := o.FS.Open(name)
		_, _ = f.WriteAt([]byte("rot"), int64(strings.LastIndex(string(content), "KGWL"))+100)
		after, report := mustOpen(t, o)
		if len(report.WALDamage) != 1 || report.Restored > 0 {
			t.Errorf("boot %s: the corruption is %v, and %d bytes were overwritten; want one range, and none", boot, report.WALDamage, report.Restored)
		}
		for key, r := range report.Replicas {
			if r.Suspect != "" != want {
				t.Errorf("boot %s: %v is suspect for %q, want suspect: %t", boot, key, r.Suspect, want)
			}
		}
		after.Close()
	}
}
