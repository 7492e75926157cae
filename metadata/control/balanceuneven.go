package control

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
)

// sparedBrokers returns a sentence for each broker that the balancer keeps below its share on an operator's order.
func sparedBrokers(m *metadata.Image) (list []string) {
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		var why string
		switch note := sparing(m, b.Broker); {
		case Cordoned(m, b):
			why = "gets no replicas, since it is cordoned"
		case note == emptied:
			why = "gets no replicas from it, since a client has emptied that broker"
		case note == demoted:
			why = "is made the preferred leader of no partition, since a client has taken all of those from it"
		default:
			return true
		}
		list = append(list, fmt.Sprintf("broker %d %s ('kraftgo node uncordon %[1]d' ends that)", b.Broker, why))
		return true
	})
	return list
}

// explainUneven returns a sentence for each broker that is further from its share than the tolerance, although the
// plan is not worth its moves. It finds the reason by planning again with fewer limits. It changes partitions.
func explainUneven(plan MovePlan, brokers []BrokerInPlan, partitions []PartitionInPlan, s BalancerSettings) (list []string) {
	goals := MoveGoals{Racks: true, Spread: true, Limits: s.BalanceLimits}
	forgetful := plan
	if slices.ContainsFunc(partitions, func(q PartitionInPlan) bool { return len(q.Left)+len(q.Led) > 0 }) && slices.ContainsFunc(plan.Brokers, s.isUneven) {
		for i := range partitions {
			partitions[i].Left, partitions[i].Led = nil, nil
		}
		forgetful = PlanMoves(brokers, partitions, goals)
	}
	free := forgetful
	if slices.ContainsFunc(partitions, func(q PartitionInPlan) bool { return q.Fixed }) {
		for i := range partitions {
			partitions[i].Left, partitions[i].Led, partitions[i].Fixed = nil, nil, false
		}
		free = PlanMoves(brokers, partitions, goals)
	}
	for i, b := range free.Brokers {
		if !slices.ContainsFunc(brokers, func(x BrokerInPlan) bool { return x.Broker == b.Broker && x.Usable }) {
			continue
		}
		for _, measure := range s.measures() {
			target := measure.of(b.Target)
			if !measure.isOff(b.Before, target) {
				continue
			}
			why := "no move evens that out: the partitions are too few or too large, or racks and disks do not allow it"
			switch {
			case measure.improves(b.Before, forgetful.Brokers[i].After, target):
				why = fmt.Sprintf("for 24 hours a partition does not return to a broker that it has left ('kraftgo node uncordon %d' ends that for this broker)", b.Broker)
				if measure.of(b.Before) > target {
					why = "for 24 hours a partition does not return to a broker that it has left"
				}
			case measure.improves(b.Before, b.After, target):
				why = "only moves of topics that it leaves alone would even that out"
			}
			list = append(list, fmt.Sprintf("broker %d keeps %s of its share of %s, since %s", b.Broker, percentOf(measure.of(b.Before), float64(target)), measure.name, why))
			break
		}
	}
	return list
}

// isUneven reports whether a broker is too far from its share by any measure.
func (s BalancerSettings) isUneven(b BrokerLoad) bool {
	return slices.ContainsFunc(s.measures(), func(m measure) bool { return m.isOff(b.Before, m.of(b.Target)) })
}
