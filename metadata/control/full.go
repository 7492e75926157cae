package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/notebook"
	"github.com/kraftgo/kraftgo/wire"
)

// DiskFull says that a log directory of the broker has only its reserve left.
var DiskFull = AsideReason(notebook.AsideForRoom.Key)

// NoteFullDisks plans the notes that follow from the vitals, and that brokers with full disks give up
// the leaderships which others can have. A live broker without vitals stays as it is.
func NoteFullDisks(m *metadata.Image, all AllVitals) (records []metadata.Record) {
	areFull := map[wire.BrokerID]bool{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		wasFull := IsAside(m, b.Broker, DiskFull)
		isFull := wasFull && !b.Fenced // no leader waits for a broker that is gone
		if v, ok := all[b.Broker]; ok && !b.Fenced {
			isFull = v.IsFull
		}
		note := &metadata.ConfigRecord{Resource: brokerNotes(b.Broker), Name: string(DiskFull)}
		if isFull {
			areFull[b.Broker], note.Value = true, new("true")
		}
		if isFull != wasFull {
			records = append(records, note)
		}
		return true
	})
	if len(areFull) == 0 {
		return records
	}
	for _, note := range records {
		m = m.With(note)
	}
	// An old note counts too, since another broker may have got room, or may have caught up.
	elections := newElectionRules(m).planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		return unchanged(p), areFull[p.Leader]
	})
	return append(records, elections...)
}

// FullReplicas returns the replicas of a partition that take no new records.
func FullReplicas(m *metadata.Image, topic string, p *metadata.PartitionInfo) (full []wire.BrokerID) {
	if InternalTopic(topic) { // full disks still take these
		return nil
	}
	for _, id := range p.Replicas {
		if IsAside(m, id, DiskFull) {
			full = append(full, id)
		}
	}
	return full
}
