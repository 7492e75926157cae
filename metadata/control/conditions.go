package control

import (
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// ConditionsOf derives the conditions of a broker from the metadata. [condition.Table] says what they
// mean. A nil broker, which is not registered, counts as fenced.
func ConditionsOf(m *metadata.Image, b *metadata.BrokerInfo) (set condition.Set) {
	if b == nil {
		return condition.Fenced
	}
	if b.Fenced {
		set |= condition.Fenced
	} else if b.ShuttingDown {
		set |= condition.ShuttingDown
	}
	if Cordoned(m, b) {
		set |= condition.Cordoned
	}
	notes := m.Config(brokerNotes(b.Broker))
	if _, ok := notes[unreachedKey]; ok && !b.Fenced {
		set |= condition.Unreachable
	}
	if _, ok := notes[string(OnProbation)]; ok {
		set |= condition.Probation
	}
	if _, ok := notes[string(ClockFarOff)]; ok {
		set |= condition.ClockSkew
	}
	if _, ok := notes[string(LacksBucket)]; ok {
		set |= condition.NoBucket
	}
	if _, ok := notes[string(FarSlower)]; ok {
		set |= condition.Slow
	}
	if _, ok := notes[annotation.FullDirectory.Key]; ok {
		set |= condition.DirectoryFull
	}
	return set | Fullness(notes[string(DiskFull)]).Condition()
}

// ReplicaConditions returns the conditions of a broker as a follower of one partition.
func ReplicaConditions(m *metadata.Image, t *metadata.Topic, i wire.Partition, id wire.BrokerID) condition.Set {
	set := withDirectory(m, ConditionsOf(m, m.Broker(id)), id, t.ID, i)
	if InternalTopic(t.Name) {
		set &^= condition.DiskFull // it may use the reserve
	}
	return set
}

// ChangesReplicaConditions reports whether a note about a broker may change [SpareReplicas] or [FullReplicas].
func ChangesReplicaConditions(key string) bool {
	return strings.HasPrefix(key, "aside.") || strings.HasPrefix(key, "full.")
}

// AllConditions returns the conditions of the registered brokers that have any.
func AllConditions(m *metadata.Image) map[wire.BrokerID]condition.Set {
	all := map[wire.BrokerID]condition.Set{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if set := ConditionsOf(m, b); set != 0 {
			all[b.Broker] = set
		}
		return true
	})
	return all
}

// brokersFor returns the brokers whose verdict for a role is not worse than worst, sorted by id.
func brokersFor(m *metadata.Image, role condition.Role, worst condition.Verdict) (list []*metadata.BrokerInfo) {
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if ConditionsOf(m, b).For(role) <= worst {
			list = append(list, b)
		}
		return true
	})
	return list
}
