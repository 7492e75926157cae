package moves

import (
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The same replicas are throttled as by Kafka's kafka-reassign-partitions: those that a partition
// has, and those that it gets. If an earlier move of the partition is still under way, the replicas
// that this move adds count as replicas that the partition gets. Partition 1 gets no new replica,
// and is not throttled.
func TestReplicasOfMovesAreThrottled(t *testing.T) {
	at := func(p int32) operate.TopicPartition { return operate.TopicPartition{Topic: "t", Partition: p} }
	partitions := map[operate.TopicPartition]operate.Partition{at(0): {Replicas: []int32{2, 1}}, at(1): {Replicas: []int32{1, 2}}, at(10): {Replicas: []int32{1, 3, 4}}}
	reassignments := map[operate.TopicPartition]operate.Reassignment{at(10): {Replicas: []int32{1, 3, 4}, Adding: []int32{3, 4}}}
	moves := []Assignment{{Topic: "t", Partition: 10, Replicas: []int32{4, 5}}, {Topic: "t", Partition: 0, Replicas: []int32{3, 2}}, {Topic: "t", Partition: 1, Replicas: []int32{2, 1}}}
	got := newThrottle(moves, operate.PartitionStates{Partitions: partitions, Reassignments: reassignments})
	topic := got.topics["t"]
	if strings.Join(topic.leaders, ",") != "0:1,0:2,10:1" || strings.Join(topic.followers, ",") != "0:3,10:4,10:5" || !slices.Equal(got.brokers, []int32{1, 2, 3, 4, 5}) {
		t.Errorf("got leaders %v, followers %v and brokers %v; want leaders 0:1,0:2,10:1, followers 0:3,10:4,10:5 and brokers 1 to 5", topic.leaders, topic.followers, got.brokers)
	}
}

func TestTheThrottleOfThousandsOfPartitionsFitsIntoARequest(t *testing.T) {
	if got := joinThrottled(slices.Repeat([]string{"1234:1"}, 5000)); got != "*" {
		t.Errorf("got a value of %d bytes, want the one for all replicas", len(got))
	}
}
