package operate

import (
	"fmt"
	"strings"
	"testing"
)

func TestDelayedRemovalsGiveOneNoteForEachBroker(t *testing.T) {
	s := healthyCluster()
	s.Brokers[2].State = StateFenced
	dir := LogDir{Broker: 1}
	for i := range int32(1000) {
		reason := fmt.Sprintf("broker 2 has not compacted its replica up to offset %d", i)
		if i%2 == 0 {
			reason += fmt.Sprintf(", and broker 3 has not compacted its replica up to offset %d", i)
		}
		dir.RemovalDelays = append(dir.RemovalDelays, PartitionFault{TopicPartition{"t", i}, reason})
	}
	notes := AssessHealth(s, nil, []LogDir{dir}).Notes
	if len(notes) != 2 {
		t.Fatalf("got the notes %q, want two", textsOf(notes))
	}
	for i, want := range []struct {
		partitions int
		next       string
	}{{1000, "log.cleaner.threads"}, {500, "start it"}} {
		if n := notes[i]; n.Kind != RemovalDelayed || n.Broker != int32(i+2) || len(n.Partitions) != want.partitions || !strings.Contains(n.Next, want.next) {
			t.Errorf("got %q of broker %d with the next step %q, want %+v", n.Text, n.Broker, n.Next, want)
		}
	}
}

func TestOnlyAFinalizeThatPassesLevel3NeedsAComparison(t *testing.T) {
	for levels, want := range map[[2]int16]bool{{1, 2}: false, {1, 3}: true, {2, 3}: true, {2, 4}: true, {3, 3}: false, {3, 4}: false} {
		if got := (FinalizeResult{Was: levels[0], Level: levels[1]}).NeedsComparison(); got != want {
			t.Errorf("levels %v: got %t, want %t", levels, got, want)
		}
	}
}
