package failures

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// A partition leader on any node can propose a new ISR to the controller. When the node gets the
// response, its own metadata has the new ISR. A proposal with an earlier broker epoch is refused.
func TestLeadersAlterTheirISR(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartNodes(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	topic := wire.UUID{1}
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "t", Partitions: 3, Replicas: 3, ID: topic})
	for _, n := range nodes {
		if err := n.Metadata().WaitPublished(ctx, nodes[0].Metadata().Image().Index()); err != nil {
			t.Fatal(err)
		}
		self := n.Dir().Broker
		// Each of the three brokers leads one of the three partitions. The variable i is the number
		// of the one that this node leads.
		i := slices.IndexFunc([]wire.Partition{0, 1, 2}, func(p wire.Partition) bool { return n.Metadata().Image().TopicByID(topic).Partitions[p].Leader == self })
		before := n.Metadata().Image().TopicByID(topic).Partitions[i]
		// In the proposed ISR, -1 stands for any epoch of the broker.
		request := lifecycle.AlterPartitionRequest{Broker: self, Epoch: n.Metadata().Image().Broker(self).Epoch, Partitions: []control.AlterISR{{
			Topic: topic, Partition: wire.Partition(i), LeaderEpoch: before.LeaderEpoch, PartitionEpoch: before.Epoch, ISR: []control.ISRMember{{Broker: self, Epoch: -1}},
		}}}
		response, err := n.Calls().AlterPartition(ctx, request)
		if err != nil {
			t.Fatal(err)
		}
		got := n.Metadata().Image().TopicByID(topic).Partitions[i]
		result := response.Partitions[0]
		if result.Code != wire.ErrNone || result.PartitionEpoch != before.Epoch+1 || got.Epoch < result.PartitionEpoch || !slices.Equal(result.ISR, []wire.BrokerID{self}) {
			t.Fatalf("the response is %+v, and the partition on this node %+v; want the new ISR and epoch in both", result, got)
		}
		request.Epoch--
		var refusal *control.Refusal
		if _, err = n.Calls().AlterPartition(ctx, request); !errors.As(err, &refusal) || refusal.Code != wire.ErrStaleBrokerEpoch {
			t.Fatalf("a proposal with an earlier broker epoch returned %v, want a refusal with code %d", err, wire.ErrStaleBrokerEpoch)
		}
	}
}
