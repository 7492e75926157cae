package inspect

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// orders is the replica that tests write to.
var orders = disk.Replica{TopicID: wire.TopicID{1, 2, 3}, Topic: "orders", Partition: 0}

// node is a log directory of kraftgo with one replica, and the producers that write to it.
type node struct {
	fs      *vfs.Mem
	options storage.Options
	disk    *disk.Disk
	log     *storage.Log
	epoch   wire.LeaderEpoch
	now     atomic.Int64 // the background work of the directory reads it
	boots   int
	// reported maps each partition to the offset that OnDurable was last called with.
	reported sync.Map

	producers [3]producer // the first is not transactional
	builder   batch.Builder
}

type producer struct {
	epoch    wire.ProducerEpoch
	sequence wire.Sequence
	isOpen   bool // it has an open transaction
}

// newNode starts a node in an empty directory.
func newNode(t testing.TB, o storage.Options) *node {
	t.Helper()
	n := &node{fs: vfs.NewMem(), options: o}
	n.now.Store(1000)
	if err := n.fs.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	if err := n.fs.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	n.start(t)
	return n
}

// anyTest is the test that calls a helper. It has the methods that testing.TB and rapid.T have in
// common.
type anyTest interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}

func (n *node) start(t anyTest) disk.Report {
	t.Helper()
	d, r, err := disk.Open(disk.Options{
		Dir: "/d", FS: n.fs, LogOptions: func(disk.Replica) storage.Options { return n.options }, WALBytes: 1 << 20, WALFileBytes: 128 << 10,
		// Records that the inspection finds only in the write-ahead log are compressed there, if they shrink.
		MayCompressWAL: func() bool { return true }, CompressesWALAlways: true,
		Now: func() time.Time { return time.UnixMilli(n.now.Load()) }, BootID: func() string { return string(rune('a' + n.boots)) },
		OnDurable: func(id wire.TopicIDPartition, o wire.Offset) { n.reported.Store(id, o) },
	})
	if err == nil && r.New {
		err = d.Add(orders)
	}
	if err != nil {
		t.Fatal(err)
	}
	n.disk, n.log = d, d.Log(orders.Key())
	return r
}

// stop stops the node in good order.
func (n *node) stop(t anyTest) {
	t.Helper()
	if err := n.disk.Close(); err != nil {
		t.Fatal(err)
	}
}

// kill returns a copy of the files as a kill of the process would leave them. If random is not nil,
// the files are as after a power cut. Then kill stops the node in good order, which does not change
// the copy.
func (n *node) kill(t anyTest, random *rand.Rand) *vfs.Mem {
	t.Helper()
	left := n.fs.Copy()
	if random != nil {
		left = n.fs.Crash(random)
		n.boots++
	}
	n.stop(t)
	return left
}

// append appends one batch with the given number of records.
func (n *node) append(t anyTest, template batch.Template, records int, origin storage.Origin) {
	t.Helper()
	n.now.Add(1)
	n.builder.Reset(template)
	for i := range records {
		if err := n.builder.Append(wire.Timestamp(n.now.Load()-int64(i)%2*5), []byte("key"), []byte("a value of some length"), nil); err != nil {
			t.Fatal(err)
		}
	}
	h, err := n.builder.Finish()
	if err != nil {
		t.Fatal(err)
	}
	n.appendBatch(t, h, origin)
}

func (n *node) appendBatch(t anyTest, h batch.Header, origin storage.Origin) {
	t.Helper()
	if _, code, err := n.log.AppendAsLeader(storage.Append{Batches: h, LeaderEpoch: n.epoch, Origin: origin}); code != 0 || err != nil {
		t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
	}
}

// produce appends a batch of one of the producers.
func (n *node) produce(t anyTest, number, records int, codec compress.Codec) {
	t.Helper()
	p := &n.producers[number]
	n.append(t, batch.Template{Codec: codec, Idempotent: true, ProducerID: wire.ProducerID(number), ProducerEpoch: p.epoch, BaseSequence: p.sequence, Transactional: number > 0}, records, storage.FromClient)
	p.sequence += wire.Sequence(records)
	p.isOpen = number > 0
}

// endTransaction ends the transaction of a producer, if it has one.
func (n *node) endTransaction(t anyTest, number int, commit bool) {
	t.Helper()
	p := &n.producers[number]
	if !p.isOpen {
		return
	}
	p.isOpen = false
	n.now.Add(1)
	h, err := batch.BuildMarker(&n.builder, batch.Marker{Commit: commit, ProducerID: wire.ProducerID(number), ProducerEpoch: p.epoch}, wire.Timestamp(n.now.Load()), n.epoch)
	if err != nil {
		t.Fatal(err)
	}
	n.appendBatch(t, h, storage.FromCoordinator)
}

// waitForWAL appends records to another partition until the write-ahead log has one of them. From
// then on it gets all small appends.
func (n *node) waitForWAL(t testing.TB) {
	t.Helper()
	other := disk.Replica{TopicID: wire.TopicID{9}, Topic: "other"}
	if err := n.disk.Add(other); err != nil {
		t.Fatal(err)
	}
	main := n.log
	defer func() { n.log = main }()
	n.log = n.disk.Log(other.Key())
	for end, has := time.Now().Add(30*time.Second), false; !has; {
		if time.Now().After(end) {
			t.Fatal("after 30 s the write-ahead log has no record, want one")
		}
		n.append(t, batch.Template{}, 1, storage.FromClient)
		n.waitDurable(t, other)
		if err := wal.Replay(n.fs, "/d", n.disk.UUID(), func(e []wal.Entry) error { has = has || len(e) > 0; return nil }); err != nil {
			t.Fatal(err)
		}
	}
}

// waitDurable waits until OnDurable was called for all records of a replica. Log.Durable rises
// earlier than that, before the node has noted the offset on the disk. waitDurable does not sync
// the log: the write-ahead log would then not get the records, or get them too late.
func (n *node) waitDurable(t testing.TB, r disk.Replica) {
	t.Helper()
	deadline := wait.NewDeadline(t)
	for l := n.disk.Log(r.Key()); ; runtime.Gosched() {
		deadline.Check("the log is durable up to %d, want a report of %d", l.Durable(), l.End())
		if reported, _ := n.reported.Load(r.Key()); reported == l.End() {
			return
		}
		if err := l.Err(); err != nil {
			t.Fatal(err)
		}
	}
}

// newLeader begins a new leader epoch. The producers begin a new epoch too, so that it does not
// matter which of their records the log has lost.
func (n *node) newLeader() {
	n.epoch++
	for i := range n.producers {
		n.producers[i] = producer{epoch: n.producers[i].epoch + 1}
	}
}

// damageIn returns the findings that are damage.
func damageIn(list []Finding) (out []Finding) {
	for _, f := range list {
		if f.Kind.IsDamage() {
			out = append(out, f)
		}
	}
	return out
}

// A check finds no damage in the files of a node that was stopped or killed. After a power cut, a
// check finds damage if and only if the next start does.
func TestCheckAgreesWithTheNextStart(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		n := newNode(t, storage.Options{SegmentBytes: 4500, IndexInterval: rapid.Int32Range(1, 600).Draw(rt, "interval"), RetentionAge: storage.Unlimited})
		defer func() { n.disk.Close() }()
		restart := func(t *rapid.T, left *vfs.Mem) {
			found, _ := checkPath(t, left, "/d")
			n.fs = left
			r := n.start(t).Replicas[orders.Key()]
			damage := damageIn(found)
			if (len(damage) > 0) != (r.Suspect != "") {
				t.Fatalf("the check found %+v, and the next start found the log suspect for the reason %q; want both or neither", damage, r.Suspect)
			}
			if err := n.log.ClearSuspect(); err != nil {
				t.Fatal(err)
			}
			n.newLeader()
		}
		rt.Repeat(map[string]func(*rapid.T){
			"append": func(t *rapid.T) {
				n.append(t, batch.Template{}, rapid.IntRange(1, 4).Draw(t, "records"), storage.FromClient)
			},
			"produce": func(t *rapid.T) {
				n.produce(t, rapid.IntRange(0, 2).Draw(t, "producer"), rapid.IntRange(1, 4).Draw(t, "records"), rapid.SampledFrom([]compress.Codec{compress.None, compress.Zstd}).Draw(t, "codec"))
			},
			"end": func(t *rapid.T) {
				n.endTransaction(t, rapid.IntRange(1, 2).Draw(t, "producer"), rapid.Bool().Draw(t, "commit"))
			},
			"newLeader": func(*rapid.T) { n.newLeader() },
			"sync": func(t *rapid.T) {
				if err := n.log.Sync(); err != nil {
					t.Fatal(err)
				}
			},
			"checkpoint": func(t *rapid.T) {
				if err := n.disk.CheckpointNow(); err != nil {
					t.Fatal(err)
				}
			},
			"truncate": func(t *rapid.T) {
				if _, err := n.log.Truncate(wire.Offset(rapid.Int64Range(int64(n.log.Start()), int64(n.log.End())).Draw(t, "to"))); err != nil {
					t.Fatal(err)
				}
				n.newLeader()
			},
			"deleteRecords": func(t *rapid.T) {
				if _, err := n.log.SetLogStart(wire.Offset(rapid.Int64Range(int64(n.log.Start()), int64(n.log.End())).Draw(t, "to"))); err != nil {
					t.Fatal(err)
				}
			},
			"stop": func(t *rapid.T) {
				n.stop(t)
				restart(t, n.fs)
			},
			"kill":     func(t *rapid.T) { restart(t, n.kill(t, nil)) },
			"powerCut": func(t *rapid.T) { restart(t, n.kill(t, rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))) },
		})
	})
}
