package failures

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// Many Kafka clusters begin with broker id 0, so 0 must not mean "no broker". Broker 0 can found a
// cluster, lead partitions, stop, and return to the ISRs.
func TestBrokerZeroIsABrokerLikeOthers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := kraftgotest.Start(t, map[string]string{"broker.id": "0"})
	anyID := map[string]string{"broker.id": "-1"} // the controller chooses the id
	nodes := []*kraftgotest.Node{a, a.Join(anyID), a.Join(anyID)}
	for i, n := range nodes {
		if n.Broker() != int32(i) {
			t.Fatalf("nodes[%d] got broker id %d, want %d", i, n.Broker(), i)
		}
		wait.Until(t, "there are three voters", func() bool { return slices.Equal(nodetest.Voters(t, n), []int32{0, 1, 2}) })
	}
	nodetest.CreateReplicated(t, nodes[1], "t", 6, nil)
	c := nodetest.Client(t, nodes[1])
	nodetest.ProduceNumbered(t, c, "t", 0, 200)
	a.Stop()
	nodetest.ProduceNumbered(t, c, "t", 200, 200)
	a.Restart()
	wait.Until(t, "broker 0 is in sync", func() bool {
		return !slices.ContainsFunc(nodetest.Partitions(t, c, "t"), func(p nodetest.Partition) bool { return len(p.ISR) < 3 })
	})
	if _, err := kadm.NewClient(c).ElectLeaders(nodetest.Context(t), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}, 1: {}, 2: {}, 3: {}, 4: {}, 5: {}}}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "each of the three brokers leads partitions again", func() bool { return nodetest.CountLeaders(nodetest.Partitions(t, c, "t")) == 3 })
	nodetest.ConsumeFromStart(t, nodetest.Client(t, a, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())), 400)
}

// Three nodes form one cluster. Each node has the others in its metadata, serves admin requests,
// and leads its share of the partitions. A client can begin with any node, to produce and to
// consume.
func TestThreeNodesAreOneCluster(t *testing.T) {
	t.Parallel()
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "broker "+fmt.Sprint(n.Broker())+" reports three voters", func() bool { return slices.Equal(nodetest.Voters(t, n), []int32{1, 2, 3}) })
	}
	for i, n := range nodes {
		if n.Broker() != int32(i+1) {
			t.Fatalf("nodes[%d] got broker id %d, want %d", i, n.Broker(), i+1)
		}
		c := nodetest.Client(t, n)
		topic := fmt.Sprintf("created-by-%d", n.Broker())
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		if _, err := kadm.NewClient(c).CreateTopic(ctx, 6, 1, nil, topic); err != nil {
			t.Fatalf("create a topic through broker %d: %v", i+1, err)
		}
		cancel()
		for _, other := range nodes {
			wait.Until(t, fmt.Sprintf("broker %d sees three brokers that lead two partitions each", other.Broker()), func() bool {
				meta, err := kadm.NewClient(nodetest.Client(t, other)).Metadata(nodetest.Context(t), topic)
				if err != nil {
					t.Fatal(err)
				}
				leaders := map[int32]int{}
				for _, p := range meta.Topics[topic].Partitions {
					leaders[p.Leader]++
				}
				return len(meta.Brokers) == 3 && leaders[1] == 2 && leaders[2] == 2 && leaders[3] == 2
			})
		}
		nodetest.ProduceNumbered(t, c, topic, 0, 300)
		next := nodes[(i+1)%3]
		nodetest.ConsumeFromStart(t, nodetest.Client(t, next, kgo.ConsumeTopics(topic), kgo.ConsumerGroup("g"+topic)), 300)
	}
}
