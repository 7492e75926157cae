package e2e

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// spreadCase is a random cluster, and a topic whose replicas are placed in it.
type spreadCase struct {
	seed       uint64
	partitions int
	replicas   int
	racks      []int // the rack of each broker; -1: none
}

// placementStats has three numbers about a placement. leaderSpread is the difference between the
// largest and the smallest number of partitions that a broker leads. replicaSpread is the same
// difference for the replicas that a broker has. In an even placement, both are low. The replicas
// of each partition are on at least minRacks racks, so a high value is good.
type placementStats struct{ leaderSpread, replicaSpread, minRacks int }

// measure returns the placementStats of a placement, which has the brokers of each partition.
func (c *spreadCase) measure(placed [][]int) placementStats {
	leaderCounts, replicaCounts := make([]int, len(c.racks)), make([]int, len(c.racks))
	least := len(c.racks)
	for _, p := range placed {
		on := map[int]bool{}
		leaderCounts[p[0]-1]++
		for _, id := range p {
			replicaCounts[id-1]++
			on[c.racks[id-1]] = true
		}
		least = min(least, len(on))
	}
	spread := func(of []int) int {
		low, high := of[0], of[0]
		for _, n := range of {
			low, high = min(low, n), max(high, n)
		}
		return high - low
	}
	return placementStats{spread(leaderCounts), spread(replicaCounts), least}
}

// place returns the brokers of each partition, as kraftgo's controller chooses them.
func (c *spreadCase) place(t *testing.T) [][]int {
	t.Helper()
	s := metadata.NewState()
	var records []metadata.Record
	for i, rack := range c.racks {
		r := &metadata.RegisterBroker{Broker: wire.BrokerID(i + 1), Directory: wire.UUID{byte(i + 1)}}
		if rack >= 0 {
			name := fmt.Sprint("r", rack)
			r.Rack = &name
		}
		records = append(records, r, &metadata.BrokerState{Broker: r.Broker})
	}
	if _, err := s.Apply(1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		t.Fatal(err)
	}
	made, results := control.CreateTopics(s.Image(), control.TopicRules{Partitions: 1, Replicas: 1, MaxPartitions: 10_000}, []control.NewTopic{
		{Name: "t", Partitions: int32(c.partitions), Replicas: int16(c.replicas), ID: wire.UUID{1}, Seed: c.seed},
	})
	if results[0].Refusal != nil {
		t.Fatal(results[0].Refusal)
	}
	var out [][]int
	for _, r := range made {
		if p, ok := r.(*metadata.PartitionRecord); ok {
			var ids []int
			for _, id := range p.Replicas {
				ids = append(ids, int(id))
			}
			out = append(out, ids)
		}
	}
	return out
}

// Kraftgo and Kafka's own code place topics in many random clusters. In each case, kraftgo spreads
// the leaders and replicas at least as evenly as Kafka, and on at least as many racks.
// SPREAD_CLUSTERS is the number of clusters.
func TestReplicasAreSpreadAsEvenlyAsByKafka(t *testing.T) {
	tier.Second(t)
	requireClient(t, "tools", "java")
	jars := filepath.Join(clientsHome(t), "peer", "server", "*")
	program, err := filepath.Abs("clients/spread/Spread.java")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	var cases []spreadCase
	var input strings.Builder
	for range envInt("SPREAD_CLUSTERS", 1000) {
		racks := random.IntN(9)
		// Java reads the seed as a long, which has a sign. So the seed must fit into 63 bits.
		c := spreadCase{seed: random.Uint64() >> 1, partitions: 1 + random.IntN(200)}
		equal := random.IntN(2) == 0 // all racks have the same number of brokers
		brokers := 1 + random.IntN(50)
		if equal && racks > 0 {
			brokers = max(brokers/racks, 1) * racks
		}
		for i := range brokers {
			switch {
			case racks == 0:
				c.racks = append(c.racks, -1)
			case equal:
				c.racks = append(c.racks, i%racks)
			default:
				c.racks = append(c.racks, random.IntN(racks))
			}
		}
		c.replicas = 1 + random.IntN(min(5, brokers))
		cases = append(cases, c)
		fmt.Fprintln(&input, c.seed, c.partitions, c.replicas, strings.Trim(fmt.Sprint(c.racks), "[]"))
	}
	stdout, stderr, err := runCommand(t, 2*time.Minute, input.String(), "java", "-Xmx512m", "-cp", jars, program)
	if err != nil {
		t.Fatalf("%v: %s", err, stderr)
	}
	lines := strings.Split(strings.TrimSpace(string(stdout)), "\n")
	if len(lines) != len(cases) {
		t.Fatalf("Kafka's program returned %d placements, want %d", len(lines), len(cases))
	}
	better, worse := 0, 0
	for i, line := range lines {
		var kafkaPlacement [][]int
		for _, part := range strings.Split(strings.TrimSuffix(line, ","), ",") {
			var ids []int
			for _, word := range strings.Fields(part) {
				var id int
				if _, err := fmt.Sscan(word, &id); err != nil {
					t.Fatal(err)
				}
				ids = append(ids, id)
			}
			kafkaPlacement = append(kafkaPlacement, ids)
		}
		c := &cases[i]
		kafka, kraftgo := c.measure(kafkaPlacement), c.measure(c.place(t))
		switch {
		case kraftgo.minRacks < kafka.minRacks, kraftgo.leaderSpread > kafka.leaderSpread, kraftgo.replicaSpread > kafka.replicaSpread:
			worse++
			if worse <= 10 {
				t.Errorf("%d partitions of %d replicas, racks %v: kraftgo has %+v, want nothing worse than Kafka's %+v", c.partitions, c.replicas, c.racks, kraftgo, kafka)
			}
		case kraftgo != kafka:
			better++
		}
	}
	t.Logf("%d clusters: kraftgo's placement is better than Kafka's in %d, and worse in %d", len(cases), better, worse)
}
