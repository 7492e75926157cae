package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestABrokerThatIsSetAsideLeadsOnlyIfNoOtherCan(t *testing.T) {
	s := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3))
	wantLeader := func(when string, want wire.BrokerID) {
		t.Helper()
		if records, _ := BalanceLeaders(s.image(), 0, 10); len(records) > 0 {
			s.commitAndTransfer(records...)
		}
		if got := s.partition().Leader; got != want {
			t.Fatalf("%s: broker %d leads, want %d", when, got, want)
		}
	}
	s.commitAndTransfer(SetAside(s.image(), 1, ClockFarOff, true)...)
	wantLeader("after the note", 2)
	if leader := newPartition(s.image(), testTopicID, 1, ids(1, 3)).Leader; leader != 3 {
		t.Errorf("broker %d leads a new partition, want 3", leader)
	}
	s.commitAndTransfer(SetAside(s.image(), 1, ClockFarOff, false)...)
	wantLeader("after the note is removed", 1)
	s.commitAndTransfer(SetAside(s.image(), 1, ClockFarOff, true)...)
	s.fence(2)
	wantLeader("without broker 2", 3)
	s.noteReach(3, 1)
	wantLeader("beside a broker that cannot be called", 1)
}
