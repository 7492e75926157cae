package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// An older copy that returns after the election was never compared, and stays eligible while the ISR
// is too small. An eligible replica does not empty its log. So if the leader has removed tombstones
// that the copy lacks, it could never catch up, and the ISR would stay too small.

// FindEligibleFollowers returns the reports that [DropOutdated] needs.
func FindEligibleFollowers(m *metadata.Image) (list []Question) {
	e := newElectionRules(m)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; e.hasEligibleFollower(p) {
				brokers := append(filter(p.ELR, e.live), p.Leader)
				list = append(list, Question{wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}, brokers})
			}
		}
		return true
	})
	return list
}

func (e *electionRules) hasEligibleFollower(p *metadata.PartitionInfo) bool {
	return slices.ContainsFunc(p.ELR, e.live) && e.live(p.Leader)
}

// DropOutdated plans that replicas leave the ELR if they lack records that their leader knows to be
// committed. Each broker must have applied the metadata surveyed before it reported.
func DropOutdated(m, surveyed *metadata.Image, s SurveyResults) []metadata.Record {
	e := newElectionRules(m)
	return e.planChanges(func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		if !e.hasEligibleFollower(p) {
			return target{}, false
		}
		_, then := partitionOf(surveyed, wire.TopicIDPartition{Topic: t.ID, Partition: i})
		if then == nil || then.Epoch != p.Epoch {
			return target{}, false // the watermark may have moved between two reports
		}
		c := e.newComparison(t, i, s)
		want := unchanged(p)
		want.mayLackRecords = filter(intersect(p.ELR, c.known), func(id wire.BrokerID) bool {
			return slices.Contains(c.known, p.Leader) && c.states[id].lacksCommittedOf(c.states[p.Leader])
		})
		return want, len(want.mayLackRecords) > 0
	})
}
