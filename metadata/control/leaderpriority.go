package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// leaderPriority orders the replicas of one partition that may lead it. A healthy one has 0, which is
// the highest.
type leaderPriority func(wire.BrokerID) int

// priorityIn returns the order for a partition. Whether a broker is down does not count, since the
// safety rules decide where such a broker may lead.
func (e *electionRules) priorityIn(topic wire.TopicID, i wire.Partition) leaderPriority {
	return func(id wire.BrokerID) int {
		set := withDirectory(e.m, e.conditions[id], id, topic, i)
		return (set &^ condition.Down).Priority(condition.Leader)
	}
}

// best returns the first of the listed brokers with the highest priority, or NoBroker if there is none.
func (priority leaderPriority) best(list []wire.BrokerID) wire.BrokerID {
	if len(list) == 0 {
		return wire.NoBroker
	}
	return slices.MaxFunc(list, func(a, b wire.BrokerID) int { return priority(a) - priority(b) })
}

// isDemoted reports whether a replica leads only as a last resort.
func (priority leaderPriority) isDemoted(id wire.BrokerID) bool { return priority(id) < 0 }
