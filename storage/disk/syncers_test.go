package disk

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// writeToNewLogs appends two batches to each of n new logs, and waits for their syncs. The only
// syncer waits in the first of them until all were written to. fault is called for the later operations.
func writeToNewLogs(t *testing.T, mem *vfs.Mem, n int, fault func(d *Disk, op vfs.Op, name string) error) (*Disk, []Replica) {
	t.Helper()
	original := minLogsSyncedTogether
	minLogsSyncedTogether = 2
	defer func() { minLogsSyncedTogether = original }()
	var d *Disk
	var isWritten atomic.Bool
	syncerWaits := make(chan struct{})
	noteWait := sync.OnceFunc(func() { close(syncerWaits) })
	var written sync.WaitGroup
	written.Add(1)
	o := options(vfs.Inject(mem, func(op vfs.Op, name string) error {
		if op == vfs.OpSync && strings.HasPrefix(name, "/d/t-0/") {
			noteWait()
			written.Wait()
		}
		if isWritten.Load() {
			return fault(d, op, name)
		}
		return nil
	}))
	o.Syncers = 1
	d, _ = mustOpen(t, o)
	list := make([]Replica, n)
	for i := range list {
		list[i] = Replica{wire.TopicID{7}, "t", wire.Partition(i)}
	}
	if err := d.Add(list...); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		for _, r := range list {
			if _, code, err := d.Log(r.Key()).AppendAsLeader(storage.Append{Batches: oneBatch()}); code != 0 || err != nil {
				t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
			}
			<-syncerWaits
		}
	}
	isWritten.Store(true)
	written.Done()
	d.syncers.ended.Wait()
	isWritten.Store(false)
	return d, list
}

func TestNewLogsShareTheirSyncs(t *testing.T) {
	var syncs atomic.Int64
	d, list := writeToNewLogs(t, newFS(t), 1500, func(_ *Disk, op vfs.Op, name string) error {
		if op == vfs.OpSync && strings.HasPrefix(name, "/d/t-") {
			syncs.Add(1)
		}
		return nil
	})
	defer d.Close()
	if n := syncs.Load(); n > 10 {
		t.Errorf("the files of %d new logs took %d syncs of their own, want only those of the first log", len(list), n)
	}
	for _, r := range list {
		if err := d.Log(r.Key()).Sync(); err != nil || d.Log(r.Key()).IsNew() {
			t.Fatalf("%s is still new, or has failed: %v", r.DirName(), err)
		}
	}
}

// With goroutines to spare, no queue forms: each new log is taken as soon as it comes.
func TestABurstOfNewLogsSharesItsSyncsWithoutAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int64
		burstEnded := make(chan struct{})
		d, _ := mustOpen(t, options(vfs.Inject(newFS(t), func(op vfs.Op, name string) error {
			if op == vfs.OpSync && strings.HasPrefix(name, "/d/t-0/") {
				<-burstEnded
			} else if op == vfs.OpSync && strings.HasSuffix(name, ".log") {
				syncs.Add(1)
			}
			return nil
		})))
		defer d.Close()
		writeTo := func(p int) (ownSyncs int64) {
			r, before := Replica{wire.TopicID{7}, "t", wire.Partition(p)}, syncs.Load()
			if err := d.Add(r); err != nil {
				t.Fatal(err)
			}
			if _, code, err := d.Log(r.Key()).AppendAsLeader(storage.Append{Batches: oneBatch()}); code != 0 || err != nil {
				t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
			}
			if synctest.Wait(); p > 0 && d.Log(r.Key()).Durable() == 0 {
				t.Errorf("log %d is not durable", p)
			}
			return syncs.Load() - before
		}
		for p := range minLogsSyncedTogether {
			writeTo(p)
		}
		during := writeTo(minLogsSyncedTogether)
		close(burstEnded)
		synctest.Wait()
		if after := writeTo(minLogsSyncedTogether + 1); during != 0 || after != 1 {
			t.Errorf("a new log had %d syncs of its own during the burst, and %d after it; want 0 and 1", during, after)
		}
	})
}

func TestAPowerCutWhileNewLogsAreSyncedTogether(t *testing.T) {
	const logs = 6
	for seed := range uint64(300) {
		mem, random := newFS(t), rand.New(rand.NewPCG(seed, 5))
		var operationsLeft atomic.Int64
		operationsLeft.Store(1 + random.Int64N(60))
		var crashed *vfs.Mem
		var durable [logs]wire.Offset
		cutPower := sync.OnceFunc(func() { crashed = mem.Crash(random) })
		noteAndCut := func(d *Disk) {
			for i := range durable {
				durable[i] = d.Log(wire.TopicIDPartition{Topic: wire.TopicID{7}, Partition: wire.Partition(i)}).Durable()
			}
			cutPower()
		}
		d, list := writeToNewLogs(t, mem, logs, func(d *Disk, _ vfs.Op, _ string) error {
			if operationsLeft.Add(-1) == 0 {
				noteAndCut(d)
			}
			return nil
		})
		if operationsLeft.Load() > 0 {
			noteAndCut(d)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		d, _ = mustOpen(t, options(crashed))
		for i, r := range list {
			if l := d.Log(r.Key()); l.End() < durable[i] || l.Suspect() != "" {
				t.Errorf("seed %d: %s ends at %d, suspect %q; want %d records", seed, r.DirName(), l.End(), l.Suspect(), durable[i])
			}
			if owns, known, err := storage.Owns(crashed, "/d/"+r.DirName(), r.Key()); !owns || err != nil || durable[i] > 0 && !known {
				t.Errorf("seed %d: Owns(%s) returned %v, %v, %v", seed, r.DirName(), owns, known, err)
			}
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNewLogsAreNotDurableAfterTheirSharedSyncFailed(t *testing.T) {
	bad := errors.New("bad sector")
	d, list := writeToNewLogs(t, newFS(t), 6, func(_ *Disk, op vfs.Op, name string) error {
		if op == vfs.OpSync && name == "/d" {
			return bad
		}
		return nil
	})
	defer d.Close()
	for _, r := range list[1:] { // the first had a sync of its own
		if l := d.Log(r.Key()); l != nil && (l.Durable() > 0 || l.Err() == nil) {
			t.Errorf("%s is durable up to %d, and has the error %v; want it closed", r.DirName(), l.Durable(), l.Err())
		}
	}
	if !errors.Is(d.Err(), bad) {
		t.Errorf("the directory has the error %v, want %v", d.Err(), bad)
	}
}
