package failures

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// Any broker accepts requests to start and to list a reassignment. While the broker of the new
// replica is down, the reassignment stays pending, also if the controller changes. It ends when the
// new replica is in sync.
func TestReassignmentOutlivesTheController(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartNodes(t, 5)
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	topic := wire.UUID{2}
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "t", Partitions: -1, Replicas: -1, ID: topic, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{2, 3}}}})
	settings, dir := nodes[4].Config.Settings, nodes[4].Config.Data
	nodetest.StopNodeAt(t, nodes, 4)
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[2].Address().Client), kgo.AlwaysRetryEOF())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	adm := kadm.NewClient(client)
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign("t", 0, []int32{5, 3})
	answers, err := adm.AlterPartitionAssignments(ctx, req)
	if err != nil || answers.Error() != nil {
		t.Fatalf("start a reassignment: got errors %v and %v, want none", err, answers.Error())
	}
	// The first node is the controller, since it has founded the cluster.
	nodetest.StopNodeAt(t, nodes, 0)
	var list kadm.ListPartitionReassignmentsResponses
	for len(list) == 0 {
		if list, err = adm.ListPartitionReassignments(ctx, kadm.TopicsSet{"t": {0: {}}}); err != nil {
			t.Fatal(err)
		}
	}
	r := list["t"][0]
	if !slices.Equal(r.Replicas, []int32{5, 3, 2}) || !slices.Equal(r.AddingReplicas, []int32{5}) || !slices.Equal(r.RemovingReplicas, []int32{2}) {
		t.Fatalf("the reassignment is %+v, want that it adds broker 5 and removes broker 2", r)
	}
	if topics, err := operate.NewClient(client).Topics(ctx); err != nil || len(topics) != 1 || topics[0].Replicas != 2 {
		t.Errorf("the topics are %+v, %v; want 2 replicas, although the partition has 3 during its move", topics, err)
	}
	if s := nodes[1].Partitions().Summary(); s.Leading != 1 || s.UnderReplicated != 0 {
		t.Errorf("the summary is %+v; want no under-replicated partition, since a replica that is being added does not count", s)
	}
	if nodes[4], err = nodetest.StartWithHooks(ctx, cluster.Config{Data: dir, Settings: settings}, nodetest.Hooks{}); err != nil {
		t.Fatal(err)
	}
	nodetest.AwaitPartition(t, ctx, nodes[1], topic, "the reassignment ends", func(p metadata.PartitionInfo) bool { return !p.Reassigning() })
	p := nodes[1].Metadata().Image().TopicByID(topic).Partitions[0]
	if p.Leader != 5 || !slices.Equal(p.Replicas, []wire.BrokerID{5, 3}) || len(p.ISR) != 2 {
		t.Fatalf("the partition is %+v, want replicas 5 and 3 in sync, led by 5", p)
	}
	if all, unclean := nodes[1].Placement().Elections(); all != 1 || unclean != 0 {
		t.Errorf("%d elections, %d of them unclean; want 1 and 0", all, unclean)
	}
	if list, err = adm.ListPartitionReassignments(ctx, kadm.TopicsSet{"t": {0: {}}}); err != nil || len(list) != 0 {
		t.Fatalf("reassignments %+v, %v; want none", list, err)
	}
	for exists := true; exists; exists = nodes[1].Storage().Log(wire.TopicIDPartition{Topic: topic}) != nil {
		if ctx.Err() != nil {
			t.Fatal("the log directory still has the replica that moved away")
		}
	}
}

// A broker that was fenced comes back. Soon after its replicas are in sync again, it leads the
// partitions whose preferred leader it is.
func TestPreferredLeadersComeBack(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartNodes(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	interval := "1"
	topic := wire.UUID{3}
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "t", Partitions: -1, Replicas: -1, ID: topic, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{3, 1, 2}}}})
	err := nodes[0].Controller().Change(ctx, func(m *metadata.Image) []metadata.Record {
		return append(control.Fence(m, 3, false), &metadata.ConfigRecord{
			Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: "leader.imbalance.check.interval.seconds", Value: &interval,
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.AwaitPartition(t, ctx, nodes[1], topic, "another broker leads", func(p metadata.PartitionInfo) bool { return p.LeaderEpoch > 0 })
	nodetest.AwaitPartition(t, ctx, nodes[1], topic, "broker 3 leads again, with all replicas in sync", func(p metadata.PartitionInfo) bool { return p.Leader == 3 && len(p.ISR) == 3 })
}
