package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// Broker 1 leads alone in epoch 5, and broker 2 asks.
func TestVerdictsAboutCuts(t *testing.T) {
	old, whole, unproven := logUpTo(10, 10), logUpTo(90, 80), logUpTo(90, 10)
	forked := old.then(5, 99, 99)
	compacted := forked
	compacted.CleanedTo = 95
	for name, c := range map[string]struct {
		elr                []wire.BrokerID
		lossEpoch          wire.LeaderEpoch
		committed          wire.Offset
		isUnclean, wasKept bool
		reports            reports
		want               Verdict
		wantLeader         wire.BrokerID
	}{
		"an uncommitted end":                   {reports: reports{1: forked, 2: unproven}, want: CutAllowed, wantLeader: 1},
		"the leader has an old disk":           {committed: 80, reports: reports{1: old, 2: whole}, wantLeader: 2},
		"the watermark does not prove that":    {reports: reports{1: old, 2: unproven}, wantLeader: 2},
		"it has written, and not acknowledged": {elr: ids(2), committed: 80, reports: reports{1: old.then(5, 99, 10), 2: whole}, wantLeader: 2},
		"it has acknowledged other records":    {committed: 80, reports: reports{1: forked, 2: whole}, want: CutForbidden, wantLeader: 1},
		"the operator accepts the loss":        {isUnclean: true, committed: 80, reports: reports{1: forked, 2: whole}, want: CutAllowed, wantLeader: 1},
		"after an unclean election":            {lossEpoch: 5, committed: 80, reports: reports{1: old, 2: whole}, want: CutAllowed, wantLeader: 1},
		"the follower has not reported":        {reports: reports{1: old}, want: CutUndecided, wantLeader: 1},
		"compaction hides the epochs":          {committed: 80, reports: reports{1: compacted, 2: whole}, want: CutAllowed, wantLeader: 1},
		"compaction came after the verdict":    {wasKept: true, committed: 80, reports: reports{1: compacted, 2: whole}, want: CutForbidden, wantLeader: 1},
	} {
		p := &metadata.PartitionRecord{Replicas: ids(1, 2), ISR: ids(1), ELR: c.elr, Leader: 1, LeaderEpoch: 5, LossEpoch: c.lossEpoch}
		state := newStateWithTopic(t, 2, p, newlyFounded()...)
		cut := Cut{Partition: wire.TopicIDPartition{Topic: testTopicID}, LeaderEpoch: 5, LastEpoch: 2, Committed: c.committed, WasKept: c.wasKept}
		records, verdicts := JudgeCuts(state.image(), 2, []Cut{cut}, c.reports.results(), func(string) bool { return c.isUnclean })
		state.commit(records...)
		state.commit(ElectEligible(state.image(), state.image(), c.reports.results())...)
		if leader := state.partition().Leader; verdicts[0] != c.want || leader != c.wantLeader || (len(records) == 0) != (leader == 1) {
			t.Errorf("%s: got verdict %d, leader %d and %s; want verdict %d and leader %d", name, verdicts[0], leader, recordsText(records), c.want, c.wantLeader)
		}
	}
}
