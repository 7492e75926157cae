package control

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
)

// usableBrokers returns usable brokers with the ids 1, 2 and so on. The parameters are their racks.
func usableBrokers(racks ...string) []BrokerInPlan {
	var out []BrokerInPlan
	for i, r := range racks {
		out = append(out, BrokerInPlan{Broker: wire.BrokerID(i + 1), Rack: r, Usable: true})
	}
	return out
}

// partitionsOn returns one partition for each of these lists of replicas. Each partition is a
// little smaller than the one before.
func partitionsOn(lists ...[]wire.BrokerID) []PartitionInPlan {
	var out []PartitionInPlan
	for i, replicas := range lists {
		out = append(out, PartitionInPlan{Topic: "t", Partition: wire.Partition(i), Replicas: replicas, Bytes: int64(100 - i)})
	}
	return out
}

// ofOffsetsTopic makes the partitions belong to the topic __consumer_offsets, and returns them.
func ofOffsetsTopic(partitions []PartitionInPlan) []PartitionInPlan {
	for i := range partitions {
		partitions[i].Topic = OffsetsTopic
	}
	return partitions
}

// withUnusable marks a broker as one that cannot get replicas, and returns all brokers.
func withUnusable(brokers []BrokerInPlan, id int) []BrokerInPlan {
	brokers[id-1].Usable = false
	return brokers
}

// withRemoved marks a broker as one that is not registered any more, and returns all brokers.
func withRemoved(brokers []BrokerInPlan, id int) []BrokerInPlan {
	brokers[id-1] = BrokerInPlan{Broker: wire.BrokerID(id), Drain: true, Removed: true}
	return brokers
}

func printMoves(p MovePlan) string {
	var b strings.Builder
	for _, m := range p.Moves {
		fmt.Fprintf(&b, "%s-%d %v -> %v, %d bytes: %s\n", m.Topic, m.Partition, m.Replicas, m.To, m.BytesToCopy, strings.Join(m.Why, "; "))
	}
	for _, s := range p.Problems {
		b.WriteString(s + "\n")
	}
	return b.String()
}

// Each case compares a whole plan, as the text of printMoves.
func TestMovePlans(t *testing.T) {
	drain := func(brokers []BrokerInPlan, ids ...int) []BrokerInPlan {
		for _, id := range ids {
			brokers[id-1].Drain = true
		}
		return brokers
	}
	for name, c := range map[string]struct {
		brokers    []BrokerInPlan
		partitions []PartitionInPlan
		goals      MoveGoals
		want       string
	}{
		"nothing to do": {brokers: usableBrokers("", "", ""), partitions: partitionsOn(ids(1, 2), ids(2, 3), ids(3, 1)), goals: MoveGoals{Racks: true, Spread: true}},
		"drain, to the least loaded": {brokers: drain(usableBrokers("", "", "", ""), 1), partitions: partitionsOn(ids(1, 2), ids(2, 3), ids(3, 1)), want: `
t-0 [1 2] -> [4 2], 100 bytes: drain broker 1
t-2 [3 1] -> [3 4], 98 bytes: drain broker 1
`},
		"drain, to a broker in the same rack": {brokers: drain(usableBrokers("a", "b", "a", "b", "c"), 1), partitions: partitionsOn(ids(1, 2), ids(3, 5), ids(3, 4)), want: `
t-0 [1 2] -> [3 2], 100 bytes: drain broker 1
`},
		"drain, without another broker for one partition": {brokers: drain(usableBrokers("", "", ""), 3), partitions: partitionsOn(ids(1, 2, 3), ids(3, 1)), want: `
t-1 [3 1] -> [2 1], 99 bytes: drain broker 3
1 replica of t stays assigned to broker 3: all other brokers that may get replicas have this partition already
`},
		"drain, with an internal topic that has replicas on all other brokers": {brokers: drain(usableBrokers("", "", ""), 3), partitions: ofOffsetsTopic(partitionsOn(ids(3, 1, 2), ids(3, 1, 2), ids(1, 2, 3), ids(3, 1))), want: `
__consumer_offsets-0 [3 1 2] -> [2 1], 0 bytes: drain broker 3: all other brokers that may get replicas have one already, so this one is dropped, and replaced when there is a broker for it
__consumer_offsets-1 [3 1 2] -> [1 2], 0 bytes: drain broker 3: all other brokers that may get replicas have one already, so this one is dropped, and replaced when there is a broker for it
__consumer_offsets-2 [1 2 3] -> [1 2], 0 bytes: drain broker 3: all other brokers that may get replicas have one already, so this one is dropped, and replaced when there is a broker for it
__consumer_offsets-3 [3 1] -> [2 1], 97 bytes: drain broker 3
`},
		"drain one of two brokers, with an internal topic": {brokers: drain(usableBrokers("", ""), 1), partitions: ofOffsetsTopic(partitionsOn(ids(1, 2), ids(1))), want: `
__consumer_offsets-0 [1 2] -> [2], 0 bytes: drain broker 1: all other brokers that may get replicas have one already, so this one is dropped, and replaced when there is a broker for it
__consumer_offsets-1 [1] -> [2], 99 bytes: drain broker 1
`},
		"drain, with an internal topic, while one of the other brokers cannot get replicas": {brokers: withUnusable(drain(usableBrokers("", "", ""), 3), 2), partitions: ofOffsetsTopic(partitionsOn(ids(1, 3), ids(1, 2, 3))), want: `
__consumer_offsets-1 [1 2 3] -> [1 2], 0 bytes: drain broker 3: all other brokers that may get replicas have one already, so this one is dropped, and replaced when there is a broker for it
1 replica of __consumer_offsets stays assigned to broker 3: all other brokers that may get replicas have this partition already
`},
		"replicas of a removed broker are replaced, and no others move": {brokers: withRemoved(usableBrokers("", "", "", ""), 2), partitions: partitionsOn(ids(1, 2), ids(2, 3), ids(3, 1)), goals: MoveGoals{Spread: true}, want: `
t-0 [1 2] -> [1 4], 100 bytes: replace: broker 2 was removed
t-1 [2 3] -> [4 3], 99 bytes: replace: broker 2 was removed
`},
		"a removed broker, without another broker for its replica": {brokers: withRemoved(usableBrokers("", "", ""), 3), partitions: partitionsOn(ids(1, 2, 3)), goals: MoveGoals{Spread: true}, want: `
1 replica of t stays assigned to broker 3: all other brokers that may get replicas have this partition already
`},
		"a new broker gets its share": {brokers: usableBrokers("", "", ""), partitions: partitionsOn(ids(1, 2), ids(2, 1), ids(1, 2), ids(2, 1)), goals: MoveGoals{Spread: true}, want: `
t-0 [1 2] -> [1 3], 100 bytes: spread: broker 2 had 4 replicas of the topic, broker 3 had 0
t-1 [2 1] -> [3 2], 99 bytes: spread: broker 1 had 4 replicas of the topic, broker 3 had 1; leaders: broker 2 was preferred for 2 partitions of the topic, broker 3 for 0
`},
		"only the preferred leaders are uneven": {brokers: usableBrokers("", ""), partitions: partitionsOn(ids(1, 2), ids(1, 2), ids(1, 2), ids(1, 2)), goals: MoveGoals{Spread: true}, want: `
t-2 [1 2] -> [2 1], 0 bytes: leaders: broker 1 was preferred for 3 partitions of the topic, broker 2 for 1
t-3 [1 2] -> [2 1], 0 bytes: leaders: broker 1 was preferred for 4 partitions of the topic, broker 2 for 0
`},
		"racks, while a replica is alone on a rack that gets no more replicas": {brokers: withUnusable(usableBrokers("x", "a", "a", "b"), 1), partitions: partitionsOn(ids(1, 2, 3)), goals: MoveGoals{Racks: true}, want: `
t-0 [1 2 3] -> [1 2 4], 100 bytes: racks: 2 replicas share rack a, none is in rack b
`},
		"racks": {brokers: usableBrokers("a", "a", "b", "c"), partitions: partitionsOn(ids(1, 2), ids(1, 3), ids(1, 2, 3)), goals: MoveGoals{Racks: true}, want: `
t-0 [1 2] -> [1 4], 100 bytes: racks: 2 replicas share rack a, none is in rack c
t-2 [1 2 3] -> [1 4 3], 98 bytes: racks: 2 replicas share rack a, none is in rack c
`},
	} {
		t.Run(name, func(t *testing.T) {
			if got := printMoves(PlanMoves(c.brokers, c.partitions, c.goals)); got != strings.TrimPrefix(c.want, "\n") {
				t.Errorf("got\n%swant\n%s", got, strings.TrimPrefix(c.want, "\n"))
			}
		})
	}
}

// A plan names the topics that keep a broker from being emptied, but not hundreds of them.
func TestProblemsNameFewTopics(t *testing.T) {
	var partitions []PartitionInPlan
	for i := range 20 {
		partitions = append(partitions, PartitionInPlan{Topic: fmt.Sprintf("t%02d", i/2), Partition: wire.Partition(i % 2), Replicas: ids(1, 2)})
	}
	brokers := usableBrokers("", "")
	brokers[0].Drain = true
	got := PlanMoves(brokers, partitions, MoveGoals{}).Problems
	if len(got) != 1 || !strings.HasPrefix(got[0], "20 replicas of t00, t01, t02, t03, t04 and 5 other topics stay assigned to broker 1") {
		t.Errorf("got %q, want five names and the number of the others", got)
	}
}

// The plans for random brokers, partitions and goals keep these rules:
//
//   - The number of replicas stays the same. Only an internal topic can lose replicas, but keeps at
//     least two if two brokers are not to be drained.
//   - No broker gets two replicas of a partition.
//   - No broker gets a replica if it is to be drained, or is not usable.
//   - A drained broker keeps a replica only if no other broker can get it.
//   - A partition without a replica on a drained broker is not on fewer racks than before.
//   - With the goal Racks, each partition is on as many racks as possible.
//   - With the goal Spread, and only one rack, no further move could make the numbers of replicas
//     more even.
//   - A second plan after the first has no moves.
func TestMovePlansReachTheirGoals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 9).Draw(t, "brokers")
		racks := rapid.IntRange(1, 4).Draw(t, "racks")
		var brokers []BrokerInPlan
		usableCount, stayingCount := 0, 0
		for i := 1; i <= n; i++ {
			b := BrokerInPlan{
				Broker: wire.BrokerID(i), Rack: fmt.Sprint(rapid.IntRange(1, racks).Draw(t, "rack")),
				Usable: rapid.IntRange(0, 5).Draw(t, "usable") > 0, Drain: rapid.IntRange(0, 4).Draw(t, "drain") == 0,
			}
			if b.Usable && !b.Drain {
				usableCount++
			}
			if !b.Drain {
				stayingCount++
			}
			brokers = append(brokers, b)
		}
		brokerWith := func(id wire.BrokerID) BrokerInPlan { return brokers[id-1] }
		var all []wire.BrokerID
		for _, b := range brokers {
			all = append(all, b.Broker)
		}
		topic := rapid.SampledFrom([]string{"t", OffsetsTopic}).Draw(t, "topic")
		var partitions []PartitionInPlan
		for i := range rapid.IntRange(0, 20).Draw(t, "partitions") {
			replicas := rapid.Permutation(all).Draw(t, "replicas")[:rapid.IntRange(1, min(4, n)).Draw(t, "factor")]
			partitions = append(partitions, PartitionInPlan{Topic: topic, Partition: wire.Partition(i), Replicas: replicas, Bytes: rapid.Int64Range(0, 9).Draw(t, "bytes")})
		}
		goals := MoveGoals{Racks: rapid.Bool().Draw(t, "restore racks"), Spread: rapid.Bool().Draw(t, "spread")}
		plan := PlanMoves(brokers, partitions, goals)
		rackCount := func(list []wire.BrokerID) int {
			seen := map[string]bool{}
			for _, id := range list {
				seen[brokerWith(id).Rack] = true
			}
			return len(seen)
		}
		usableRacks := map[string]bool{}
		for _, b := range brokers {
			if b.Usable && !b.Drain {
				usableRacks[b.Rack] = true
			}
		}
		after := slices.Clone(partitions)
		for _, m := range plan.Moves {
			drained := 0
			for _, id := range m.Replicas {
				if brokerWith(id).Drain {
					drained++
				}
			}
			dropped := len(m.Replicas) - len(m.To)
			if dropped != 0 && (topic != OffsetsTopic || dropped < 0 || dropped > drained || len(m.To) < min(usableCount, len(m.Replicas)) || len(m.To) < min(2, stayingCount)) {
				t.Fatalf("the move %+v drops replicas, though %d brokers are not to be drained, and %d of them can get replicas; want drops only for an internal topic, and only as many as needed", m, stayingCount, usableCount)
			}
			if len(union(nil, m.To)) != len(m.To) || len(m.Why) == 0 {
				t.Fatalf("move %+v; want each broker once in To, and a reason", m)
			}
			for _, id := range without(m.To, m.Replicas) {
				if !brokerWith(id).Usable || brokerWith(id).Drain {
					t.Fatalf("broker %d gets a replica, though it is drained or not usable: %+v", id, m)
				}
			}
			drains := slices.ContainsFunc(m.Replicas, func(id wire.BrokerID) bool { return brokerWith(id).Drain })
			if !drains && rackCount(m.To) < rackCount(m.Replicas) {
				t.Fatalf("the partition is on fewer racks than before: %+v", m)
			}
			if !drains && !goals.Racks && !goals.Spread {
				t.Fatalf("move without a goal that needs it: %+v", m)
			}
			after[m.Partition].Replicas = m.To
		}
		replicaCount := map[wire.BrokerID]int{}
		for _, q := range after {
			onDrained := 0
			for _, id := range q.Replicas {
				replicaCount[id]++
				if brokerWith(id).Drain {
					onDrained++
				}
			}
			takers := 0 // number of brokers that could get a replica of the partition
			for _, b := range brokers {
				if b.Usable && !b.Drain && !slices.Contains(q.Replicas, b.Broker) {
					takers++
				}
			}
			if onDrained > 0 && (takers > 0 || len(plan.Problems) == 0) {
				t.Fatalf("%+v is still on a drained broker, and %d brokers could take it; problems %v", q, takers, plan.Problems)
			}
			if goals.Racks && rackCount(q.Replicas) < min(len(q.Replicas), len(usableRacks)) {
				// This many racks are always possible: while the partition is on fewer, two of its
				// replicas share a rack, and one of them can move to a rack without a replica.
				t.Fatalf("%+v is on %d racks, and %d have usable brokers; want as many racks as possible", q, rackCount(q.Replicas), len(usableRacks))
			}
		}
		if goals.Spread && racks == 1 {
			for _, a := range brokers {
				for _, b := range brokers {
					if !a.Usable || a.Drain || !b.Usable || b.Drain || replicaCount[a.Broker]-replicaCount[b.Broker] < 2 {
						continue
					}
					for _, q := range after {
						if slices.Contains(q.Replicas, a.Broker) && !slices.Contains(q.Replicas, b.Broker) {
							t.Fatalf("broker %d has %d replicas, broker %d has %d, and %+v could move; want no such move left", a.Broker, replicaCount[a.Broker], b.Broker, replicaCount[b.Broker], q)
						}
					}
				}
			}
		}
		if second := PlanMoves(brokers, after, goals); len(second.Moves) > 0 {
			t.Fatalf("a second plan has the moves %s after the first had %s; want none", printMoves(second), printMoves(plan))
		}
	})
}
