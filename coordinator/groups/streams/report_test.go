package streams

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// A report is sorted on the goroutine that serves all groups of a partition.
func TestAReportOfTooManyTasksIsRefused(t *testing.T) {
	for n, isValid := range map[int]bool{MaxTasks: true, MaxTasks + 1: false} {
		q := &heartbeat{GroupID: "g", MemberID: "a", MemberEpoch: 2, ActiveTasks: []sentTasks{}, WarmupTasks: []sentTasks{}}
		q.StandbyTasks = []sentTasks{{SubtopologyID: "0", Partitions: make([]wire.Partition, n-1)}, {SubtopologyID: "1", Partitions: []wire.Partition{0}}}
		if refusal := Validate(q); (refusal == nil) != isValid {
			t.Errorf("a report of %d tasks gets %v", n, refusal)
		}
	}
}
