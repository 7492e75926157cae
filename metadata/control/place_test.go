package control

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// The clusters are random, with 1 to 50 brokers in 0 to 8 racks, and 1 to 5 replicas. The replicas
// of a partition are on distinct brokers, and on as many racks as possible. The numbers of leaders
// on the brokers differ by at most one. If all racks have equally many brokers, the numbers of
// replicas differ by at most one too. When partitions are added later, the existing ones stay where
// they are. Then the numbers of leaders still differ by at most one, and each broker has at most
// one replica more or fewer than an even share.
func TestPlacedReplicasAreSpread(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.IntRange(0, 8).Draw(t, "racks")
		equalRacks := rapid.Bool().Draw(t, "equal racks")
		n := rapid.IntRange(1, 50).Draw(t, "brokers")
		if equalRacks && racks > 0 {
			n = max(n/racks, 1) * racks
		}
		brokers := make([]*metadata.BrokerInfo, n)
		usedRacks := map[string]bool{}
		for i := range brokers {
			b := &metadata.BrokerInfo{RegisterBroker: metadata.RegisterBroker{Broker: wire.BrokerID(i + 1)}}
			if racks > 0 {
				r := i % racks
				if !equalRacks {
					r = rapid.IntRange(0, racks-1).Draw(t, "rack")
				}
				name := fmt.Sprint("r", r)
				b.Rack = &name
			}
			brokers[i] = b
			usedRacks[rackOf(b)] = true
		}
		replicas := rapid.IntRange(1, min(5, n)).Draw(t, "replicas")
		count := rapid.IntRange(1, 200).Draw(t, "partitions")
		seed := rapid.Uint64().Draw(t, "seed")
		placed := placeReplicas(metadata.NewState().Image(), brokers, seed, nil, count, replicas)
		addedCount := rapid.IntRange(0, 60).Draw(t, "more")
		if addedCount > 0 {
			added := placeReplicas(metadata.NewState().Image(), brokers, rapid.Uint64().Draw(t, "another seed"), placed, addedCount, replicas)
			placed, count = append(placed, added...), count+addedCount
		}
		leaderCount, replicaCount := map[wire.BrokerID]int{}, map[wire.BrokerID]int{}
		for p, ids := range placed {
			distinctBrokers, distinctRacks := map[wire.BrokerID]bool{}, map[string]bool{}
			for _, id := range ids {
				distinctBrokers[id] = true
				distinctRacks[rackOf(brokers[id-1])] = true
				replicaCount[id]++
			}
			if len(distinctBrokers) != replicas || len(ids) != replicas || len(distinctRacks) != min(replicas, len(usedRacks)) {
				t.Fatalf("partition %d is on the brokers %v, which are on %d of %d racks; want %d distinct brokers, on as many racks as possible", p, ids, len(distinctRacks), len(usedRacks), replicas)
			}
			leaderCount[ids[0]]++
		}
		// checkEven checks that each broker has an even share of the total, rounded up or down. The
		// parameter slack is how far the count of a broker may be from that.
		checkEven := func(verb string, countOf map[wire.BrokerID]int, total, slack int) {
			for _, b := range brokers {
				if got := countOf[b.Broker]; got < total/n-slack || got > (total+n-1)/n+slack {
					t.Fatalf("broker %d %s %d of %d, with %d brokers: %v; want %d to %d", b.Broker, verb, got, total, n, countOf, total/n-slack, (total+n-1)/n+slack)
				}
			}
		}
		checkEven("leads", leaderCount, count, 0)
		if equalRacks || racks == 0 {
			// After partitions were added, one replica more or fewer is allowed. The broker that
			// must lead the next partition may already have more replicas than the others. It gets
			// one more nevertheless, and existing replicas do not move to make up for it.
			checkEven("holds", replicaCount, count*replicas, min(addedCount, 1))
		}
	})
}
