package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// With durability=replicated, acknowledged records can be lost from a replica when all machines go
// down. So when the brokers come back, the controller must compare the states of the replicas
// before it elects a leader ([ElectLeaderless]). This must be so even if the durability was changed
// to fsync while the brokers were down. In this test, the brokers come back with
// log.durability=fsync, and the states are never compared. So the test wants no leader.
func TestNoLeaderBeforeReplicasAreCompared(t *testing.T) {
	// replicatedBroker returns the registration of a broker with log.durability=replicated.
	replicatedBroker := func(id wire.BrokerID) *metadata.RegisterBroker {
		return &metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}, Generation: 1, Replicated: true}
	}
	for name, c := range map[string]struct {
		before []metadata.Record      // sets the durability at first
		change func(state *testState) // changes the durability while all brokers are down
	}{
		"the topic's durability becomes fsync": {[]metadata.Record{topicSetting("durability", "replicated")}, func(state *testState) {
			fsync := []metadata.Record{topicSetting("durability", "fsync")}
			state.commit(append(fsync, AdaptToSettings(state.image(), fsync)...)...)
		}},
		"the topic's durability is removed": {[]metadata.Record{topicSetting("durability", "replicated")}, func(state *testState) {
			unset := topicSetting("durability", "")
			unset.Value = nil
			state.commit(append([]metadata.Record{unset}, AdaptToSettings(state.image(), []metadata.Record{unset})...)...)
		}},
		"log.durability of all brokers becomes fsync":                    {[]metadata.Record{replicatedBroker(1), replicatedBroker(2), replicatedBroker(3)}, func(*testState) {}},
		"the only broker with log.durability=replicated is unregistered": {[]metadata.Record{replicatedBroker(4)}, func(state *testState) { records, _ := Unregister(state.image(), 4); state.commit(records...) }},
		"the topic's durability stays replicated":                        {[]metadata.Record{topicSetting("durability", "replicated")}, func(*testState) {}},
	} {
		t.Run(name, func(t *testing.T) {
			state := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), append([]metadata.Record{topicSetting("min.insync.replicas", "2")}, c.before...)...)
			for id := wire.BrokerID(1); id <= 3; id++ {
				state.fence(id)
			}
			c.change(state)
			for id := wire.BrokerID(3); id >= 1; id-- {
				records, _, refusal := Register(state.image(), metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}, Generation: 2}, Damage{Lossy: true})
				if refusal != nil {
					t.Fatalf("register broker %d again: refused with %v", id, refusal)
				}
				state.commit(records...)
				state.commit(Unfence(state.image(), id)...)
				state.electAmongEquals()
				if p := state.partition(); p.Leader != wire.NoBroker {
					t.Errorf("after broker %d has come back, broker %d leads: %+v; want no leader before the states of the replicas were compared", id, p.Leader, p)
				}
			}
		})
	}
}

// The field Unsynced of a partition is cleared when the leader reports that all members of the ISR
// have synced the acknowledged records. A report from before the change of the durability does not
// count.
func TestUnsyncedIsClearedByAReportOfTheLeader(t *testing.T) {
	state := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), topicSetting("durability", "replicated"))
	setDurability := func(value string) {
		c := []metadata.Record{topicSetting("durability", value)}
		state.commit(append(c, AdaptToSettings(state.image(), c)...)...)
	}
	const unsynced, synced = false, true
	// request returns a request for the ISR [1 2], with the present epochs.
	request := func(synced bool) AlterISR {
		return AlterISR{Topic: testTopicID, LeaderEpoch: state.partition().LeaderEpoch, PartitionEpoch: state.partition().Epoch, ISR: isrMembers(1, 2), Synced: synced}
	}
	send := func(q AlterISR) wire.ErrorCode {
		records, results, refusal := alterAs(state.image(), 1, q)
		if refusal != nil {
			t.Fatalf("change the ISR: refused with %v", refusal)
		}
		state.commit(records...)
		return results[0].Code
	}
	setDurability("fsync")
	if !state.partition().Unsynced {
		t.Fatal("Unsynced is false after the durability has become fsync, want true")
	}
	if send(request(unsynced)); !state.partition().Unsynced {
		t.Error("a change of the ISR has cleared Unsynced, though the leader did not report synced records")
	}
	outdated := request(synced)
	setDurability("replicated")
	setDurability("fsync")
	if code := send(outdated); code != wire.ErrInvalidUpdateVersion || !state.partition().Unsynced {
		t.Errorf("report from before the last change of the durability: got %v; want INVALID_UPDATE_VERSION, and Unsynced still set", code)
	}
	if code := send(request(synced)); code != wire.ErrNone || state.partition().Unsynced {
		t.Errorf("after the leader has reported that all is synced: got code %v and partition %+v; want NONE, and Unsynced cleared", code, state.partition())
	}
}

// After min.insync.replicas is lowered, a high watermark may move that could not move before. Then
// replicas outside the ISR may lack committed records, so they are not eligible any more.
func TestALowerMinimumEndsEligibility(t *testing.T) {
	// newState returns a state in which only broker 1 is in sync, and broker 2 is eligible. The
	// minimum is 2 on all brokers, unless the settings of the topic have another one.
	newState := func(settings ...metadata.Record) *testState {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1), ELR: ids(2), Leader: 1}, settings...)
		for i := 1; i <= 3; i++ {
			state.commit(&metadata.RegisterBroker{Broker: wire.BrokerID(i), Directory: wire.UUID{byte(i)}, Generation: 1, MinInSync: 2}, &metadata.BrokerState{Broker: wire.BrokerID(i)})
		}
		return state
	}
	state := newState(topicSetting("min.insync.replicas", "3"))
	change := []metadata.Record{topicSetting("min.insync.replicas", "2")}
	if more := AdaptToSettings(state.image(), change); len(more) != 0 {
		t.Errorf("minimum lowered from 3 to 2, with one replica in sync: got the changes %s, want none", recordsText(more))
	}
	change = []metadata.Record{topicSetting("min.insync.replicas", "1")}
	state.commit(append(change, AdaptToSettings(state.image(), change)...)...)
	if p := state.partition(); len(p.ELR) > 0 || p.Leader != 1 || p.LeaderEpoch != 0 {
		t.Errorf("minimum lowered from 3 to 1: got %+v; want an empty ELR, and the same leader and leader epoch", p)
	}
	state = newState()
	one := "1"
	for _, name := range []string{"", "2"} { // all brokers; broker 2, which may lead the partition later
		change = []metadata.Record{&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker, Name: name}, Name: "min.insync.replicas", Value: &one}}
		if more := AdaptToSettings(state.image(), change); len(more) != 1 {
			t.Errorf("minimum lowered to 1 for broker %q (empty: for all): got %d changes, want 1", name, len(more))
		}
	}
	records, _, refusal := Register(state.image(), metadata.RegisterBroker{Broker: 4, Directory: wire.UUID{4}, MinInSync: 1}, Damage{})
	if refusal != nil {
		t.Fatalf("register broker 4: refused with %v", refusal)
	}
	state.commit(records...)
	if p := state.partition(); len(p.ELR) > 0 {
		t.Errorf("a broker whose own minimum is 1 has joined: got %+v, want an empty ELR", p)
	}
}
