package disk

import (
	"errors"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// caselessFS looks like a file system that ignores case. TestTopicsThatDifferInCase has a real one.
type caselessFS struct{ vfs.FS }

func (f caselessFS) Stat(name string) (vfs.Info, error) { return f.FS.Stat(strings.ToLower(name)) }

func TestReplicasThatDifferInCaseShareNoDirectory(t *testing.T) {
	upper, lower := Replica{wire.TopicID{1}, "Orders", 0}, Replica{wire.TopicID{2}, "orders", 0}
	for _, withRecords := range [][]Replica{{lower}, {lower, upper}} {
		o := options(newFS(t))
		d, _ := mustOpen(t, o)
		if err := d.Add(upper, lower); err != nil {
			t.Fatalf("where case counts: %v", err)
		}
		for _, r := range withRecords {
			appendTo(t, d, r, 2)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFile(o.FS, o.Dir+"/"+lockFile, nil); err != nil { // a lock in memory makes none
			t.Fatal(err)
		}
		if err := o.FS.RemoveAll(o.Dir + "/" + upper.DirName()); err != nil { // such a file system has only one of them
			t.Fatal(err)
		}
		o.FS = caselessFS{o.FS}
		d, _ = mustOpen(t, o)
		for _, replicas := range [][]Replica{{upper}, {{wire.TopicID{3}, "a", 0}, {wire.TopicID{4}, "A", 0}}} {
			if err := d.Add(replicas...); !errors.Is(err, ErrCaseCollision) {
				t.Errorf("Add(%v) returned %v", replicas, err)
			}
		}
		if end := d.Log(lower.Key()).End(); end != 2 {
			t.Errorf("the replica with records ends at %d, want 2", end)
		}
		if err := errors.Join(d.Delete(lower.Key()), d.Add(upper), d.Close()); err != nil {
			t.Errorf("after the other is deleted: %v", err)
		}
	}
}
