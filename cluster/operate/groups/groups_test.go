package groups

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The partitions of a group include those that only have a committed offset, and those that are
// only assigned to a member. The lag is there if the committed offset and the end are known.
func TestGroupPartitions(t *testing.T) {
	committed := newOffsetResponses(kadm.Offset{Topic: "b", Partition: 0, At: 5}, kadm.Offset{Topic: "a", Partition: 2, At: 7}, kadm.Offset{Topic: "a", Partition: 3, At: -1})
	members := []GroupMember{{Member: "m", Assignment: map[string][]int32{"a": {2, 10}}}}
	ends := map[operate.TopicPartition]operate.ListedOffset{{Topic: "a", Partition: 2}: {Offset: 10}, {Topic: "a", Partition: 10}: {Offset: 4}, {Topic: "b", Partition: 0}: {Err: errors.New("no leader")}}
	partitions := GroupPartitions(committed, members)
	for i := range partitions {
		partitions[i].setEnd(ends[partitions[i].At()])
	}
	text := func(n *int64) string {
		if n == nil {
			return "-"
		}
		return fmt.Sprint(*n)
	}
	got := ""
	for _, p := range partitions {
		got += fmt.Sprintf("%s-%d committed %s end %s lag %s owner %q\n", p.Topic, p.Partition, text(p.Committed), text(p.End), text(p.Lag), p.Owner)
	}
	const want = `a-2 committed 7 end 10 lag 3 owner "m"
a-10 committed - end 4 lag - owner "m"
b-0 committed 5 end - lag - owner ""
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
