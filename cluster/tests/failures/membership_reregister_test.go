package failures

import (
	"context"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A broker may have to register again while it runs, and then gets another broker epoch. Partition
// leaders drop what they know of its synced offsets. No records are written after that, so the
// broker has no new sync to report. Its replica must return to the ISR nevertheless.
func TestAnIdleReplicaReturnsToTheISRAfterItsBrokerRegisteredAgain(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartNodes(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	topic := wire.UUID{1}
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "t", Partitions: -1, Replicas: -1, ID: topic, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{1, 2, 3}}}})
	if err := nodes[0].Metadata().WaitPublished(ctx, nodes[0].Metadata().Image().Index()); err != nil {
		t.Fatal(err)
	}
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(1, nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	outcome := make(chan replica.Outcome, 1)
	w := replica.NewProduceWait(1, func(o []replica.Outcome) { outcome <- o[0] })
	nodes[0].Partitions().PartitionByName("t", 0).Append(w, 0, replica.AcksAll, storage.Append{Batches: records})
	w.Start(20*time.Second, false)
	if o := <-outcome; o.Code != wire.ErrNone {
		t.Fatalf("append: %s, %v", o.Code, o.Err)
	}

	// Here the controller registers broker 3 once more. This could also happen if a copy of the
	// broker's own registration request arrived late. The broker does not know the new epoch. So
	// its next heartbeat is refused, and it registers again.
	var before, unknownEpoch wire.BrokerEpoch
	err = nodes[0].Controller().Change(ctx, func(m *metadata.Image) []metadata.Record {
		before = m.Broker(3).Epoch
		records, _, refusal := control.Register(m, m.Broker(3).RegisterBroker, control.Damage{})
		if refusal != nil {
			t.Error(refusal)
		}
		return records
	})
	if err != nil {
		t.Fatal(err)
	}
	unknownEpoch = nodes[0].Metadata().Image().Broker(3).Epoch
	start := time.Now()
	nodetest.AwaitPartition(t, ctx, nodes[0], topic, "the replica of broker 3 is in sync again", func(p metadata.PartitionInfo) bool {
		return nodes[2].Agent().Epoch() >= unknownEpoch && len(p.ISR) == 3
	})
	t.Logf("broker 3 had epoch %d, then %d, and was in sync again with epoch %d after %s", before, unknownEpoch, nodes[2].Agent().Epoch(), time.Since(start))
}
