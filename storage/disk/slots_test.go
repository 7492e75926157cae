package disk

import (
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// topicReplicas returns the replicas of a topic.
func topicReplicas(id byte, name string, partitions int) (out []Replica) {
	for i := range partitions {
		out = append(out, Replica{wire.TopicID{id}, name, wire.Partition(i)})
	}
	return out
}

// A deleted topic leaves a gap in the offsets file. A larger topic fills this gap, and needs more
// slots. No two replicas may get the same slot.
func TestEachReplicaHasASlotOfItsOwn(t *testing.T) {
	d, _ := mustOpen(t, options(newFS(t)))
	a, b, c := topicReplicas(1, "a", 3), topicReplicas(2, "b", 3), topicReplicas(3, "c", 6)
	if err := errors.Join(d.Add(a...), d.Add(b...)); err != nil {
		t.Fatal(err)
	}
	if err := d.Delete(a[0].Key(), a[1].Key(), a[2].Key()); err != nil {
		t.Fatal(err)
	}
	if err := d.Add(c...); err != nil {
		t.Fatal(err)
	}
	slots := map[int]Replica{}
	for _, e := range d.manifest.entries {
		if other, taken := slots[e.slot]; taken {
			t.Errorf("%v and %v both have slot %d, want different ones", other, e.Replica, e.slot)
		}
		slots[e.slot] = e.Replica
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// If an earlier version gave two replicas the same slot, the next Open gives them different ones.
// The shared slot has only the data of the replica that wrote to it last. So it is not known any
// more whether the log of the other replica was truncated below the recovery point in the
// checkpoint file. Unless the last shutdown was clean, Open therefore reads that whole log.
func TestReplicasWithASharedSlotAreSeparated(t *testing.T) {
	for _, clean := range []bool{false, true} {
		fs := newFS(t)
		d, _ := mustOpen(t, options(fs))
		if err := d.Add(firstReplica, secondReplica); err != nil {
			t.Fatal(err)
		}
		d.manifest.entries[secondReplica.Key()].slot = d.manifest.entries[firstReplica.Key()].slot
		if err := d.manifest.rewrite(fs, "/d"); err != nil {
			t.Fatal(err)
		}
		appendTo(t, d, firstReplica, 10)
		appendTo(t, d, secondReplica, 20)
		if err := d.CheckpointNow(); err != nil {
			t.Fatal(err)
		}
		appendTo(t, d, secondReplica, 1) // the slot now has the data of the second
		wantRead, stoppedFS := int64(10*len(oneBatch())), fs
		if clean {
			wantRead = 0
		} else {
			stoppedFS = fs.Crash(rand.New(rand.NewPCG(1, 1)))
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		for start := range 2 {
			reopened, r := mustOpen(t, options(stoppedFS))
			if x, y := reopened.manifest.entries[firstReplica.Key()].slot, reopened.manifest.entries[secondReplica.Key()].slot; x == y {
				t.Errorf("clean %t, start %d: both replicas have slot %d, want different ones", clean, start, x)
			}
			if got := r.Replicas[firstReplica.Key()]; got.BytesRead != wantRead || got.Suspect != "" {
				t.Errorf("clean %t, start %d: %+v, want %d bytes read", clean, start, got, wantRead)
			}
			if x, y := reopened.Log(firstReplica.Key()).End(), reopened.Log(secondReplica.Key()).End(); x != 10 || y != 21 {
				t.Errorf("clean %t, start %d: log ends %d and %d, want 10 and 21", clean, start, x, y)
			}
			if err := reopened.Close(); err != nil {
				t.Fatal(err)
			}
			wantRead = 0
		}
	}
}

// On a full disk, the manifest may have no room for the deletion of a replica. Delete then removes
// the replica's files at once, and writes to the manifest again. If Open cannot write the manifest,
// it removes the files of all deleted replicas, and writes the manifest again.
func TestDeletionsMakeRoomOnAFullDisk(t *testing.T) {
	m := newFS(t)
	h := newHooked(m)
	d, _ := mustOpen(t, options(h))
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 3)
	appendTo(t, d, secondReplica, 3)
	full := true
	h.setHook(func(op vfs.Op, name string) error {
		if op == vfs.OpRemove && strings.HasSuffix(name, "-delete") {
			full = false
		}
		if full && (op == vfs.OpWrite || op == vfs.OpCreate) && strings.Contains(name, format.ManifestFile) {
			return &vfs.Torn{Bytes: 5, Err: syscall.ENOSPC}
		}
		return nil
	})
	third := firstReplica
	third.Partition = 7
	if err := d.Add(third); !storage.IsFull(err) {
		t.Errorf("Add returned %v, want the error of a full disk", err)
	}
	if err := errors.Join(d.Delete(firstReplica.Key()), d.Err()); err != nil || full {
		t.Fatalf("Delete on a full disk returned %v, and the disk is still full: %v; want no error, and room", err, full)
	}
	// The files of another deleted replica are still there. Open must remove them to make room.
	if err := m.Mkdir("/d/one-9." + strings.Repeat("0", 32) + "-delete"); err != nil {
		t.Fatal(err)
	}
	full = true
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d, _ = mustOpen(t, options(h))
	if d.Log(firstReplica.Key()) != nil || d.Log(third.Key()) != nil || d.Log(secondReplica.Key()).End() != 3 {
		t.Errorf("replicas after a restart: %v; want only the second, with 3 records", d.Replicas())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}
