package control

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// preferredIDStep is the distance between the ids that are tried for a preferred one. The successor of
// broker 2 is then broker 1002, and does not take the id of a pod that is added later.
const preferredIDStep = 1000

// TakePreferredID gives a new directory without an id the first free one of preferred, preferred+1000
// and so on. It plans the removal of the settings that an earlier broker with that id has left.
func TakePreferredID(m *metadata.Image, r *metadata.RegisterBroker, preferred wire.BrokerID) (records []metadata.Record) {
	if r.Broker >= 0 || preferred < 0 || m.BrokerByDirectory(r.Directory) != nil {
		return nil
	}
	for m.Broker(preferred) != nil || isAssigned(m, preferred) || isNotedSuccessor(m, preferred) {
		preferred += preferredIDStep
	}
	r.Broker = preferred
	for _, resource := range []metadata.Resource{ownResource(preferred), brokerNotes(preferred)} {
		for _, name := range slices.Sorted(maps.Keys(m.Config(resource))) {
			records = append(records, &metadata.ConfigRecord{Resource: resource, Name: name})
		}
	}
	return records
}

// isAssigned reports whether a partition has a replica on a broker, which need not be registered.
func isAssigned(m *metadata.Image, id wire.BrokerID) (found bool) {
	eachReplicaOf(m, id, func(*metadata.Topic, wire.Partition, *metadata.PartitionInfo) { found = true })
	return found
}

// isNotedSuccessor reports whether the note of a broker names id as its successor. A new broker with
// that id would get the replicas of a stranger.
func isNotedSuccessor(m *metadata.Image, id wire.BrokerID) (found bool) {
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		found = m.Config(brokerNotes(b.Broker))[successorKey] == ownResource(id).Name
		return !found
	})
	return found
}

// PlanRejoin reports whether a directory is that of a broker that was decommissioned: removed, with no
// replica left assigned to it. If so, it plans the end of the cordon that the drain has set.
func PlanRejoin(m *metadata.Image, directory wire.UUID) (records []metadata.Record, mayRejoin bool) {
	d := m.RemovedBrokerDirectory(directory)
	if d == nil || isAssigned(m, d.Broker) {
		return nil, false
	}
	if _, ok := m.Config(ownResource(d.Broker))[config.CordonedLogDirs]; ok {
		records = append(records, &metadata.ConfigRecord{Resource: ownResource(d.Broker), Name: config.CordonedLogDirs})
	}
	return records, true
}
