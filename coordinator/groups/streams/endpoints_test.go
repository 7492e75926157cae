package streams

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The Java client takes the number of active partitions in the table for the topic's partition count.
func TestTheEndpointsHaveEachPartitionOnceDuringARebalance(t *testing.T) {
	a := newApp(t, 0, 6)
	tables := map[string][]endpointPartitions{} // the last one that each member has got
	beat := func(ids ...string) {
		t.Helper()
		for _, id := range ids {
			if a.instances[id] == nil {
				a.start(id, -1).join.UserEndpoint = &message.StreamsGroupHeartbeatRequestEndpoint{Host: id, Port: 1}
			}
			if a.beat(id); a.instances[id].last.PartitionsByUserEndpoint != nil {
				tables[id] = a.instances[id].last.PartitionsByUserEndpoint
			}
			var got []wire.Partition
			for _, endpoint := range tables[id] {
				for _, topic := range endpoint.ActivePartitions {
					got = append(got, topic.Partitions...)
				}
			}
			if slices.Sort(got); !slices.Equal(got, []wire.Partition{0, 1, 2, 3, 4, 5}) {
				t.Fatalf("%s has the active partitions %v, want each of six once: %v", id, got, tables[id])
			}
		}
	}
	beat("a", "a", "b", "a", "a", "a", "c", "a", "b", "a", "b", "c", "b", "c")
	a.stop("b")
	beat("a", "a", "c")
	epoch := a.endpointsEpoch()
	a.Group = a.store.load(a.step)
	if a.currentLayout(a.topics); a.endpointsEpoch() != epoch {
		t.Errorf("a new coordinator has the epoch %d, want %d", a.endpointsEpoch(), epoch)
	}
}
