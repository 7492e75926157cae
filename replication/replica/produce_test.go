package replica

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// One request has batches for partitions in two log directories. Each directory has a write-ahead
// log, and both must write their batches now. Otherwise the producer would wait until a later
// request writes to the same directory.
func TestAProduceToTwoLogDirectories(t *testing.T) {
	var partitions [2]atomic.Pointer[Partition]
	for i := range partitions {
		files := vfs.NewMem()
		if err := files.Mkdir("/d"); err != nil {
			t.Fatal(err)
		}
		d, _, err := disk.Open(disk.Options{Dir: "/d", FS: files, WALBytes: 1 << 20, WALFileBytes: 64 << 10, OnDurable: func(_ wire.TopicIDPartition, o wire.Offset) {
			partitions[i].Load().LogSynced(o)
		}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		})
		r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t", Partition: wire.Partition(i)}
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		p := NewPartition(wire.TopicPartition{Topic: "t", Partition: r.Partition}, r.Key(), NewSingleBrokerEnv(1), d.Log(r.Key()), Settings{}, 0)
		p.Lead(replication.Assignment{Epoch: 1, Replicas: []wire.BrokerID{1}, InSync: []wire.BrokerID{1}})
		partitions[i].Store(p)
	}
	for range 100 { // the first batches do not go through the write-ahead logs, since these have no file yet
		done := make(chan []Outcome, 1)
		w := NewProduceWait(len(partitions), func(o []Outcome) { done <- o })
		for i := range partitions {
			partitions[i].Load().Append(w, i, AcksAll, storage.Append{Batches: oneRecord(t, 0, 0)})
		}
		w.Start(5*time.Second, false)
		for i, o := range <-done {
			if o.Code != wire.ErrNone {
				t.Fatalf("partition %d got %v, want no error", i, o.Code)
			}
		}
	}
}

// Each time, the trouble ends between the first and the second batch of a new producer.
func TestNoBatchOvertakesOneThatThePartitionHasRefused(t *testing.T) {
	p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
	p.Lead(ledByBroker1(1, 0, 1))
	send := func(sequence wire.Sequence, want wire.ErrorCode) {
		t.Helper()
		var b batch.Builder
		b.Reset(batch.Template{Idempotent: true, ProducerID: 7, BaseSequence: sequence})
		if err := b.Append(1, nil, nil, nil); err != nil {
			t.Fatal(err)
		}
		h, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		code := make(chan wire.ErrorCode, 1)
		w := NewProduceWait(1, func(o []Outcome) { code <- o[0].Code })
		p.Append(w, 0, AcksAll, storage.Append{Batches: h, AwaitsEarlierBatches: true})
		w.Start(time.Minute, false)
		expectOutcome(t, code, want)
	}
	for range 2 {
		p.tiering.IsShortOfRoom.Store(true)
		send(0, wire.ErrKafkaStorageError)
		p.tiering.IsShortOfRoom.Store(false)
		send(1, wire.ErrNotEnoughReplicas)
	}
	p.Follow(2, 2, true, false)
	p.Lead(ledByBroker1(3, 1, 1))
	send(1, wire.ErrNotEnoughReplicas)
	send(0, wire.ErrNone)
	send(1, wire.ErrNone)
}
