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
		1: `map[group.version:1 kraftgo.version:7 share.version:2 streams.version:1 transaction.version:2], console "false", loss epoch 5`,
		2: `map[group.version:1 kraftgo.version:7 share.version:2 streams.version:1], console "false", loss epoch 5`,
		3: `map[kraftgo.version:7 streams.version:1], console "", loss epoch 5`,
		4: `map[kraftgo.version:7], console "", loss epoch 5`,
		6: `map[kraftgo.version:7], console "", loss epoch 0`,
		8: `map[kraftgo.version:8], console "", loss epoch 0`,
	} {
		s := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 2), Leader: 1, LeaderEpoch: 5}, withLevel(level)...)
		m := s.migrated()
		console, _ := Founded(m, ConsoleSetting)
		if got := fmt.Sprintf("%v, console %q, loss epoch %d", m.Features(), console, s.partition().LossEpoch); got != want {
			t.Errorf("from level %d: got %s, want %s", level, got, want)
		}
		if again := Migrate(m); len(again) > 0 {
			t.Errorf("from level %d: a second migration has %s, want nothing", level, recordsText(again))
		}
	}
}

func TestAMigrationKeepsTheReplicasThatHaveAllRecords(t *testing.T) {
	inSync := &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 2, 3), Leader: 1, LeaderEpoch: 5}
	if records := Migrate(newStateWithTopic(t, 3, inSync, withLevel(4)...).image()); len(records) != 1 {
		t.Errorf("a partition in sync gets %s, want only the level", recordsText(records))
	}
	stopped := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 2, 3), Leader: 1}, withLevel(4, topicSetting(MinInSyncSetting, "2"))...)
	for id := range wire.BrokerID(3) {
		stopped.fence(id + 1)
	}
	stopped.migrated()
	if p := stopped.partition(); p.Leader != wire.NoBroker || len(p.ISR) > 0 || fmt.Sprint(p.ELR) != "[2 3]" {
		t.Errorf("after all brokers were stopped: got %+v, want no leader, and the last two eligible", p)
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
