package replica

import (
	"context"
	"slices"

	"github.com/kraftgo/kraftgo/replication"
)

// confirmUnopened confirms the leader transfers of the listed replicas that should lead and could not
// be opened. They serve no follower, so waiting gains nothing. Without a confirmation, no election or
// reassignment could take the leadership from them.
func (m *Manager) confirmUnopened(list []Assignment) {
	var confirmations []Alteration
	for _, a := range list {
		if !a.Transfer.IsPending || a.Leader != m.env.Broker || m.Partition(a.Key()) != nil {
			continue
		}
		p := replication.Proposal{LeaderEpoch: a.Epoch, PartitionEpoch: a.PartitionEpoch, Transfer: a.Transfer}
		for _, id := range slices.Sorted(slices.Values(a.InSync)) {
			p.ISR = append(p.ISR, replication.Member{Broker: id, Epoch: replication.NoBrokerEpoch})
		}
		confirmations = append(confirmations, Alteration{a.Key(), p})
	}
	for part := range slices.Chunk(confirmations, maxAlterationsPerRequest) {
		// The call has its own timeout. After a failure, the next attempt to open the replicas repeats it.
		go func() { _, _ = m.alterer.request(context.Background(), part) }()
	}
}
