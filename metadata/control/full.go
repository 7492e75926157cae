package control

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// DiskFull says that all log directories of the broker have only their reserve left.
var DiskFull = DemotionReason(annotation.AsideForRoom.Key)

// Fullness is the value of that note.
type Fullness string

// The degrees of fullness.
const (
	Roomy     Fullness = ""          // the broker has no such note
	Full      Fullness = "full"      // it takes only markers and the records of coordinators
	Exhausted Fullness = "exhausted" // it takes no records at all
)

// Condition returns the condition of a broker that is so full.
func (f Fullness) Condition() condition.Set {
	switch f {
	case Roomy:
		return 0
	case Exhausted:
		return condition.DiskExhausted
	}
	return condition.DiskFull
}

// NoteFullDisks plans the notes that follow from the vitals, and that brokers with full disks give up
// the leaderships which others can have. A live broker without vitals stays as it is.
func NoteFullDisks(m *metadata.Image, all AllLatencies) (records []metadata.Record) {
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		v, hasReported := all[b.Broker]
		switch {
		case b.Fenced: // no leader waits for a broker that is gone
			records = append(records, noteFullness(m, b.Broker, FullDirectories{})...)
		case v.Directories != nil:
			records = append(records, noteFullness(m, b.Broker, *v.Directories)...)
		case hasReported:
			records = append(records, noteFullness(m, b.Broker, FullDirectories{All: v.Fullness})...)
		}
		return true
	})
	e := newElectionRules(m.With(records...))
	isFull := func(id wire.BrokerID) bool {
		return e.conditions[id].Has(condition.OutOfSpace | condition.DirectoryFull)
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(e.conditions)), isFull) {
		return records
	}
	// An old note counts too, since another broker may have got room, or may have caught up.
	elections := e.planChanges(func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		if !isFull(p.Leader) {
			return target{}, false
		}
		// Without a better leader, a change could only resume a postponed reassignment too early.
		priority := e.priorityIn(t.ID, i)
		return unchanged(p), priority(priority.best(p.ISR)) > priority(p.Leader)
	})
	return append(records, elections...)
}

// FullReplicas returns the replicas of a partition that take no new records.
func FullReplicas(m *metadata.Image, t *metadata.Topic, i wire.Partition) []wire.BrokerID {
	return filter(t.Partitions[i].Replicas, func(id wire.BrokerID) bool { return ReplicaConditions(m, t, i, id).Has(condition.OutOfSpace) })
}
