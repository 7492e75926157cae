package failures

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// commitOffset commits offset n of partition t-0 for the group g.
func commitOffset(t *testing.T, c *kgo.Client, n int64) {
	t.Helper()
	var o kadm.Offsets
	o.AddOffset("t", 0, n, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(nodetest.Context(t), "g", o); err != nil {
		t.Fatal(err)
	}
}

// committedOffset returns the offset of partition t-0 that the group g has committed.
func committedOffset(t *testing.T, c *kgo.Client) int64 {
	t.Helper()
	o, err := kadm.NewClient(c).FetchOffsets(nodetest.Context(t), "g")
	if err != nil {
		t.Fatal(err)
	}
	return o["t"][0].At
}

// A single broker creates the topic __consumer_offsets with one replica. The topic gets further
// replicas when other brokers join. So the committed offsets survive the loss of the first broker.
func TestTheOffsetsTopicGetsReplicasAsBrokersJoin(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, map[string]string{"offsets.topic.num.partitions": "3"})
	nodetest.CreateTopic(t, a, "t", 1, nil)
	c := nodetest.Client(t, a)
	commitOffset(t, c, 7)
	b := a.Join(nil)
	d := a.Join(nil)
	clientOfB := nodetest.Client(t, b)
	wait.Until(t, "each partition has three replicas in sync", func() bool {
		list := nodetest.Partitions(t, clientOfB, "__consumer_offsets")
		return !slices.ContainsFunc(list, func(p nodetest.Partition) bool { return len(p.Replicas) != 3 || len(p.ISR) != 3 })
	})
	if n := committedOffset(t, c); n != 7 {
		t.Fatalf("the committed offset is %d, want 7", n)
	}
	a.Stop()
	c = nodetest.Client(t, d)
	if n := committedOffset(t, c); n != 7 {
		t.Fatalf("without the first broker the committed offset is %d, want 7", n)
	}
	commitOffset(t, c, 8)
	if n := committedOffset(t, nodetest.Client(t, b)); n != 8 {
		t.Fatalf("the committed offset is %d, want 8, which was committed without the first broker", n)
	}
}

// If a broker does not come back, its replicas are re-created on other brokers.
func TestReplicasOfALostBrokerAreRecreated(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := map[string]string{"cluster.replica.rebuild.ms": "500", "broker.session.timeout.ms": "1500", "broker.heartbeat.interval.ms": "300"}
	a := kraftgotest.Start(t, settings)
	nodes := []*kraftgotest.Node{a, a.Join(nil), a.Join(nil), a.Join(nil)}
	nodetest.CreateReplicated(t, a, "t", 8, nil)
	c := nodetest.Client(t, a)
	nodetest.ProduceNumbered(t, c, "t", 0, 1000)
	nodes[3].Stop()
	wait.Until(t, "all partitions have three replicas in sync on the remaining brokers", func() bool {
		return !slices.ContainsFunc(nodetest.Partitions(t, c, "t"), func(p nodetest.Partition) bool {
			return slices.Contains(p.Replicas, 4) || len(p.Replicas) != 3 || len(p.ISR) != 3
		})
	})
	// After this stop, two nodes still run. Each of them has a replica of every partition already.
	// So the replicas of the stopped node are not re-created.
	nodes[2].Stop()
	nodetest.ProduceNumbered(t, c, "t", 1000, 1000)
	nodetest.ConsumeFromStart(t, nodetest.Client(t, nodes[1], kgo.ConsumeTopics("t")), 2000)
}
