package control

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

func TestAFollowerWithoutCommittedRecordsIsNotEligible(t *testing.T) {
	leader := logUpTo(90, 80)
	for name, c := range map[string]struct {
		reports    reports
		hasChanged bool
		want       []wire.BrokerID
	}{
		"an old disk":               {reports: reports{1: leader, 2: logUpTo(79, 10), 3: logUpTo(80, 10)}, want: ids(3)},
		"the followers are silent":  {reports: reports{1: leader, 2: absent}, want: ids(2, 3)},
		"the leader is silent":      {reports: reports{2: logUpTo(10, 10)}, want: ids(2, 3)},
		"the log cannot be read":    {reports: reports{1: leader, 2: {Suspect: true}}, want: ids(2, 3)},
		"the partition has changed": {reports: reports{1: leader, 2: logUpTo(10, 10)}, hasChanged: true, want: ids(2, 3)},
	} {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1), ELR: ids(2, 3), Leader: 1, LeaderEpoch: 5}, newlyFounded()...)
		surveyed := state.image()
		if c.hasChanged {
			state.commit(&metadata.PartitionChange{Topic: testTopicID, ISR: ids(1), ELR: ids(2, 3), Leader: 1})
		}
		state.commit(DropOutdated(state.image(), surveyed, c.reports.results())...)
		if p := state.partition(); p.Leader != 1 || !slices.Equal(p.ELR, c.want) {
			t.Errorf("%s: got %+v; want leader 1 and the ELR %v", name, p, c.want)
		}
	}
}
