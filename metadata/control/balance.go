package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// BalanceLeaders plans that preferred replicas become leaders again, if they are live and in sync.
// The plan leaves out a broker unless more than the given percentage of its preferred replicas can
// become leaders again. Replicas that lead already do not count among these. For example, a broker
// has 20 preferred replicas, and the percentage is 10. Then at least three of the 20 must be live
// and in sync without being leaders.
//
// The parameter limit is the maximum number of partitions that the plan changes. The result more is
// true if there are further partitions to change.
func BalanceLeaders(m *metadata.Image, percent int, limit int) (records []metadata.Record, more bool) {
	e := newElectionRules(m)
	preferredCount, canReturnCount := map[wire.BrokerID]int{}, map[wire.BrokerID]int{}
	canReturn := func(t *metadata.Topic, i wire.Partition) bool {
		p := &t.Partitions[i]
		if p.Transfer.IsPending {
			return false
		}
		return p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0]) && e.live(p.Replicas[0]) && !e.priorityIn(t.ID, i).isDemoted(p.Replicas[0])
	}
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			preferredCount[p.Replicas[0]]++
			if canReturn(t, wire.Partition(i)) {
				canReturnCount[p.Replicas[0]]++
			}
		}
		return true
	})
	if len(canReturnCount) == 0 {
		return nil, false
	}
	planned := 0
	records = e.planChanges(func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		preferred := p.Replicas[0]
		if !canReturn(t, i) || 100*canReturnCount[preferred] <= percent*preferredCount[preferred] {
			return target{}, false
		}
		if planned == limit {
			more = true
			return target{}, false
		}
		planned++
		want := unchanged(p)
		want.electPreferred = true
		return want, true
	})
	return records, more
}
