package moves

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The progress of a run counts the bytes of complete and waiting moves too.
func TestProgressCountsAllMoves(t *testing.T) {
	var list []Assignment
	sizes := operate.ReplicaSizes{}
	for p := range int32(3) {
		list = append(list, Assignment{Topic: "t", Partition: p, Replicas: []int32{1, 2}})
		sizes[list[p].at()] = map[int32]int64{1: 1000}
	}
	run, start := &moveRun{total: 3, tally: newMoveTally(list, sizes)}, time.Unix(0, 0)
	for _, step := range []struct {
		seconds, moved      int
		size, copied        int64 // of the partition under way
		wantCopied, wantAll int64
		wantSecondsLeft     int
	}{
		{0, 0, 1000, 0, 0, 3000, 0},
		{5, 0, 1000, 500, 500, 3000, 25},
		{12, 1, 1000, 200, 1200, 3000, 18},
		{100, 1, 1000, 200, 1200, 3000, 0},   // nothing for more than a minute
		{200, 2, 2000, 200, 2200, 4000, 180}, // the partition has grown
	} {
		at := list[step.moved].at()
		run.moved, run.underWay, run.waiting = step.moved, list[step.moved:step.moved+1], list[step.moved+1:]
		got := run.measuredProgress(start.Add(time.Duration(step.seconds)*time.Second), operate.ReplicaSizes{at: {1: step.size, 2: step.copied}},
			map[operate.TopicPartition]operate.Reassignment{at: {Replicas: []int32{1, 2}, Adding: []int32{2}}})
		want := MoveProgress{Moved: step.moved, Total: 3, UnderWay: 1, Copied: step.copied, TotalBytes: step.size,
			AllCopied: step.wantCopied, AllBytes: step.wantAll, TimeLeft: time.Duration(step.wantSecondsLeft) * time.Second}
		if got != want {
			t.Errorf("after %d s: got %+v, want %+v", step.seconds, got, want)
		}
	}
}
