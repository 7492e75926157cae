package disk

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The tests in this file add replicas that have a directory already, but are not listed in the
// manifest of the log directory.

// A log directory of Kafka can also be opened if Kafka's broker was killed. Its logs keep the
// records past their recovery points.
func TestOpensALogDirectoryOfKafkaAfterAKill(t *testing.T) {
	dir := t.TempDir() + "/data"
	if err := os.CopyFS(dir, os.DirFS("../testdata/kafka-4.4")); err != nil {
		t.Fatal(err)
	}
	points, err := os.ReadFile(dir + "/" + format.RecoveryPointFile)
	if err == nil {
		err = os.Remove(dir + "/" + kafkaCleanFile)
	}
	if err != nil || !strings.Contains(string(points), "sample 0 161\n") {
		t.Fatalf("checkpoint file of the test data is %q (%v); want a recovery point of 161", points, err)
	}
	if err := os.WriteFile(dir+"/"+format.RecoveryPointFile, []byte(strings.Replace(string(points), "sample 0 161\n", "sample 0 100\n", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	d, _ := mustOpen(t, Options{Dir: dir})
	id, err := wire.ParseUUID("4mEQSjgHQDuDYDn0Ncx2Qw") // from partition.metadata
	if err != nil {
		t.Fatal(err)
	}
	sample := Replica{id, "sample", 0}
	if err := d.Add(sample); err != nil {
		t.Fatal(err)
	}
	if l := d.Log(sample.Key()); l.End() != 161 || l.Suspect() != "" {
		t.Errorf("log end %d, suspect %q; want 161, and a log that is not suspect", l.End(), l.Suspect())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// AddLost also marks a lost replica as suspect if the replica has an empty directory. A node leaves
// such a directory if it is killed after it has created the directory, and before it has marked the
// log as suspect.
func TestALostReplicaWithAnEmptyDirectoryIsSuspect(t *testing.T) {
	fs := newFS(t)
	if err := fs.Mkdir("/d/" + firstReplica.DirName()); err != nil {
		t.Fatal(err)
	}
	d, _ := mustOpen(t, options(fs))
	if err := d.AddLost(firstReplica); err != nil {
		t.Fatal(err)
	}
	if d.Log(firstReplica.Key()).Suspect() == "" {
		t.Error("the lost replica is not suspect; want it suspect")
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// The disk runs full at each write of AddLost in turn. What that leaves behind must not count as a
// complete replica after a restart.
func TestALostReplicaIsSuspectAfterAFullDisk(t *testing.T) {
	for writes := int64(0); ; writes++ {
		var isLimited atomic.Bool
		var used atomic.Int64
		fs := newFS(t)
		d, _ := mustOpen(t, options(vfs.Inject(fs, func(op vfs.Op, _ string) error {
			needsRoom := op == vfs.OpWrite || op == vfs.OpCreate || op == vfs.OpMkdir
			if needsRoom && isLimited.Load() && used.Add(1) > writes {
				return syscall.ENOSPC
			}
			return nil
		})))
		isLimited.Store(true)
		failure := d.AddLost(firstReplica)
		if failure != nil {
			_ = d.AddLost(firstReplica) // a node tries each replica once more
		}
		_ = d.Close() // the disk is full

		d, _ = mustOpen(t, options(fs))
		if err := d.AddLost(firstReplica); err != nil {
			t.Fatal(err)
		}
		if d.Log(firstReplica.Key()).Suspect() == "" {
			t.Errorf("after the error %v, the lost replica is not suspect; want it suspect", failure)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		if failure == nil {
			if writes == 0 {
				t.Error("AddLost needed no room, so no failure was tested")
			}
			return
		}
	}
}
