package control

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// migrated commits the migration of a state, which nothing else may precede.
func (s *testState) migrated() *metadata.Image {
	s.t.Helper()
	records := Migrate(s.image())
	if err := metadata.CheckLevel(s.image(), records); err != nil {
		s.t.Fatal(err)
	}
	s.commit(records...)
	return s.image()
}

func TestAMigrationTakesTheStepsOfTheLevelsThatItPasses(t *testing.T) {
	for level, want := range map[int16]string{
		1: `map[group.version:1 kraftgo.version:7 share.version:2 streams.version:1 transaction.version:2], console "false"`,
		2: `map[group.version:1 kraftgo.version:7 share.version:2 streams.version:1], console "false"`,
		3: `map[kraftgo.version:7 streams.version:1], console ""`,
		4: `map[kraftgo.version:7], console ""`,
		6: `map[kraftgo.version:7], console ""`,
		8: `map[kraftgo.version:8], console ""`,
	} {
		s := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 2), Leader: 1, LeaderEpoch: 5}, withLevel(level)...)
		m := s.migrated()
		console, _ := Founded(m, ConsoleSetting)
		if got := fmt.Sprintf("%v, console %q", m.Features(), console); got != want {
			t.Errorf("from level %d: got %s, want %s", level, got, want)
		}
		if again := Migrate(m); len(again) > 0 {
			t.Errorf("from level %d: a second migration has %s, want nothing", level, recordsText(again))
		}
	}
}

// The last broker to stop comes back from a stale snapshot, and is the only eligible one.
func TestAfterAMigrationAStaleDiskCostsNoRecord(t *testing.T) {
	s := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 2, 3), Leader: 1}, withLevel(2)...)
	for id := range wire.BrokerID(3) {
		s.fence(id + 1)
	}
	s.migrated()
	for id := range wire.BrokerID(3) {
		s.commit(Unfence(s.image(), id+1)...)
	}
	reports := s.survey(func(id wire.BrokerID) ReplicaState {
		if id == 3 {
			return ReplicaState{End: 50, Committed: 50}
		}
		return ReplicaState{End: 90, Committed: 90}
	})
	s.commit(ElectEligible(s.image(), s.image(), reports)...)
	if p := s.partition(); p.Leader != 1 {
		t.Errorf("got %+v, want broker 1 to lead with all records", p)
	}
}

// Release 0.2 has the protection among the defaults of all brokers, where requests reach it.
func TestAMigrationMovesTheProtection(t *testing.T) {
	s := &testState{t: t, state: metadata.NewState()}
	s.commit(withLevel(2)...)
	for name, value := range map[string]string{ACLsSetting: "enforced", SuperUsersSetting: "User:admin", "log.retention.ms": "1"} {
		s.commit(&metadata.ConfigRecord{Resource: allBrokers, Name: name, Value: &value})
	}
	m := s.migrated()
	if users, _ := Founded(m, SuperUsersSetting); users != "User:admin" || !WasFoundedSecure(m) || len(m.Config(allBrokers)) != 1 {
		t.Errorf("super.users is %q, and the defaults are %v; want User:admin, and only log.retention.ms", users, m.Config(allBrokers))
	}
}
