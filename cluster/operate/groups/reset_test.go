package groups

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// newOffsetResponses makes a response to a request for a group's committed offsets. The response
// has the given offsets.
func newOffsetResponses(at ...kadm.Offset) kadm.OffsetResponses {
	out := kadm.OffsetResponses{}
	for _, o := range at {
		out.Add(kadm.OffsetResponse{Offset: o})
	}
	return out
}

// The plan of a reset has the chosen partitions, sorted, each with the offset that was committed
// before.
func TestOffsetChanges(t *testing.T) {
	offsets := operate.PartitionOffsets{"u": {0: 1}, "t": {1: 11, 0: 10, 2: 12}}
	committed := newOffsetResponses(kadm.Offset{Topic: "t", Partition: 0, At: 3}, kadm.Offset{Topic: "t", Partition: 1, At: -1})
	for _, c := range []struct {
		partitions []int32
		want       string
	}{
		{want: "t-0 3->10 t-1 none->11 t-2 none->12 u-0 none->1 "},
		{partitions: []int32{0}, want: "t-0 3->10 u-0 none->1 "},
		{partitions: []int32{2, 1}, want: "t-1 none->11 t-2 none->12 "},
	} {
		got := ""
		for _, o := range newOffsetChanges(offsets, committed, c.partitions) {
			before := "none"
			if o.Committed != nil {
				before = fmt.Sprint(*o.Committed)
			}
			got += fmt.Sprintf("%s-%d %s->%d ", o.Topic, o.Partition, before, o.New)
		}
		if got != c.want {
			t.Errorf("partitions %v: got %s, want %s", c.partitions, got, c.want)
		}
	}
}
