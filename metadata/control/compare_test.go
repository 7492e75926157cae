package control

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// logUpTo returns the state of a log whose records are all of leader epoch 2.
func logUpTo(end, committed wire.Offset) ReplicaState {
	return ReplicaState{LastEpoch: 2, End: end, Committed: committed, EpochStarts: []wire.EpochStart{{Epoch: 2}}}
}

// then returns the state after records of a later epoch were appended.
func (s ReplicaState) then(epoch wire.LeaderEpoch, end, committed wire.Offset) ReplicaState {
	s.EpochStarts = append(slices.Clone(s.EpochStarts), wire.EpochStart{Epoch: epoch, Start: s.End})
	s.LastEpoch, s.End, s.Committed = epoch, end, committed
	return s
}

func (s ReplicaState) from(start wire.Offset) ReplicaState {
	s.Start = start
	return s
}

// reports has the states of the replicas in a state of [newStateWithTopic].
type reports map[wire.BrokerID]ReplicaState

var absent = ReplicaState{Unresponsive: true}

func (r reports) results() SurveyResults {
	s := SurveyResults{}
	for id, state := range r {
		s[SurveyKey{wire.TopicIDPartition{Topic: testTopicID}, id, wire.BrokerEpoch(id)}] = state
	}
	return s
}

func TestLogsAreComparedBeforeAnEligibleReplicaLeads(t *testing.T) {
	const none = wire.NoBroker
	old, whole, unproven := logUpTo(10, 10), logUpTo(90, 80), logUpTo(90, 10)
	for name, c := range map[string]struct {
		elr, fenced []wire.BrokerID
		lossEpoch   wire.LeaderEpoch
		reports     reports
		want        wire.BrokerID
	}{
		"equal logs":                             {elr: ids(3, 2, 1), reports: reports{1: whole, 2: whole, 3: whole}, want: 1},
		"an old disk":                            {elr: ids(1, 2, 3), reports: reports{1: old, 2: whole, 3: whole}, want: 2},
		"an old disk, and watermarks that lag":   {elr: ids(1, 2, 3), reports: reports{1: old, 2: unproven, 3: unproven}, want: 2},
		"an old disk with a newer epoch":         {elr: ids(1, 2), reports: reports{1: old.then(4, 95, 10), 2: whole}, want: 2},
		"a silent broker may still lead":         {elr: ids(1, 2, 3), reports: reports{1: whole, 2: whole}, want: none},
		"two eligible logs are enough":           {elr: ids(1, 2, 3), fenced: ids(3), reports: reports{1: whole, 2: whole}, want: 1},
		"the second broker still starts":         {elr: ids(1, 2, 3), fenced: ids(2, 3), reports: reports{1: old, 3: absent}, want: none},
		"the best broker is not unfenced yet":    {elr: ids(1, 2), fenced: ids(2), reports: reports{1: old, 2: whole}, want: none},
		"no other broker can be reached":         {elr: ids(1, 2, 3), fenced: ids(2, 3), reports: reports{1: old, 2: absent, 3: absent}, want: 1},
		"the only eligible log is old":           {elr: ids(1), reports: reports{1: old, 2: logUpTo(50, 40), 3: whole}, want: 3},
		"it is old, and watermarks lag":          {elr: ids(1), reports: reports{1: old, 2: unproven, 3: absent}, want: 2},
		"it is old, with an uncommitted end":     {elr: ids(1), reports: reports{1: logUpTo(15, 10), 2: old.then(3, 14, 13), 3: absent}, want: 2},
		"it is old, and an eligible one is away": {elr: ids(1, 3), fenced: ids(3), reports: reports{1: old, 2: whole, 3: absent}, want: none},
		"a former leader has an uncommitted end": {elr: ids(1), reports: reports{1: logUpTo(15, 10), 2: old.then(3, 20, 10), 3: absent}, want: 1},
		"the only eligible log cannot be read":   {elr: ids(1), reports: reports{1: {Suspect: true}, 2: old, 3: absent}, want: 1},
		"a longer log has deleted records":       {elr: ids(1), reports: reports{1: old.from(5), 2: unproven, 3: absent}, want: 1},
		"an unclean election gave the rest up":   {elr: ids(1), lossEpoch: 3, reports: reports{1: old, 2: whole, 3: whole}, want: 1},
		"both logs have acknowledged records":    {elr: ids(1), reports: reports{1: old.then(4, 20, 20), 2: whole, 3: absent}, want: 1},
	} {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ELR: c.elr, Leader: none, LeaderEpoch: 5, LossEpoch: c.lossEpoch}, newlyFounded()...)
		for _, id := range c.fenced {
			state.fence(id)
		}
		state.commit(SettlePartitions(state.image())...)
		state.commit(ElectEligible(state.image(), state.image(), c.reports.results())...)
		if p := state.partition(); p.Leader != c.want || p.LossEpoch != c.lossEpoch {
			t.Errorf("%s: got %+v; want leader %d, and the same loss epoch", name, p, c.want)
		}
	}
}

func TestAnUncleanElectionSetsTheLossEpoch(t *testing.T) {
	state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), Leader: wire.NoBroker, LeaderEpoch: 5})
	records, _ := ElectUnclean(state.image(), nil, nil)
	state.commit(records...)
	if p := state.partition(); p.LossEpoch != 6 || p.LeaderEpoch != 6 {
		t.Errorf("got %+v, want 6 for both epochs", p)
	}
}

func TestALeaderSkipsTheEpochsThatAnAbsentReplicaMayHave(t *testing.T) {
	whole := logUpTo(90, 80)
	for _, c := range []struct {
		third        ReplicaState
		before, want wire.LeaderEpoch
	}{{whole, 5, 6}, {absent, 5, 105}, {absent, 1<<22 - 50, 1<<22 - 49}} {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ELR: ids(1, 2), Leader: wire.NoBroker, LeaderEpoch: c.before}, newlyFounded()...)
		state.commit(ElectEligible(state.image(), state.image(), reports{1: whole, 2: whole, 3: c.third}.results())...)
		if got := state.partition().LeaderEpoch; got != c.want {
			t.Errorf("after epoch %d, with a third replica %+v: got epoch %d, want %d", c.before, c.third, got, c.want)
		}
	}
}
