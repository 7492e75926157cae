package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/notebook"
	"github.com/kraftgo/kraftgo/wire"
)

// DiskFull says that a log directory of the broker has only its reserve left.
var DiskFull = AsideReason(notebook.AsideForRoom.Key)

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

func fullnessOf(m *metadata.Image, id wire.BrokerID) Fullness {
	return Fullness(m.Config(brokerNotes(id))[string(DiskFull)])
}

// NoteFullDisks plans the notes that follow from the vitals, and that brokers with full disks give up
// the leaderships which others can have. A live broker without vitals stays as it is.
func NoteFullDisks(m *metadata.Image, all AllVitals) (records []metadata.Record) {
	areFull := map[wire.BrokerID]bool{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		was := fullnessOf(m, b.Broker)
		is := was
		if v, ok := all[b.Broker]; b.Fenced {
			is = Roomy // no leader waits for a broker that is gone
		} else if ok {
			is = v.Fullness
		}
		note := &metadata.ConfigRecord{Resource: brokerNotes(b.Broker), Name: string(DiskFull)}
		if is != Roomy {
			areFull[b.Broker], note.Value = true, new(string(is))
		}
		if is != was {
			records = append(records, note)
		}
		return true
	})
	if len(areFull) == 0 {
		return records
	}
	// An old note counts too, since another broker may have got room, or may have caught up.
	elections := newElectionRules(m.With(records...)).planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		return unchanged(p), areFull[p.Leader]
	})
	return append(records, elections...)
}

// FullReplicas returns the replicas of a partition that take no new records.
func FullReplicas(m *metadata.Image, topic string, p *metadata.PartitionInfo) (full []wire.BrokerID) {
	for _, id := range p.Replicas {
		if is := fullnessOf(m, id); is == Exhausted || is != Roomy && !InternalTopic(topic) {
			full = append(full, id)
		}
	}
	return full
}
