package disk

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

func manyReplicas(n int) (out []Replica) {
	for i := range n {
		out = append(out, Replica{wire.TopicID{7}, "many", wire.Partition(i)})
	}
	return out
}

// If many replicas get their first files while the manifest is being synced for another replica,
// the next sync of the manifest covers all of them.
func TestFirstFilesShareASyncOfTheManifest(t *testing.T) {
	const n = 50
	// syncs is how often the manifest was synced after the replicas had been added.
	var syncs atomic.Int32
	var isCounting atomic.Bool
	firstSyncMayEnd := make(chan struct{})
	mem := newFS(t)
	o := options(vfs.Inject(mem, func(op vfs.Op, name string) error {
		if op == vfs.OpSync && strings.HasSuffix(name, format.ManifestFile) && isCounting.Load() && syncs.Add(1) == 1 {
			<-firstSyncMayEnd
		}
		return nil
	}))
	o.Schedule = func(*storage.Log) {}
	d, _ := mustOpen(t, o)
	replicas := manyReplicas(n)
	if err := d.Add(replicas...); err != nil {
		t.Fatal(err)
	}
	isCounting.Store(true)
	var all sync.WaitGroup
	for _, r := range replicas {
		l := d.Log(r.Key())
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: oneBatch()}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
		}
		all.Go(func() {
			if err := l.Sync(); err != nil {
				t.Error(err)
			}
		})
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(20 * time.Second); ; <-tick.C {
		d.pendingChanges.Lock()
		waiting := len(d.pendingChanges.waiting)
		d.pendingChanges.Unlock()
		if waiting == n-1 || time.Now().After(end) {
			break
		}
	}
	close(firstSyncMayEnd)
	all.Wait()
	if got := syncs.Load(); got != 2 {
		t.Errorf("%d syncs for %d replicas, want 2", got, n)
	}
	after := mem.Crash(rand.New(rand.NewPCG(1, 1)))
	d, _ = mustOpen(t, options(after))
	for _, r := range replicas {
		if e := d.manifest.entries[r.Key()]; e == nil || !e.hadFiles {
			t.Fatalf("entry after a power loss: %+v; want one that says that the log has had files", e)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// After a power cut during a write of many changes to the manifest, it has all of them or none, and
// the directory can be opened.
func TestAPowerCutAmongManyChanges(t *testing.T) {
	for seed := range uint64(100) {
		var crashed *vfs.Mem // as a power cut leaves the file system
		mem := newFS(t)
		isAdding := false // Add is writing the manifest
		d, _ := mustOpen(t, options(vfs.Inject(mem, func(op vfs.Op, name string) error {
			if isAdding && op == vfs.OpSync && strings.HasSuffix(name, format.ManifestFile) {
				crashed = mem.Crash(rand.New(rand.NewPCG(seed, 1)))
			}
			return nil
		})))
		isAdding = true
		if err := d.Add(manyReplicas(60)...); err != nil {
			t.Fatal(err)
		}
		after, report, err := Open(options(crashed))
		if err != nil {
			t.Fatalf("seed %d: Open returned %v, want no error", seed, err)
		}
		if n := len(report.Replicas); n != 0 && n != 60 {
			t.Fatalf("seed %d: %d replicas, want 0 or 60", seed, n)
		}
		for _, d := range []*Disk{d, after} {
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
