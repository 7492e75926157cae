package moves

import (
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// A partition without a leader cannot be copied. A run waits for such a partition for restartTime,
// and longer while other moves are under way. Then the run ends with an error that names the broker
// that has to come back.
func TestARunEndsWhenNothingCanBeCopied(t *testing.T) {
	begin := time.Now()
	leaderless, healthy := operate.TopicPartition{Topic: "t", Partition: 0}, operate.TopicPartition{Topic: "t", Partition: 1}
	partitions := map[operate.TopicPartition]operate.Partition{
		leaderless: {Leader: -1, Replicas: []int32{1, 3}, Offline: []int32{3}},
		healthy:    {Leader: 2, Replicas: []int32{1, 2}},
	}
	moves := map[operate.TopicPartition]operate.Reassignment{leaderless: {Replicas: []int32{1, 3}, Adding: []int32{1}, Removing: []int32{3}}, healthy: {Replicas: []int32{1, 2}, Adding: []int32{1}, Removing: []int32{2}}}
	run := &moveRun{underWay: []Assignment{{Topic: "t", Partition: 0, Replicas: []int32{1}}, {Topic: "t", Partition: 1, Replicas: []int32{1}}}, mismatched: map[operate.TopicPartition]time.Time{}, leaderless: map[operate.TopicPartition]time.Time{}}
	// update updates the run with the state that the partitions have some time after begin. It
	// returns the number of stuck moves.
	update := func(after time.Duration) (stuck int, err error) {
		alive := []int32{1, 2}
		err = run.updateMoves(begin.Add(after), operate.PartitionStates{Partitions: partitions, Reassignments: moves}, alive)
		return len(run.stuck), err
	}
	for _, after := range []time.Duration{0, restartTime} {
		if stuck, err := update(after); stuck != 0 || err != nil {
			t.Fatalf("after %s: %d moves are stuck, error %v; want no stuck move and no error", after, stuck, err)
		}
	}
	if stuck, err := update(restartTime + 1); stuck != 1 || err != nil {
		t.Fatalf("one move cannot be copied, and another is under way: %d moves are stuck, error %v; want 1 and no error", stuck, err)
	}
	delete(moves, healthy)
	partitions[healthy] = operate.Partition{Leader: 1, Replicas: []int32{1}}
	stuck, err := update(restartTime + 2)
	if stuck != 1 || err == nil || !strings.Contains(err.Error(), "all of its records: t:0. It moves once these brokers are back: 3.") {
		t.Errorf("only the stuck move is left: %d moves are stuck, error %v; want 1, and an error that names t:0 and broker 3", stuck, err)
	}

	partitions[leaderless] = operate.Partition{Leader: 3, Replicas: []int32{1, 3}}
	if stuck, err := update(restartTime + 3); stuck != 0 || err != nil {
		t.Errorf("after broker 3 came back: %d moves are stuck, error %v; want no stuck move and no error", stuck, err)
	}
}

// When a broker that is to get a replica is lost, the cluster chooses another broker, and the run
// waits for the changed move. When another request changes a move, the run ends with an error.
func TestARunAcceptsTheReplacementOfALostBroker(t *testing.T) {
	begin := time.Now()
	at := operate.TopicPartition{Topic: "t", Partition: 0}
	for _, lost := range []bool{true, false} { // whether broker 4, which is to get a replica, is lost
		run := &moveRun{underWay: []Assignment{{Topic: "t", Partition: 0, Replicas: []int32{4, 2}}}, mismatched: map[operate.TopicPartition]time.Time{}, leaderless: map[operate.TopicPartition]time.Time{}}
		alive := []int32{1, 2, 5}
		if !lost {
			alive = append(alive, 4)
		}
		update := func(after time.Duration, p operate.Partition, reassignments ...operate.Reassignment) error {
			moves := map[operate.TopicPartition]operate.Reassignment{}
			if len(reassignments) > 0 {
				moves[at] = reassignments[0]
			}
			return run.updateMoves(begin.Add(after), operate.PartitionStates{Partitions: map[operate.TopicPartition]operate.Partition{at: p}, Reassignments: moves}, alive)
		}
		p := operate.Partition{Leader: 1, Replicas: []int32{4, 2, 1}}
		if err := update(0, p, operate.Reassignment{Replicas: []int32{4, 2, 1}, Adding: []int32{4}, Removing: []int32{1}}); err != nil {
			t.Fatal(err)
		}
		p.Replicas = []int32{5, 2, 4, 1}
		changed := operate.Reassignment{Replicas: p.Replicas, Adding: []int32{5}, Removing: []int32{4, 1}}
		err := update(time.Second, p, changed)
		if err == nil { // the run accepts another request's change for up to maxMismatchTime
			err = update(2*time.Second+maxMismatchTime, p, changed)
		}
		if (err == nil) != lost {
			t.Errorf("broker 4 is lost: %v; got the error %v, want an error only if it is not lost", lost, err)
		}
		if err := update(3*time.Second+maxMismatchTime, operate.Partition{Leader: 5, Replicas: []int32{5, 2}}); lost && (err != nil || run.moved != 1 || run.elsewhere != 1) {
			t.Errorf("%d moves are complete, %d of them on other brokers, error %v; want 1, 1 and no error", run.moved, run.elsewhere, err)
		}
	}
}

// At most atATime large partitions are moved at a time. Beside them, small partitions are moved, at
// most maxSmallMoves of them and at most maxSmallBytes together. A stuck move does not count, so
// that no other move waits for it.
func TestSmallPartitionsMoveBesideLargeOnes(t *testing.T) {
	const partitions, largePartitions = 1000, 5 // the first partitions are large
	sizes := map[int32]int64{}                  // by partition; 0: a small one
	run := &moveRun{atATime: 2, sizeOf: func(p operate.TopicPartition) int64 { return sizes[p.Partition] }}
	for i := range int32(partitions) {
		run.waiting = append(run.waiting, Assignment{Topic: "t", Partition: i, Replicas: []int32{1}})
		if i < largePartitions {
			sizes[i] = 10 << 30
		}
	}
	// beginNext begins as many moves as the limits allow, and counts them.
	beginNext := func() (large, small int) {
		chosen, rest := run.chooseNext()
		run.underWay, run.waiting = append(run.underWay, chosen...), rest
		for _, m := range chosen {
			if m.Partition < largePartitions {
				large++
			} else {
				small++
			}
		}
		return large, small
	}
	for _, want := range []struct{ large, small int }{{large: 2, small: maxSmallMoves}, {large: 0, small: 0}} {
		if large, small := beginNext(); large != want.large || small != want.small {
			t.Errorf("%d large and %d small moves were begun, want %+v", large, small, want)
		}
	}
	run.underWay = run.underWay[:2] // the small moves are complete
	run.stuck = []stuckMove{{TopicPartition: operate.TopicPartition{Topic: "t", Partition: 0}}}
	if large, small := beginNext(); large != 1 || small != maxSmallMoves {
		t.Errorf("beside a stuck move, %d large and %d small moves were begun; want 1 and %d", large, small, maxSmallMoves)
	}
	for i := range int32(partitions) {
		sizes[i] = maxSmallBytes / 4
	}
	run.underWay, run.stuck = nil, nil
	if large, small := beginNext(); large+small != 6 {
		t.Errorf("%d partitions of maxSmallBytes/4 were begun; want 6: four as small ones, and two as large ones", large+small)
	}
}

// If Options.AtATime is 0 or negative, DefaultAtATime takes its place. Otherwise no large
// partition would ever be moved.
func TestLargePartitionsMoveByDefault(t *testing.T) {
	for _, atATime := range []int{0, -1, 1} {
		run := &moveRun{atATime: atATimeOrDefault(atATime), sizeOf: func(operate.TopicPartition) int64 { return 1 << 40 }, waiting: []Assignment{{Topic: "t", Partition: 0, Replicas: []int32{1}}}}
		if chosen, _ := run.chooseNext(); len(chosen) != 1 {
			t.Errorf("%d at a time: %d moves begin, want 1", atATime, len(chosen))
		}
	}
}

// MoveReplicas sends no request if the list of moves is empty. Its parameter report may be nil.
func TestAnEmptyListOfMovesSendsNoRequest(t *testing.T) {
	var c *operate.Client
	if err := MoveReplicas(t.Context(), c, nil, Options{Wait: true, BytesPerSecond: 1}, nil); err != nil {
		t.Error(err)
	}
	var got []Event
	if err := MoveReplicas(t.Context(), c, nil, Options{}, func(e Event) { got = append(got, e) }); err != nil || len(got) != 1 || got[0] != (NothingToMove{}) {
		t.Errorf("got the events %v and the error %v; want one NothingToMove and no error", got, err)
	}
}
