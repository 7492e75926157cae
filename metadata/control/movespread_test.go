package control

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
)

// randomCluster is a cluster for the planner. Its first brokers have all replicas.
type randomCluster struct {
	brokers    []BrokerInPlan
	partitions []PartitionInPlan
}

// newCluster returns equal brokers with topics of a number of partitions, whose sizes differ by three
// orders of magnitude. Each partition has three replicas on neighbouring brokers.
func newCluster(seed uint64, old, added, racks, topics, partitions int) (c randomCluster) {
	random := rand.New(rand.NewPCG(seed, 1))
	for i := range old + added {
		c.brokers = append(c.brokers, BrokerInPlan{Broker: wire.BrokerID(i + 1), Rack: fmt.Sprint(i % racks), Usable: true})
	}
	for topic := range topics {
		size, first := math.Pow(10, 6+3*random.Float64()), random.IntN(old)
		for i := range partitions {
			q := PartitionInPlan{Topic: fmt.Sprint("t", topic), Partition: wire.Partition(i), Bytes: int64(size * (0.5 + random.Float64()))}
			q.Rate = q.Bytes / 1000
			for k := range 3 {
				q.Replicas = append(q.Replicas, wire.BrokerID((first+i+k)%old+1))
			}
			c.partitions = append(c.partitions, q)
		}
	}
	return c
}

// after returns the cluster when a plan is carried out.
func (c randomCluster) after(plan MovePlan) randomCluster {
	c = randomCluster{slices.Clone(c.brokers), slices.Clone(c.partitions)}
	moved := map[wire.TopicPartition][]wire.BrokerID{}
	for _, m := range plan.Moves {
		moved[wire.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = m.To
	}
	for i, q := range c.partitions {
		if to := moved[wire.TopicPartition{Topic: q.Topic, Partition: q.Partition}]; to != nil {
			c.partitions[i].Replicas = to
		}
	}
	for k, l := range plan.Brokers {
		for i := range c.brokers {
			if i == k || c.brokers[i].Disk.ID != "" && c.brokers[i].Disk.ID == c.brokers[k].Disk.ID {
				c.brokers[i].Disk.Free -= l.After.Bytes - l.Before.Bytes
			}
		}
	}
	return c
}

var allGoals = MoveGoals{Racks: true, Spread: true}

func TestANewBrokerGetsItsShareWithFewCopies(t *testing.T) {
	for seed := range uint64(40) {
		old := 3 + int(seed%4)
		c := newCluster(seed, old, 1, 1, 12, 10*old)
		plan := PlanMoves(c.brokers, c.partitions, allGoals)
		var total, copied int64
		for _, b := range plan.Brokers {
			total += b.After.Bytes
		}
		for _, m := range plan.Moves {
			copied += m.BytesToCopy
		}
		mean := float64(total) / float64(old+1)
		if float64(copied) > 1.15*mean {
			t.Errorf("seed %d: %.2f times the new broker's share are copied", seed, float64(copied)/mean)
		}
		for _, b := range plan.Brokers {
			if math.Abs(float64(b.After.Bytes)-mean) > 0.051*mean || abs(b.After.Replicas-b.Target.Replicas) > 2 || abs(b.After.Leaders-b.Target.Leaders) > 2 {
				t.Errorf("seed %d: broker %d gets %+v; its share is %+v", seed, b.Broker, b.After, b.Target)
			}
		}
		ofNew := map[string]int{}
		for _, q := range c.after(plan).partitions {
			if slices.Contains(q.Replicas, wire.BrokerID(old+1)) {
				ofNew[q.Topic]++
			}
		}
		for topic := range 12 {
			if n, share := ofNew[fmt.Sprint("t", topic)], 30*old/(old+1); n < share-2 || n > share+3 {
				t.Errorf("seed %d: the new broker gets %d replicas of topic %d; its share is %d", seed, n, topic, share)
			}
		}
	}
}

func TestBytesFollowTheSizeOfDisks(t *testing.T) {
	c := newCluster(1, 6, 0, 1, 20, 30)
	for i := range c.brokers {
		c.brokers[i].Disk = DiskInPlan{Total: 1e12, Free: 9e11}
	}
	c.brokers[0].Disk = DiskInPlan{Total: 2e12, Free: 19e11}
	c.brokers[4].Disk.ID, c.brokers[5].Disk.ID = "shared", "shared"
	loads := PlanMoves(c.brokers, c.partitions, allGoals).Brokers
	for i, want := range []float64{2, 1, 1, 1, 0.5, 0.5} {
		if got := float64(loads[i].After.Bytes) / float64(loads[1].Target.Bytes); math.Abs(got/want-1) > 0.051 {
			t.Errorf("broker %d gets %.2f shares, want %.1f", i+1, got, want)
		}
	}
}

// The broker that is alone in its rack keeps a replica of everything. That is no reason for moves.
func TestSharesRespectRacks(t *testing.T) {
	c := newCluster(1, 3, 2, 3, 12, 30)
	for _, b := range PlanMoves(c.brokers, c.partitions, allGoals).Brokers {
		if got := float64(b.After.Bytes) / float64(b.Target.Bytes); math.Abs(got-1) > 0.051 {
			t.Errorf("broker %d gets %.2f of its share", b.Broker, got)
		}
	}
}

func TestAFullDiskShedsReplicasToOtherDisksOnly(t *testing.T) {
	c := newCluster(1, 4, 0, 1, 12, 40)
	size := 2 * PlanMoves(c.brokers, c.partitions, MoveGoals{}).Brokers[0].Before.Bytes
	for i := range c.brokers {
		c.brokers[i].Disk = DiskInPlan{ID: "one", Total: size, Free: size / 20}
	}
	if plan := PlanMoves(c.brokers, c.partitions, MoveGoals{Room: true}); len(plan.Moves) > 0 || len(plan.Problems) != 1 {
		t.Errorf("on one file system, got\n%swant only a problem", printMoves(plan))
	}
	for i := 1; i < 4; i++ {
		c.brokers[i].Disk = DiskInPlan{Total: size, Free: size / 2}
	}
	plan := PlanMoves(c.brokers, c.partitions, MoveGoals{Room: true})
	if free := float64(c.after(plan).brokers[0].Disk.Free) / float64(size); free < 0.19 || free > 0.21 || len(plan.Problems) > 0 {
		t.Errorf("%.2f of the disk is free, with the problems %q; want 0.20", free, plan.Problems)
	}
}

func TestAReplicaMustFitIntoOneOfSeveralDisks(t *testing.T) {
	brokers, partitions := usableBrokers("", ""), partitionsOn(ids(1), ids(1))
	partitions[0].Bytes, partitions[1].Bytes = 350e9, 350e9
	brokers[0].Disk = DiskInPlan{Total: 4e12, Free: 3e12}
	brokers[1].Disk = CombineDisks(slices.Repeat([]DiskInPlan{{Total: 1e12, Free: 300e9}}, 4))
	if plan := PlanMoves(brokers, partitions, allGoals); len(plan.Moves) > 0 {
		t.Errorf("got\n%swant no move", printMoves(plan))
	}
}

func TestBusyPartitionsAreExchangedForQuietOnes(t *testing.T) {
	var partitions []PartitionInPlan
	for i := range 16 {
		partitions = append(partitions, PartitionInPlan{Topic: "t", Partition: wire.Partition(i), Replicas: ids(wire.BrokerID(1 + i%2)), Bytes: 1e9, Rate: int64(i%2) * 5e6})
	}
	for _, b := range PlanMoves(usableBrokers("", ""), partitions, allGoals).Brokers {
		if b.After != (Load{Bytes: 8e9, Rate: 20e6, Replicas: 8, Leaders: 8}) {
			t.Errorf("broker %d gets %+v, want half of everything", b.Broker, b.After)
		}
	}
}

func TestReplicasAreAddedAndDroppedByRack(t *testing.T) {
	partitions := partitionsOn(ids(1, 2), ids(1, 2, 3, 4), ids(3, 1, 4), ids(1))
	partitions[0].Count, partitions[1].Count, partitions[2].Count, partitions[3].Count = 3, 3, 2, 5
	partitions[2].Behind = ids(3)
	want := `t-0 [1 2] -> [1 2 3], 100 bytes: replicas: 3 instead of 2
t-1 [1 2 3 4] -> [1 3 4], 0 bytes: replicas: 3 instead of 4
t-2 [3 1 4] -> [4 1], 0 bytes: replicas: 2 instead of 3
t-3 [1] -> [1 3 4 2], 291 bytes: replicas: 5 instead of 1
1 partition of t cannot get that many replicas: 4 brokers are alive and not cordoned
`
	if got := printMoves(PlanMoves(usableBrokers("a", "a", "b", "c"), partitions, MoveGoals{})); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func drawCluster(t *rapid.T) (c randomCluster) {
	n, racks := rapid.IntRange(1, 9).Draw(t, "brokers"), rapid.IntRange(1, 4).Draw(t, "racks")
	random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 2))
	hasDisks, shared := rapid.Bool().Draw(t, "disks"), DiskInPlan{ID: "shared", Total: 1e11, Free: random.Int64N(1e11)}
	for i := range n {
		b := BrokerInPlan{Broker: wire.BrokerID(i + 1), Rack: fmt.Sprint(random.IntN(racks)), Usable: random.IntN(8) > 0}
		if total := 1e9 + random.Int64N(1e11); hasDisks {
			b.Disk = []DiskInPlan{shared, {Total: total, Free: random.Int64N(total)}, {Total: 1e11, Free: 7e10}}[random.IntN(3)]
		}
		c.brokers = append(c.brokers, b)
	}
	for topic := range rapid.IntRange(0, 8).Draw(t, "topics") {
		size, holders, isFixed := math.Pow(10, 10*random.Float64()), 1+random.IntN(n), random.IntN(6) == 0
		factor := 1 + random.IntN(min(4, holders))
		for i := range 1 + random.IntN(20) {
			q := PartitionInPlan{Topic: fmt.Sprint("t", topic), Partition: wire.Partition(i), Bytes: int64(size * random.Float64()), Rate: random.Int64N(1e7) * random.Int64N(2), Fixed: isFixed}
			for _, k := range random.Perm(holders)[:factor] {
				q.Replicas = append(q.Replicas, wire.BrokerID(k+1))
			}
			if random.IntN(10) == 0 {
				q.Left = without(ids(wire.BrokerID(1+random.IntN(n))), q.Replicas)
			}
			c.partitions = append(c.partitions, q)
		}
	}
	return c
}

// On random clusters the planning ends. It worsens no racks, fills no disk, changes no fixed partition,
// and takes none back to a broker for balance. A second plan is empty.
func TestBalancePlansKeepTheirRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, goals := drawCluster(t), MoveGoals{Spread: true, Racks: rapid.Bool().Draw(t, "restore racks")}
		plan := PlanMoves(c.brokers, c.partitions, goals)
		racksOf := func(list []wire.BrokerID) int {
			seen := map[string]bool{}
			for _, id := range list {
				seen[c.brokers[id-1].Rack] = true
			}
			return len(seen)
		}
		keptFree := int64(20) // percent
		for _, m := range plan.Moves {
			if m.Fixed || racksOf(m.To) < racksOf(m.Replicas) || len(union(nil, m.To)) != len(m.Replicas) || len(intersect(m.To, m.Left)) > 0 && !m.MakesRoom && !m.MendsRacks {
				t.Fatalf("the move %+v breaks a rule", m)
			}
			if m.MendsRacks {
				keptFree = 15
			}
		}
		after := c.after(plan)
		for i, b := range after.brokers {
			if d := b.Disk; d.Total > 0 && d.Free < min(c.brokers[i].Disk.Free, d.Total/100*keptFree) {
				t.Fatalf("the disk of broker %d was %+v, and becomes %+v", b.Broker, c.brokers[i].Disk, d)
			}
		}
		if second := PlanMoves(after.brokers, after.partitions, goals); len(second.Moves) > 0 {
			t.Fatalf("the first plan was\n%sand a second one is\n%s", printMoves(plan), printMoves(second))
		}
	})
}

// The work grows in proportion to the number of partitions, also where racks forbid most moves.
func TestSpreadExaminesEachReplicaAFewTimes(t *testing.T) {
	for _, racks := range []int{1, 2, 3} {
		for _, topics := range []int{10, 100} {
			c := newCluster(1, 3, 2, racks, topics, 100)
			p := newMovePlanner(c.brokers, c.partitions, BalanceLimits{})
			p.spreadReplicas(true)
			if n := 3 * len(c.partitions); p.examined < n/10 || p.examined > 10*n {
				t.Errorf("%d racks, %d replicas: %d were examined, want %d to %d", racks, n, p.examined, n/10, 10*n)
			}
		}
	}
}
