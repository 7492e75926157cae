package control

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// confirmTransfer plans the confirmation of a leader that has seen the state p.
func (s *testState) confirmTransfer(p metadata.PartitionInfo) []metadata.Record {
	return s.confirmTransferOf(testTopicID, 0, p)
}

func (s *testState) confirmTransferOf(topic wire.TopicID, i wire.Partition, p metadata.PartitionInfo) []metadata.Record {
	q := AlterISR{Topic: topic, Partition: i, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.Epoch, ISR: isrMembers(p.ISR...), TransferTo: &p.Transfer.To}
	records, _, _ := AlterPartition(s.image(), p.Leader, s.image().Broker(p.Leader).Epoch, []AlterISR{q})
	return records
}

func (s *testState) wantLeader(when string, leader wire.BrokerID, transfer metadata.LeaderTransfer) {
	s.t.Helper()
	if p := s.partition(); p.Leader != leader || p.Transfer != transfer {
		s.t.Fatal(when, "got", p, "want the leader", leader, "and the transfer", transfer)
	}
}

func recordsOf[T any](records []metadata.Record, _ T) []metadata.Record { return records }

func TestEveryPlannedChangeBeginsWithATransfer(t *testing.T) {
	type plan = func(*metadata.Image) []metadata.Record
	moveTo := func(replicas ...wire.BrokerID) plan {
		return func(m *metadata.Image) []metadata.Record {
			return recordsOf(Reassign(m, Policy{}, []Reassignment{{"t", 0, replicas}}, false, nil))
		}
	}
	var none metadata.LeaderTransfer
	pending := metadata.TransferTo(2)
	for name, c := range map[string]struct {
		plan         plan
		adding       []wire.BrokerID
		afterTimeout wire.BrokerID
		afterPause   metadata.LeaderTransfer
	}{
		"shutdown":     {func(m *metadata.Image) []metadata.Record { return BeginShutdown(m, 1) }, nil, 2, none},
		"demotion":     {func(m *metadata.Image) []metadata.Record { return SetAside(m, 1, ClockFarOff, true) }, nil, 2, none},
		"election":     {func(m *metadata.Image) []metadata.Record { return recordsOf(ElectPreferred(m, nil)) }, nil, 1, none},
		"balance":      {func(m *metadata.Image) []metadata.Record { return recordsOf(BalanceLeaders(m, 0, 1)) }, nil, 1, none},
		"reassignment": {moveTo(2, 3), nil, 1, pending},
		"cancellation": {moveTo(), ids(1, 4), 1, pending},
	} {
		t.Run(name, func(t *testing.T) {
			begin := func() *testState {
				p := &metadata.PartitionRecord{Replicas: ids(2, 1, 3, 4), ISR: ids(1, 2, 3), Adding: c.adding, Leader: 1}
				s := newStateWithTopic(t, 4, p)
				s.commit(c.plan(s.image())...)
				return s
			}
			s := begin()
			s.commit(RaiseLeaderEpoch(s.image().Topic("t"), 0, 9))
			s.commit(c.plan(s.image())...)
			s.wantLeader("before the confirmation", 1, pending)
			other := s.partition()
			other.Transfer.To = 3
			s.commit(s.confirmTransfer(other)...)
			s.wantLeader("after a confirmation for another broker", 1, pending)
			s.commit(s.confirmTransfer(s.partition())...)
			s.wantLeader("after the confirmation", 2, none)

			s = begin()
			s.fence(1)
			s.wantLeader("after the leader's death", 2, none)

			s = begin()
			s.commit(SkipTransfers(s.image(), 1, nil)...)
			s.wantLeader("after the leader's failure", c.afterTimeout, none)

			s = begin()
			delayed := s.partition()
			var watch TransferWatch
			tick := func(times ...time.Duration) {
				for _, at := range times {
					s.commit(watch.Plan(time.Unix(0, int64(at)), s.image())...)
					s.commit(SettlePartitions(s.image())...)
				}
			}
			tick(0, TransferTimeout-1)
			s.wantLeader("before the timeout", 1, pending)
			tick(TransferTimeout, TransferTimeout+1)
			s.wantLeader("after the timeout", c.afterTimeout, none)
			if got := watch.Postponed(); (len(got) == 1) != (c.afterTimeout == 1) {
				t.Errorf("got the postponed partitions %v, want one only if the leader stays", got)
			}
			tick(TransferTimeout + transferPause)
			s.commit(s.confirmTransfer(delayed)...)
			s.wantLeader("after the pause and a delayed confirmation", c.afterTimeout, c.afterPause)
		})
	}
}

func TestAShutdownWaitsOnlyForAnInSyncReplica(t *testing.T) {
	s := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), newlyFounded()...)
	s.commit(BeginShutdown(s.image(), 1)...)
	s.fence(2)
	s.wantLeader("after the next leader's death", 1, metadata.TransferTo(3))
	s.commit(BeginShutdown(s.image(), 3)...)
	s.wantLeader("without a live follower", 1, metadata.LeaderTransfer{})
}

func TestAShutdownGetsTheWholeTimeForItsTransfer(t *testing.T) {
	s := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(2, 1, 3), ISR: ids(1, 2, 3), Leader: 1}, newlyFounded()...)
	var watch TransferWatch
	s.commit(recordsOf(ElectPreferred(s.image(), nil))...)
	watch.Plan(time.Unix(0, 0), s.image())
	s.commit(BeginShutdown(s.image(), 1)...)
	s.commit(watch.Plan(time.Unix(0, int64(TransferTimeout)), s.image())...)
	s.wantLeader("at the timeout of the election", 1, metadata.TransferTo(2))
}

func TestFullDisksResumeNoPostponedTransfer(t *testing.T) {
	p := partitionWithISR(1, 2, 3)
	p.Removing = ids(1)
	s := newStateWithTopic(t, 3, p, newlyFounded()...)
	s.commit(NoteFullDisks(s.image(), AllLatencies{1: {Fullness: Full}, 2: {Fullness: Full}, 3: {Fullness: Full}})...)
	s.wantLeader("when all are full", 1, metadata.LeaderTransfer{})
}
