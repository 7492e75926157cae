package control

import (
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// The balancer does not undo what clients have done to a whole broker. Operators empty a broker before they
// remove it, and take its preferred leaderships before they stop it, with tools that know no cordon. The note
// sparedKey about the broker says which it was. Nothing but the balancer reads it.
var sparedKey = annotation.Spared.Key

// The values of that note.
const (
	emptied = "emptied"
	demoted = "demoted" // it has replicas, and is the preferred leader of none
)

// sparing returns the note about a broker, or "".
func sparing(m *metadata.Image, id wire.BrokerID) string { return m.Config(brokerNotes(id))[sparedKey] }

// noteSparedBrokers plans the notes about the brokers from which accepted reassignments take the last replica or
// the last preferred leadership. A reassignment that gives one back ends the note.
func noteSparedBrokers(m *metadata.Image, list []Reassignment, refusals []*Refusal) (records []metadata.Record) {
	type effect struct{ losesReplica, losesLead, getsReplica, getsLead, holds, leads bool }
	effects, wanted := map[wire.BrokerID]*effect{}, map[*metadata.PartitionInfo][]wire.BrokerID{}
	of := func(id wire.BrokerID) *effect {
		if effects[id] == nil {
			effects[id] = &effect{}
		}
		return effects[id]
	}
	for i, q := range list {
		if refusals[i] != nil {
			continue
		}
		p := &m.Topic(q.Topic).Partitions[q.Partition]
		settled, had, to := without(p.Replicas, p.Adding), without(p.Replicas, p.Removing), q.Replicas
		if to == nil {
			to = settled
		}
		wanted[p] = to
		for _, id := range without(to, had) {
			of(id).getsReplica = true
		}
		for _, id := range without(settled, to) { // a replica that was only on its way does not count
			of(id).losesReplica = true
		}
		if to[0] != had[0] {
			of(to[0]).getsLead = true
			of(had[0]).losesLead = of(had[0]).losesLead || q.Replicas != nil && slices.Contains(settled, had[0])
		}
	}
	if len(effects) == 0 {
		return nil
	}
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			replicas, isListed := wanted[p]
			if !isListed {
				if replicas = p.Replicas; p.Reassigning() {
					replicas = without(replicas, p.Removing)
				}
			}
			for k, id := range replicas {
				if e := effects[id]; e != nil {
					e.holds, e.leads = true, e.leads || k == 0
				}
			}
		}
		return true
	})
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		e, old := effects[b.Broker], sparing(m, b.Broker)
		note := old
		switch {
		case e == nil || Cordoned(m, b): // a cordon says it all, and ends by itself
		case isUnreadable(m, b.Broker, sparedKey):
		case e.losesReplica && !e.holds:
			note = emptied
		case e.getsReplica && old == emptied, e.getsLead:
			note = ""
		case e.losesLead && !e.leads && old == "":
			note = demoted
		}
		if note == "" && old != "" {
			records = append(records, removeNote(m, b.Broker, sparedKey)...)
		} else if note != old {
			records = append(records, &metadata.ConfigRecord{Resource: brokerNotes(b.Broker), Name: sparedKey, Value: &note})
		}
		return true
	})
	return records
}

// noteUncordon is for a request that names cordoned.log.dirs, with the records of the request. If the broker may get
// replicas after them, it plans that the balancer forgets all reasons to keep partitions away from the broker.
func noteUncordon(m *metadata.Image, r metadata.Resource, changes []metadata.Record) (records []metadata.Record) {
	id, err := strconv.ParseInt(r.Name, 10, 32)
	b := m.Broker(wire.BrokerID(id))
	if r.Type != metadata.ResourceBroker || err != nil || b == nil || Cordoned(m.With(changes...), b) {
		return nil
	}
	only := []wire.BrokerID{b.Broker}
	eachNoted(m, func(r metadata.Resource, t *metadata.Topic, p wire.Partition) {
		if n, err := moveNotes.Read(m, r.Name); err == nil && (slices.Contains(n.Seen, b.Broker) || slices.Contains(n.Led, b.Broker)) {
			n.Seen, n.Led = without(n.Seen, only), without(n.Led, only)
			records = append(records, n.record(r))
		}
	})
	return append(records, removeNote(m, b.Broker, sparedKey)...)
}
