package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestDelayedRemovalsGiveOneNoteForEachBroker(t *testing.T) {
	s := healthyCluster()
	s.Brokers[2].State = operate.StateFenced
	dir := operate.LogDir{Broker: 1}
	for i := range int32(1000) {
		reason := fmt.Sprintf("broker 2 has not compacted its replica up to offset %d", i)
		if i%2 == 0 {
			reason += fmt.Sprintf(", and broker 3 has not compacted its replica up to offset %d", i)
		}
		dir.RemovalDelays = append(dir.RemovalDelays, operate.PartitionFault{TopicPartition: operate.TopicPartition{Topic: "t", Partition: i}, Reason: reason})
	}
	notes := Assess(s, nil, []operate.LogDir{dir}).Notes
	if len(notes) != 2 {
		t.Fatalf("got the notes %q, want two", textsOf(notes))
	}
	for i, want := range []struct {
		partitions int
		next       string
	}{{1000, "log.cleaner.threads"}, {500, "start it"}} {
		if n := notes[i]; n.Kind != operate.RemovalDelayed || n.Broker != int32(i+2) || len(n.Partitions) != want.partitions || !strings.Contains(n.Next, want.next) {
			t.Errorf("got %q of broker %d with the next step %q, want %+v", n.Text, n.Broker, n.Next, want)
		}
	}
}
