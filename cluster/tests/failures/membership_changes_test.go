package failures

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// metadataCopy is a copy of a node's metadata. A test applies commands to it that the node does not
// get, and then gives the node the result as a snapshot.
type metadataCopy struct {
	t *testing.T
	*metadata.State
}

// copyMetadata returns a copy of the present metadata of n.
func copyMetadata(t *testing.T, n *nodetest.HookedNode) metadataCopy {
	t.Helper()
	var snapshot bytes.Buffer
	if _, err := n.Metadata().Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	s, err := metadata.ReadSnapshot(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	return metadataCopy{t, s}
}

// apply applies records to the copy, as one command.
func (a metadataCopy) apply(records ...metadata.Record) {
	a.t.Helper()
	m := a.Image()
	if applied, err := a.Apply(m.Index()+1, m.Term(), metadata.Command{Term: m.Term(), Records: records}); !applied || err != nil {
		a.t.Fatalf("apply a command: applied %t, %v", applied, err)
	}
}

// restoreTo replaces the metadata of n by a snapshot of the copy, and waits until the new metadata
// has taken effect on n.
func (a metadataCopy) restoreTo(ctx context.Context, n *nodetest.HookedNode) {
	a.t.Helper()
	var snapshot bytes.Buffer
	if _, err := a.Snapshot().WriteTo(&snapshot); err != nil {
		a.t.Fatal(err)
	}
	if err := n.Metadata().Restore(&snapshot); err != nil {
		a.t.Fatal(err)
	}
	if err := n.Metadata().WaitPublished(ctx, a.Image().Index()); err != nil {
		a.t.Fatal(err)
	}
}

// A broker that is too far behind gets a snapshot of the metadata instead of the commands that it
// lacks. The snapshot must change the broker's replicas as these commands would. Otherwise the
// broker would go on leading and following partitions that other brokers lead by now.
func TestASnapshotChangesReplicasAsCommandsDo(t *testing.T) {
	t.Parallel()
	n := nodetest.StartNodes(t, 1)[0]
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	// The topic "recreated" is first created with the id in the variable deleted. Then it is
	// deleted, and created again with the id in the variable recreated.
	kept, moved, deleted, recreated := wire.UUID{1}, wire.UUID{2}, wire.UUID{3}, wire.UUID{4}
	onThisBroker := func(name string, id wire.UUID) control.NewTopic {
		return control.NewTopic{Name: name, Partitions: -1, Replicas: -1, ID: id, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{1}}}}
	}
	nodetest.CreateAtController(t, ctx, n, onThisBroker("kept", kept))
	nodetest.CreateAtController(t, ctx, n, onThisBroker("moved", moved))
	nodetest.CreateAtController(t, ctx, n, onThisBroker("recreated", deleted))
	before := n.Metadata().Image()
	if err := n.Metadata().WaitPublished(ctx, before.Index()); err != nil {
		t.Fatal(err)
	}

	ahead := copyMetadata(t, n)
	bytesMax := "12345"
	ahead.apply(
		&metadata.RemoveTopic{Topic: deleted},
		&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "kept"}, Name: "max.message.bytes", Value: &bytesMax},
		&metadata.PartitionChange{Topic: kept, ISR: []wire.BrokerID{1}, Leader: 1, BumpLeaderEpoch: true},
		&metadata.PartitionChange{Topic: moved, ISR: []wire.BrokerID{7}, Leader: 7, BumpLeaderEpoch: true, Replicas: []wire.BrokerID{7}},
	)
	records, results := control.CreateTopics(ahead.Image(), control.TopicRules{MaxPartitions: 100}, []control.NewTopic{onThisBroker("recreated", recreated)})
	if results[0].Refusal != nil {
		t.Fatal(results[0].Refusal)
	}
	ahead.apply(records...)
	ahead.restoreTo(ctx, n)

	for _, id := range []wire.UUID{moved, deleted} {
		key := wire.TopicIDPartition{Topic: id}
		if n.Partitions().Partition(key) != nil || n.Storage().Log(key) != nil {
			t.Errorf("the broker still has the replica of topic %s, which was deleted or moved away", id)
		}
	}
	for name, id := range map[string]wire.UUID{"kept": kept, "recreated": recreated} {
		p := n.Partitions().PartitionByName(name, 0)
		if p == nil || p.ID.Topic != id {
			t.Errorf("partition %s-0 is %v, want one of topic %s", name, p, id)
			continue
		}
		want := ahead.Image().TopicByID(id).Partitions[0].LeaderEpoch
		if d := p.Describe(); d.Role != "leader" || d.LeaderEpoch != want {
			t.Errorf("%s has role %s in leader epoch %d, want leader in epoch %d", name, d.Role, d.LeaderEpoch, want)
		}
		if n.Storage().Log(p.ID) == nil {
			t.Errorf("the log directory has no replica of %s", name)
		}
	}
	if p := n.Partitions().PartitionByName("kept", 0); p != nil && p.Settings().MaxMessageBytes != 12345 {
		t.Errorf("max.message.bytes is %d, want 12345", p.Settings().MaxMessageBytes)
	}
}

// A snapshot may change the ISR of a partition and its min.insync.replicas. The leader must apply
// both changes at once. If it combined the new ISR with the old minimum, even for a moment, it
// could acknowledge records that too few replicas have.
func TestASnapshotAppliesISRAndMinimumTogether(t *testing.T) {
	t.Parallel()
	n := nodetest.StartNodes(t, 1)[0]
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	topic := wire.UUID{1}
	nodetest.CreateAtController(t, ctx, n, control.NewTopic{Name: "t", Partitions: -1, Replicas: -1, ID: topic, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{1}}}})
	if err := n.Metadata().WaitPublished(ctx, n.Metadata().Image().Index()); err != nil {
		t.Fatal(err)
	}
	minInSync := func(value string) *metadata.ConfigRecord {
		return &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}, Name: "min.insync.replicas", Value: &value}
	}
	replicas := []wire.BrokerID{1, 7}
	ahead := copyMetadata(t, n)
	ahead.apply(minInSync("1"), &metadata.PartitionChange{Topic: topic, ISR: replicas, Leader: 1, BumpLeaderEpoch: true, Replicas: replicas})
	ahead.restoreTo(ctx, n)
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(1, nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	p := n.Partitions().PartitionByName("t", 0)
	if _, code, err := p.Log().AppendAsLeader(storage.Append{Batches: records, LeaderEpoch: ahead.Image().TopicByID(topic).Partitions[0].LeaderEpoch}); code != wire.ErrNone || err != nil {
		t.Fatalf("append a record: got %s, %v; want no error", code, err)
	}
	if err := p.Log().Sync(); err != nil {
		t.Fatal(err)
	}
	p.Reconsider()
	if p.HighWatermark() != 0 {
		t.Fatalf("the high watermark is %d; want 0, since broker 7 has no record", p.HighWatermark())
	}
	ahead.apply(minInSync("2"), &metadata.PartitionChange{Topic: topic, ISR: replicas[:1], ELR: replicas[1:], Leader: 1})
	ahead.restoreTo(ctx, n)
	if p.HighWatermark() != 0 {
		t.Errorf("the high watermark is %d; want 0, since one replica is in sync and two are required", p.HighWatermark())
	}
	ahead.apply(minInSync("1"))
	ahead.restoreTo(ctx, n)
	if p.HighWatermark() != 1 {
		t.Errorf("the high watermark is %d; want 1, since as many replicas are in sync as are required", p.HighWatermark())
	}
}
