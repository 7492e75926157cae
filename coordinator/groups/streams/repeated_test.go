package streams

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire/message"
)

// Otherwise a topology of 500 KB makes a response of a gigabyte.
func TestARepeatedSourceIsListedOnce(t *testing.T) {
	a := newApp(t, 0, 2)
	a.sent.Subtopologies[0].SourceTopics = slices.Repeat([]string{"in0"}, 1000)
	in := a.start("a", -1)
	in.join.UserEndpoint = &message.StreamsGroupHeartbeatRequestEndpoint{Host: "a"}
	a.beat("a")
	if n := len(in.last.PartitionsByUserEndpoint[0].ActivePartitions); n != 1 {
		t.Errorf("the endpoint has the topic %d times, want once", n)
	}
	if n := len(a.Assignments(a.topics)[0]); n > 100 {
		t.Errorf("the assignment of two partitions has %d bytes", n)
	}
}
