package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// When a broker leaves an ISR that stays large enough, the remaining members may acknowledge records
// without it, and it is not eligible any more. These members are its heirs. After a power cut they
// may be dead, and only not fenced yet. The partition would then wait for them, although the broker
// that has returned has all its records.

// heirsOf returns the heirs of a broker in one partition, or nil.
func (e *electionRules) heirsOf(id wire.BrokerID, topic string, p *metadata.PartitionInfo) []wire.BrokerID {
	if !slices.Contains(p.ISR, id) {
		return nil
	}
	heirs := without(p.ISR, []wire.BrokerID{id})
	if !e.hasEnoughInSync(topic, p, heirs) {
		return nil
	}
	return heirs
}

// Heirs returns the distinct sets of a broker's heirs. Before the broker leaves its ISRs, the
// controller tries to hear from one member of each set.
func Heirs(m *metadata.Image, id wire.BrokerID) (sets [][]wire.BrokerID) {
	e := newElectionRules(m)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if heirs := e.heirsOf(id, t.Name, &t.Partitions[i]); len(heirs) > 0 {
				slices.Sort(heirs)
				sets = append(sets, heirs)
			}
		}
		return true
	})
	slices.SortFunc(sets, slices.Compare)
	return slices.CompactFunc(sets, slices.Equal)
}

// KeepEligible plans that each ISR in which all heirs of a broker are silent becomes the ELR. The
// records go before those that take the broker out of its ISRs.
//
// This concludes nothing from the silence. A silent leader that still runs has never been given a
// smaller ISR, so it can acknowledge only what all members have. [ElectEligible] finds the next
// leader when the silent brokers have answered or are fenced.
func KeepEligible(m *metadata.Image, id wire.BrokerID, silent []wire.BrokerID) []metadata.Record {
	if len(silent) == 0 || mutant.SilentHeirs.On() {
		return nil
	}
	e := newElectionRules(m)
	return e.planChanges(func(t *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		heirs := e.heirsOf(id, t.Name, p)
		return withoutLeader(p), len(heirs) > 0 && len(without(heirs, silent)) == 0
	})
}

// withoutLeader returns the target in which all members of the ISR are only eligible.
func withoutLeader(p *metadata.PartitionInfo) target {
	want := unchanged(p)
	want.isr = nil
	return want
}
