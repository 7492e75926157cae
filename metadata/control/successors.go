package control

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// A node that returns with an empty directory is a new broker at the address of an old one, its
// predecessor. The new broker is the successor: it gets the predecessor's replicas and its vote, and the
// predecessor is removed when it has neither. Addresses are also reused by chance, so the predecessor
// may still return. That is safe, since its replicas leave it only through reassignments, which need a
// leader.

// successorKey is the note about a predecessor that has the id of its successor.
var successorKey = annotation.Successor.Key

// SuccessorOf returns the successor of a broker, or nil if it has none. The broker may not be fenced
// yet. A cordoned broker passes nothing on, and takes nothing over.
func SuccessorOf(m *metadata.Image, b *metadata.BrokerInfo) *metadata.BrokerInfo {
	s := notedSuccessor(m, b)
	if s == nil || Cordoned(m, b) || Cordoned(m, s) || mutant.NoSuccessors.On() {
		return nil
	}
	return s
}

func notedSuccessor(m *metadata.Image, b *metadata.BrokerInfo) *metadata.BrokerInfo {
	resource := brokerNotes(b.Broker)
	if _, ok := m.Config(resource)[successorKey]; !ok {
		return nil
	}
	id, err := annotation.Successor.Read(m, resource.Name)
	if err != nil {
		return nil // no broker takes over, and b is not removed
	}
	return m.Broker(id)
}

// hasClientAddress reports whether r advertises an address of the broker b to clients. An address that
// a third, unfenced broker has too does not count: all nodes may have a listener on localhost.
func hasClientAddress(m *metadata.Image, r *metadata.RegisterBroker, b *metadata.BrokerInfo) bool {
	return slices.ContainsFunc(r.Endpoints, func(e metadata.Endpoint) bool {
		has := func(b *metadata.BrokerInfo) bool {
			return slices.ContainsFunc(b.Endpoints, func(o metadata.Endpoint) bool { return o.Host == e.Host && o.Port == e.Port })
		}
		return has(b) && !slices.ContainsFunc(m.Unfenced(), func(o *metadata.BrokerInfo) bool { return o.Broker != r.Broker && o.Broker != b.Broker && has(o) })
	})
}

func successorNote(of, successor wire.BrokerID) metadata.Record {
	return &metadata.ConfigRecord{Resource: brokerNotes(of), Name: successorKey, Value: new(strconv.Itoa(int(successor)))}
}

// noteSuccession plans the notes that follow from a registration. A new directory succeeds the brokers
// with its address for clients, or if there are none, those with its internal address. They need not be
// fenced yet: see [EndSuccession]. A predecessor that returns, as when its disk is mounted again, in turn
// succeeds the broker that stood in for it.
func noteSuccession(m *metadata.Image, r *metadata.RegisterBroker) []metadata.Record {
	known := m.BrokerByDirectory(r.Directory)
	var byClient, byInternal []*metadata.BrokerInfo
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		switch {
		case b.Broker == r.Broker, known != nil && notedSuccessor(m, known) != b:
		case hasClientAddress(m, r, b):
			byClient = append(byClient, b)
		case b.Internal == r.Internal && r.Internal != "":
			byInternal = append(byInternal, b)
		}
		return true
	})
	if len(byClient) == 0 {
		byClient = byInternal
	}
	records := EndSuccession(m, r.Broker)
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if isUnreadable(m, b.Broker, successorKey) {
			return true
		}
		// The predecessors of a predecessor pass on to the new broker too.
		if b.Broker != r.Broker && (slices.Contains(byClient, b) || slices.Contains(byClient, notedSuccessor(m, b))) {
			records = append(records, successorNote(b.Broker, r.Broker))
		}
		return true
	})
	return records
}

// EndSuccession plans that a broker has no successor any more, since it has shown that it is alive.
// Reassignments that have begun go on.
func EndSuccession(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	return removeNote(m, id, successorKey)
}

// Takeovers returns the successors of fenced brokers that are live and can be called, by the ids of
// these predecessors.
func Takeovers(m *metadata.Image) map[wire.BrokerID]wire.BrokerID {
	out := map[wire.BrokerID]wire.BrokerID{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if b.Fenced {
			if s := SuccessorOf(m, b); s != nil && s.Live() && !IsUnreached(m, s) {
				out[b.Broker] = s.Broker
			}
		}
		return true
	})
	return out
}

// PendingTakeover returns what a broker has still to take over from its predecessors, or "" if there is
// nothing. The parameter voters has the directories of the quorum's voters. A partition without another
// replica does not count, since no wait would bring it back. Neither does one that an operator has
// assigned to both brokers.
func PendingTakeover(m *metadata.Image, successor wire.BrokerID, voters []wire.UUID) (why string) {
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		s := SuccessorOf(m, b)
		if s == nil || s.Broker != successor {
			return true
		}
		copying, leaderless := 0, 0
		eachReplicaOf(m, b.Broker, func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) {
			switch {
			case len(p.Replicas) == 1, slices.Contains(p.ISR, successor) && !slices.Contains(p.Removing, b.Broker):
			case p.Leader == wire.NoBroker:
				leaderless++
			default:
				copying++
			}
		})
		switch prefix := fmt.Sprintf("broker %d takes the place of broker %d", successor, b.Broker); {
		case !b.Fenced:
			why = prefix + ", which is not fenced yet"
		case copying > 0:
			why = fmt.Sprintf("%s, and %d of its replicas %s not copied yet", prefix, copying, plural.Pick(copying, "is", "are"))
		case leaderless > 0:
			why = fmt.Sprintf("%s, and %d of its partitions %s no leader to copy %s from: see 'kraftgo cluster health'",
				prefix, leaderless, plural.Pick(leaderless, "has", "have"), plural.Pick(leaderless, "it", "them"))
		case slices.Contains(voters, b.Directory) && !slices.Contains(voters, s.Directory):
			why = prefix + ", and does not have its vote yet"
		}
		return why == ""
	})
	return why
}

// eachReplicaOf calls f for each partition that is assigned to a broker.
func eachReplicaOf(m *metadata.Image, id wire.BrokerID, f func(*metadata.Topic, wire.Partition, *metadata.PartitionInfo)) {
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if slices.Contains(t.Partitions[i].Replicas, id) {
				f(t, wire.Partition(i), &t.Partitions[i])
			}
		}
		return true
	})
}

// RemovePredecessor plans the removal of one predecessor that has neither replicas nor a vote, and
// returns its id. Unlike [Unregister], it lets the broker's directory join again.
func RemovePredecessor(m *metadata.Image, voters []wire.UUID) (records []metadata.Record, id wire.BrokerID) {
	takeovers := Takeovers(m)
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if _, ok := takeovers[b.Broker]; !ok || slices.Contains(voters, b.Directory) {
			return true
		}
		held := 0
		eachReplicaOf(m, b.Broker, func(*metadata.Topic, wire.Partition, *metadata.PartitionInfo) { held++ })
		if held == 0 {
			records, id = planRemoval(m, b), b.Broker
		}
		return records == nil
	})
	return records, id
}

// SoleCopies returns the partitions of which no other broker than the given one is known to have all
// acknowledged records.
func SoleCopies(m *metadata.Image, id wire.BrokerID) (list []wire.TopicPartition) {
	eachReplicaOf(m, id, func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) {
		if len(without(union(p.ISR, p.ELR), []wire.BrokerID{id})) == 0 && slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), id) {
			list = append(list, wire.TopicPartition{Topic: t.Name, Partition: i})
		}
	})
	return list
}

// maxNamedPartitions is how many partitions [NamePartitions] names.
const maxNamedPartitions = 50

// NamePartitions returns partitions as text for a message.
func NamePartitions(list []wire.TopicPartition) string {
	var text []byte
	for i, p := range list[:min(len(list), maxNamedPartitions)] {
		if i > 0 {
			text = append(text, ", "...)
		}
		text = fmt.Appendf(text, "%s:%d", p.Topic, p.Partition)
	}
	if more := len(list) - maxNamedPartitions; more > 0 {
		text = fmt.Appendf(text, " and %d more", more)
	}
	return string(text)
}
