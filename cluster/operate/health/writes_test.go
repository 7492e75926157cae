package health

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// writeProblemsOf returns the reason for each partition that takes no records, and marks the brokers
// that are down. Three brokers are down here: broker 2 does not answer, broker 3 is fenced, and
// broker 4 is not registered.
func TestWriteProblems(t *testing.T) {
	s := healthyCluster()
	s.Brokers[1].Unreachable, s.Brokers[2].State = true, operate.StateFenced
	partitions := []kadm.PartitionDetail{
		{Topic: "t", Partition: 0, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}},
		{Topic: "t", Partition: 1, Leader: 1, Replicas: []int32{1, 3}, ISR: []int32{1}},
		{Topic: "t", Partition: 2, Leader: 2, Replicas: []int32{2, 1}, ISR: []int32{2}},
		{Topic: "t", Partition: 3, Leader: -1, Replicas: []int32{3, 4}},
	}
	for minInSync, want := range map[int]string{
		2: "t-1: 1 in sync, and min.insync.replicas is 2; replicas on broker 1, 3 (down)\n" +
			"t-2: the leader, broker 2 at host:9002, does not answer\n" +
			"t-3: no leader; replicas on broker 3 (down), 4 (down)",
		0: "t-2: the leader, broker 2 at host:9002, does not answer\n" +
			"t-3: no leader; replicas on broker 3 (down), 4 (down)",
	} {
		if got := strings.Join(textsOf(writeProblemsOf(&s, partitions, minInSync)), "\n"); got != want {
			t.Errorf("with min.insync.replicas %d: got\n%s\nwant\n%s", minInSync, got, want)
		}
	}
}

// If min.insync.replicas is higher than the number of replicas, all replicas are enough.
func TestAllReplicasAreEnoughForProducers(t *testing.T) {
	s := healthyCluster()
	p := kadm.PartitionDetail{Topic: "few", Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}}
	s.Topics["few"] = kadm.TopicDetail{Topic: "few", Partitions: kadm.PartitionDetails{0: p}}
	s.MinInSync = map[string]int{"few": 3}
	if got := writeProblemsOf(&s, []kadm.PartitionDetail{p}, 3); len(got) > 0 || isUnderMinISR(&s, operate.TopicPartition{Topic: "few"}) {
		t.Errorf("writeProblems returned %v, want no problem; and isUnderMinISR must return false", got)
	}
}
