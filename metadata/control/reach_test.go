package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// noteReach commits that the callers cannot call a broker.
func (s *testState) noteReach(id wire.BrokerID, callers ...wire.BrokerID) {
	s.commitAndTransfer(NoteReach(s.image(), s.image().Broker(id), Unreached{Callers: callers, Reason: "no answer"})...)
}

func TestABrokerThatCannotBeCalledLeadsOnlyIfNoOtherCan(t *testing.T) {
	s := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3))
	wantLeader := func(when string, want wire.BrokerID) {
		t.Helper()
		if got := s.partition().Leader; got != want {
			t.Fatalf("%s: broker %d leads, want %d", when, got, want)
		}
	}
	s.noteReach(1, 3)
	wantLeader("after the note", 2)
	if records, _ := BalanceLeaders(s.image(), 0, 10); len(records) > 0 {
		t.Errorf("BalanceLeaders plans %s, want nothing", recordsText(records))
	}
	if records, results := ElectPreferred(s.image(), nil); len(records) > 0 || results[0].Refusal.Code != wire.ErrPreferredLeaderNotAvailable {
		t.Errorf("ElectPreferred plans %s with the result %+v, want a refusal", recordsText(records), results[0].Refusal)
	}
	if leader := newPartition(s.image(), testTopicID, 1, ids(1, 3)).Leader; leader != 3 {
		t.Errorf("broker %d leads a new partition, want 3", leader)
	}
	s.fence(2)
	wantLeader("without broker 2", 3)
	s.fence(3)
	wantLeader("as the last one in sync", 1)

	s = newStateWithTopic(t, 3, partitionWithISR(1, 2, 3))
	s.noteReach(1, 3)
	s.noteReach(1)
	records, _ := BalanceLeaders(s.image(), 0, 10)
	s.commitAndTransfer(records...)
	wantLeader("after the note is removed", 1)
}

// A quorum of three in which two voters cannot be called would decide nothing.
func TestABrokerThatCannotBeCalledGetsNoVote(t *testing.T) {
	view := QuorumView{Target: 3, Self: wire.UUID{1}, Members: []QuorumMember{{wire.UUID{1}, "1", true}}, Conditions: conditions{2: condition.Unreachable, 3: condition.Unreachable}}
	for id := range byte(3) {
		view.Nodes = append(view.Nodes, QuorumNode{Broker: wire.BrokerID(id + 1), Directory: wire.UUID{id + 1}, Address: string('1' + id), AliveFor: 1})
	}
	if step := NextQuorumStep(view); step != nil {
		t.Errorf("the step is %s, want none", stepText(step))
	}
	view.Members = append(view.Members, QuorumMember{wire.UUID{2}, "2", false}, QuorumMember{wire.UUID{3}, "3", false})
	if step := NextQuorumStep(view); step == nil || step.Kind != RemoveMember {
		t.Errorf("with both staged, the step is %s, want a removal", stepText(step))
	}
}

func TestMissingVoter(t *testing.T) {
	m := newStateWithTopic(t, 4, partitionWithISR(1, 2, 3)).image()
	for _, c := range []struct {
		voters    []wire.UUID
		maxVoters int
		want      bool
	}{
		{[]wire.UUID{{1}}, 1, false}, {[]wire.UUID{{1}}, 0, false}, {[]wire.UUID{{1}}, 3, true}, {[]wire.UUID{{1}, {2}}, 0, true},
		{[]wire.UUID{{1}, {2}, {3}}, 3, false}, {[]wire.UUID{{1}, {2}, {3}}, 5, false}, {[]wire.UUID{{1}, {2}, {9}}, 3, true},
	} {
		if why := MissingVoter(m, c.voters, c.maxVoters); (why != "") != c.want {
			t.Errorf("%d voters of at most %d: got %q, want a reason: %t", len(c.voters), c.maxVoters, why, c.want)
		}
	}
}
