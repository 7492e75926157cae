package moves

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// The estimate for a plan is the time of the broker that receives most. If fewer partitions are
// moved at a time than there are receiving brokers, the estimate is longer, since some of these
// brokers wait. Small partitions take time too, since only a batch of them is begun at a time.
func TestPlanEstimatesItsTime(t *testing.T) {
	// planOf returns a plan that moves partitions of a size from broker 1 to brokers 2 to 5 in
	// turn.
	planOf := func(partitions int, bytes int64) (p control.MovePlan) {
		for i := range partitions {
			to := wire.BrokerID(2 + i%4)
			p.Moves = append(p.Moves, control.Move{
				PartitionInPlan: control.PartitionInPlan{Topic: "t", Partition: wire.Partition(i), Replicas: []wire.BrokerID{1}, Bytes: bytes},
				To:              []wire.BrokerID{to}, BytesToCopy: bytes,
			})
		}
		return p
	}
	// A broker receives 50 MB/s, so it takes 20 s to copy a partition of 1 GB. Each batch of
	// maxSmallMoves partitions adds checkInterval, which is 0.5 s.
	for _, c := range []struct {
		partitions     int
		partitionBytes int64
		atATime        int     // 0: the default, which is 2
		want           float64 // seconds
	}{
		{partitions: 50, partitionBytes: 0, atATime: 2, want: 1},
		{partitions: 5000, partitionBytes: 0, atATime: 2, want: 25},
		{partitions: 4, partitionBytes: 1e9, atATime: 2, want: 41},
		{partitions: 4, partitionBytes: 1e9, atATime: 4, want: 21},
		{partitions: 4, partitionBytes: 1e9, atATime: 0, want: 41},
	} {
		const bytesPerSecond = 50e6
		if got := newPlan(planOf(c.partitions, c.partitionBytes)).EstimateSeconds(bytesPerSecond, c.atATime); math.Ceil(got) != c.want {
			t.Errorf("%d partitions of %d bytes, %d at a time: %g s, want %g when rounded up", c.partitions, c.partitionBytes, c.atATime, got, c.want)
		}
	}
}

// layoutOf returns a layout with the given number of brokers, and with a topic t that has one
// partition for each list of replicas. The brokers are alive, and their ids begin with 1.
func layoutOf(brokers int32, replicas ...[]int32) *Layout {
	l := &Layout{PartitionStates: operate.PartitionStates{Partitions: map[operate.TopicPartition]operate.Partition{}, Reassignments: map[operate.TopicPartition]operate.Reassignment{}}, ListsFenced: true}
	for id := int32(1); id <= brokers; id++ {
		l.Brokers = append(l.Brokers, &operate.Broker{ID: id, State: operate.StateAlive})
	}
	for i, list := range replicas {
		l.Partitions[operate.TopicPartition{Topic: "t", Partition: int32(i)}] = operate.Partition{Leader: list[0], Replicas: list, InSync: list}
	}
	return l
}

// A drain moves the replicas of its broker and no others, and also waits for moves off the broker
// that are under way. A replica that cannot move does not keep the others from moving.
func TestPlanOfADrain(t *testing.T) {
	l := layoutOf(4, []int32{1, 2}, []int32{2, 3}, []int32{3, 1, 4})
	at := operate.TopicPartition{Topic: "t", Partition: 2}
	l.Reassignments[at] = operate.Reassignment{Replicas: []int32{3, 1, 4}, Adding: []int32{4}, Removing: []int32{1}}
	d := l.planDrain(1)
	if d.stuckErr != nil || d.replicas != 2 || len(d.Moves) != 1 || d.Moves[0].Partition != 0 {
		t.Fatalf("%+v; want 2 replicas and a move of t:0", d)
	}
	if len(d.assignments) != 2 || !slices.Equal(d.assignments[1].Replicas, []int32{3, 4}) {
		t.Errorf("%+v, want also the move of t:2 that is under way", d.assignments)
	}

	everywhere := []int32{1, 2, 3, 4}
	l.Partitions[operate.TopicPartition{Topic: "wide", Partition: 0}] = operate.Partition{Leader: 1, Replicas: everywhere, InSync: everywhere}
	if d := l.planDrain(1); len(d.assignments) != 2 || d.stuckErr == nil || !strings.Contains(d.stuckErr.Error(), "1 replica of wide stays assigned to broker 1") {
		t.Errorf("with a topic on all brokers: moves %+v and error %v, want the same moves and an error that names the topic", d.assignments, d.stuckErr)
	}

	for _, b := range l.Brokers[1:] {
		b.Cordoned = true
	}
	if err := l.planDrain(1).stuckErr; err == nil || !strings.Contains(err.Error(), "cannot be emptied: there is no other broker that may be given replicas") {
		t.Errorf("with all other brokers cordoned: got %v, want a refusal", err)
	}
}

func TestAStuckDrainAdvisesAStepThatHelps(t *testing.T) {
	withCordoned := layoutOf(3, []int32{1, 2})
	withCordoned.Brokers[2].Cordoned = true
	for want, l := range map[string]*Layout{
		"Let another broker join": layoutOf(1, []int32{1}),
		"--replicas 1'":           layoutOf(2, []int32{1, 2}),
		"--replicas 3'":           layoutOf(4, []int32{1, 2, 3, 4}),
		"fenced or cordoned":      withCordoned,
	} {
		if err := l.planDrain(1).stuckErr; err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want a refusal that ends with %q", err, want)
		}
	}
}

// Every plan that spreads replicas over brokers or racks also replaces the replicas of removed
// brokers. If the cluster does not list fenced brokers, a broker that is not listed may come back.
// Its replicas then stay, unless the plan is to drain it.
func TestPlansReplaceRemovedBrokers(t *testing.T) {
	for _, c := range []struct {
		goals       Goals
		listsFenced bool
		want        bool // that t:0 leaves broker 9
	}{
		{goals: Goals{Spread: true}, listsFenced: true, want: true},
		{goals: Goals{Racks: true}, listsFenced: true, want: true},
		{goals: Goals{Spread: true}},
		{goals: Goals{Drain: []int32{9}}, want: true},
		{goals: Goals{Drain: []int32{1}}, listsFenced: true},
		{goals: Goals{Spread: true, Topics: []string{"u"}}, listsFenced: true},
	} {
		l := layoutOf(3, []int32{2, 9})
		l.ListsFenced = c.listsFenced
		plan, err := l.Plan(c.goals)
		isMoved := len(plan.Moves) == 1 && !slices.Contains(plan.Moves[0].To, 9)
		if err != nil || isMoved != c.want {
			t.Errorf("goals %+v, fenced brokers are listed: %v; got the plan %+v and the error %v; want t:0 to leave broker 9: %v", c.goals, c.listsFenced, plan, err, c.want)
		}
	}
	// The cluster refuses an assignment with a removed broker, so the drain of one removed broker
	// also replaces the replicas on the others.
	l := layoutOf(3, []int32{1, 8, 9})
	l.ListsFenced = true
	if d := l.planDrain(8); d.stuckErr != nil || len(d.Moves) != 1 || slices.Contains(d.Moves[0].To, 8) || slices.Contains(d.Moves[0].To, 9) {
		t.Errorf("after brokers 8 and 9 were removed, the drain of 8 is %+v, want replicas on 1, 2 and 3", d)
	}
	if _, err := layoutOf(3).Plan(Goals{Drain: []int32{9}}); err == nil || !strings.Contains(err.Error(), "broker 9 is not registered") {
		t.Errorf("a broker that holds nothing and is not registered: got %v, want a refusal", err)
	}
}

// The status of a move counts the bytes that the new replicas have. They are complete when each has
// as many as the largest replica.
func TestMoveStatusCountsCopiedBytes(t *testing.T) {
	l := layoutOf(4, []int32{1, 2, 3, 4})
	at := operate.TopicPartition{Topic: "t", Partition: 0}
	l.Reassignments[at] = operate.Reassignment{Replicas: []int32{1, 2, 3, 4}, Adding: []int32{3, 4}, Removing: []int32{2}}
	l.Sizes = operate.ReplicaSizes{at: {1: 100, 2: 90, 3: 30}}
	got := l.MovesUnderWay()
	if len(got) != 1 || got[0].Copied != 30 || got[0].TotalBytes != 200 {
		t.Errorf("got %+v, want 30 of 200 bytes copied", got)
	}
}

func TestAPlanSaysWhyAnEmptyBrokerGetsNothing(t *testing.T) {
	l := layoutOf(2, []int32{1}, []int32{1}, []int32{1}, []int32{1})
	for free, want := range map[int64]int{17e9: 1, 50e9: 0} {
		l.disks = map[int32]control.DiskInPlan{1: {Total: 100e9, Free: 50e9}, 2: {Total: 100e9, Free: free}}
		if plan, err := l.Plan(Goals{Spread: true}); err != nil || len(plan.Problems) != want || (len(plan.Moves) == 0) != (want == 1) {
			t.Errorf("with %d bytes free: got %+v, %v; want moves or %d problems", free, plan, err, want)
		}
	}
}

func TestPlansKeepToTheDiskLimit(t *testing.T) {
	for _, c := range []struct {
		limit, used int
		problem     string
	}{{60, 70, "over 55% full"}, {95, 83, ""}, {0, 83, "over 80% full"}} {
		l := layoutOf(2, []int32{1}, []int32{1}, []int32{1}, []int32{1})
		l.limits.DiskPercent = c.limit
		l.disks = map[int32]control.DiskInPlan{1: {Total: 100e9, Free: 50e9}, 2: {Total: 100e9, Free: int64(100-c.used) * 1e9}}
		plan, err := l.Plan(Goals{Spread: true})
		if err != nil || !strings.Contains(strings.Join(plan.Problems, "\n"), c.problem) || (len(plan.Moves) > 0) != (c.problem == "") {
			t.Errorf("limit %d, %d%% used: got %+v, %v; want the problem %q, or moves", c.limit, c.used, plan, err, c.problem)
		}
	}
}
