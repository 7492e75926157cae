package control

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// All brokers lose power. In any order, some register again and the others are fenced.
func TestAnyReplicaThatReturnsFromAPowerCutLeads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		durability := rapid.SampledFrom([]string{"fsync", "replicated"}).Draw(t, "durability")
		minimum := rapid.SampledFrom([]string{"1", "2", "3"}).Draw(t, "minimum")
		state := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), topicSetting(MinInSyncSetting, minimum), topicSetting("durability", durability))
		returning := rapid.Permutation(ids(1, 2, 3)).Draw(t, "returning")[:rapid.IntRange(1, 2).Draw(t, "count")]
		order := rapid.Permutation(ids(1, 2, 3)).Draw(t, "order")
		for i, id := range order {
			state.commit(KeepEligible(state.image(), id, order[i+1:])...)
			if !slices.Contains(returning, id) {
				state.fence(id)
				continue
			}
			records, _, _ := Register(state.image(), metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}, Generation: 2}, Damage{Lossy: true})
			state.commit(records...)
			state.commit(Unfence(state.image(), id)...)
		}
		state.electAmongEquals()
		p := state.partition()
		if durability == "replicated" && p.Leader != wire.NoBroker {
			t.Fatalf("got %+v; want no leader, since only a broker that is away may have the unsynced records", p)
		}
		if durability == "fsync" && !slices.Contains(returning, p.Leader) {
			t.Fatalf("got %+v; want one of %v as the leader", p, returning)
		}
	})
}

func TestOneHeirThatAnswersKeepsThePartitionGoing(t *testing.T) {
	state := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3))
	if records := KeepEligible(state.image(), 1, ids(3)); len(records) > 0 {
		t.Errorf("got %s, want no change", recordsText(records))
	}
}
