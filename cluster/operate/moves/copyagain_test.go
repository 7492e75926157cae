package moves

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestCopyAgainKeepsEnoughReplicas(t *testing.T) {
	at := operate.TopicPartition{Topic: "t", Partition: 0}
	s := &operate.Survey{Brokers: []*operate.Broker{{ID: 1, State: operate.StateAlive}, {ID: 2, State: operate.StateAlive}, {ID: 3, State: operate.StateAlive, Cordoned: true}, {ID: 4, State: operate.StateFenced}}}
	for _, c := range []struct {
		broker, source int32
		inSync         []int32
		minInSync      int
		isMoving       bool
		want           string
	}{
		{2, operate.NoBroker, []int32{1, 2, 3}, 2, false, "from 1"},
		{1, operate.NoBroker, []int32{1, 2, 3}, 2, false, "from 2"},
		{1, 3, []int32{1, 2, 3}, 2, false, "from 3"},
		{1, 1, []int32{1, 2, 3}, 2, false, "cannot be copied from broker 1"},
		{1, operate.NoBroker, []int32{1, 2, 3}, 2, true, "is being moved"},
		{1, operate.NoBroker, []int32{1}, 1, false, "no other replica"},
		{1, operate.NoBroker, []int32{1, 2, 4}, 2, false, "min.insync.replicas=1"},
		{1, operate.NoBroker, []int32{1, 2}, 1, false, "on broker 3 is down or not in sync"},
		{3, operate.NoBroker, []int32{1, 2, 3}, 1, false, "cordoned"},
		{4, operate.NoBroker, []int32{1, 2, 3}, 1, false, "is down"},
		{5, operate.NoBroker, []int32{1, 2, 3}, 1, false, "has no replica"},
	} {
		replicas := []int32{1, 2, 3}
		if c.broker == 4 || slices.Contains(c.inSync, 4) {
			replicas = append(replicas, 4)
		}
		states := operate.PartitionStates{Partitions: map[operate.TopicPartition]operate.Partition{at: {Leader: 1, Replicas: replicas, InSync: c.inSync}}}
		if c.isMoving {
			states.Reassignments = map[operate.TopicPartition]operate.Reassignment{at: {}}
		}
		run := copyRun{at: at, broker: c.broker, source: c.source}
		err := run.check(s, states, c.minInSync)
		got := fmt.Sprint("from ", run.source)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
