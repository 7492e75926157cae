package control

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// This is figure 8 of the Raft paper. Broker 1 led for a moment, in epoch 5, and wrote records that
// no other broker got. Then broker 2 led again, and its records of epoch 4 were acknowledged. The
// last record of broker 1 has the highest epoch, but was never acknowledged. So the leader must be
// broker 2, or broker 3 if it has all records of broker 2. Broker 1 becomes leader only if brokers
// 2 and 3 have no records.
func TestUnacknowledgedRecordsDoNotWinAnElection(t *testing.T) {
	// replica returns the state of a replica whose log ends at an offset, and has these epochs.
	replica := func(end wire.Offset, epochs ...wire.EpochStart) ReplicaState {
		return ReplicaState{LastEpoch: epochs[len(epochs)-1].Epoch, End: end, EpochStarts: epochs}
	}
	unacknowledged := replica(60, wire.EpochStart{Epoch: 3}, wire.EpochStart{Epoch: 5, Start: 50})
	complete := replica(80, wire.EpochStart{Epoch: 3}, wire.EpochStart{Epoch: 4, Start: 40})
	empty := ReplicaState{LastEpoch: wire.NoLeaderEpoch}
	unresponsive := ReplicaState{Unresponsive: true}
	emptiedByRetention := ReplicaState{LastEpoch: wire.NoLeaderEpoch, Start: 100, End: 100}
	shortenedByRetention := replica(100, wire.EpochStart{Epoch: 4, Start: 80})
	shortenedByRetention.Start = 80
	for name, c := range map[string]struct {
		reported []ReplicaState // of brokers 1 to 3, in this order; only broker 2 is in LastKnownELR
		leader   wire.BrokerID
	}{
		"broker 1 has the highest epoch":                       {[]ReplicaState{unacknowledged, complete, replica(40, wire.EpochStart{Epoch: 3})}, 2},
		"broker 3 has all of broker 2's records, and more":     {[]ReplicaState{unacknowledged, complete, replica(90, wire.EpochStart{Epoch: 3}, wire.EpochStart{Epoch: 4, Start: 40}, wire.EpochStart{Epoch: 6, Start: 80})}, 3},
		"brokers 2 and 3 are empty":                            {[]ReplicaState{replica(60, wire.EpochStart{Epoch: 3}), empty, empty}, 1},
		"the state of broker 3 may still arrive":               {[]ReplicaState{unacknowledged, complete}, wire.NoBroker},
		"the states of brokers 2 and 3 may still arrive":       {[]ReplicaState{unacknowledged}, wire.NoBroker},
		"broker 3 has not responded for a long time":           {[]ReplicaState{unacknowledged, complete, unresponsive}, 2},
		"broker 2 has not responded for a long time":           {[]ReplicaState{unacknowledged, unresponsive, empty}, wire.NoBroker},
		"retention has emptied broker 2":                       {[]ReplicaState{unacknowledged, emptiedByRetention, complete}, 2},
		"broker 3 begins where broker 2 ends, after retention": {[]ReplicaState{unacknowledged, complete, shortenedByRetention}, 3},
	} {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), Leader: wire.NoBroker, LastKnownELR: ids(2)})
		survey := SurveyResults{}
		for i, reported := range c.reported {
			id := wire.BrokerID(i + 1)
			survey[SurveyKey{Partition: wire.TopicIDPartition{Topic: testTopicID}, Broker: id, Epoch: state.image().Broker(id).Epoch}] = reported
		}
		allowsUnclean := func(string) bool { return false }
		state.commit(ElectLeaderless(state.image(), allowsUnclean, survey)...)
		if p := state.partition(); p.Leader != c.leader || p.Leader != wire.NoBroker && !slices.Equal(p.ISR, ids(c.leader)) {
			t.Errorf("%s: broker %d leads, want %d: %+v", name, p.Leader, c.leader, p)
		}
	}
}

// In an unclean election, a replica with records that were never acknowledged does not win against
// a replica in LastKnownELR, even if its last record has a higher epoch. This is so whether the
// topic allows the election or an operator requests it.
func TestUncleanElectionsPreferAcknowledgedRecords(t *testing.T) {
	unacknowledged := ReplicaState{LastEpoch: 5, End: 60, EpochStarts: []wire.EpochStart{{Epoch: 3}, {Epoch: 5, Start: 50}}}
	complete := ReplicaState{LastEpoch: 4, End: 80, EpochStarts: []wire.EpochStart{{Epoch: 3}, {Epoch: 4, Start: 40}}}
	for _, byRequest := range []bool{true, false} {
		state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), Leader: wire.NoBroker, LastKnownELR: ids(2, 3)})
		state.fence(3)
		id := wire.TopicIDPartition{Topic: testTopicID}
		survey := SurveyResults{{Partition: id, Broker: 1, Epoch: 1}: unacknowledged, {Partition: id, Broker: 2, Epoch: 2}: complete}
		allowsUnclean := func(string) bool { return true }
		records := ElectLeaderless(state.image(), allowsUnclean, survey)
		if byRequest {
			records, _ = ElectUnclean(state.image(), []wire.TopicPartition{{Topic: "t"}}, survey)
		}
		state.commit(records...)
		if p := state.partition(); p.Leader != 2 {
			t.Errorf("unclean election (requested by an operator: %v): broker %d leads, want broker 2", byRequest, p.Leader)
		}
	}
}

// All nodes lose power. Brokers 2 and 3 return first, and then the leader with a damaged log. With
// min.insync.replicas=1, the metadata is the same as if the leader had run meanwhile, and had
// acknowledged records alone. So an operator must elect. With 2 it could not have done that.
func TestADamagedLeaderIsReplacedOnlyIfItCouldNotAcknowledgeAlone(t *testing.T) {
	id := wire.TopicIDPartition{Topic: testTopicID}
	intact := ReplicaState{LastEpoch: 5, End: 4, EpochStarts: []wire.EpochStart{{Epoch: 5}}}
	states := map[wire.BrokerID]ReplicaState{1: {LastEpoch: wire.NoLeaderEpoch, Suspect: true}, 2: intact, 3: intact}
	for minInSync, want := range map[string]wire.BrokerID{"1": wire.NoBroker, "2": 3} {
		state := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), topicSetting("min.insync.replicas", minInSync))
		survey := SurveyResults{}
		for _, b := range ids(2, 3, 1) {
			var damage Damage
			if states[b].Suspect {
				damage.Suspects = []wire.TopicIDPartition{id}
			}
			records, _, refusal := Register(state.image(), metadata.RegisterBroker{Broker: b, Directory: wire.UUID{byte(b)}, Generation: 2}, damage)
			if refusal != nil {
				t.Fatal(refusal)
			}
			state.commit(records...)
			state.commit(Unfence(state.image(), b)...)
			state.electAmongEquals()
			survey[SurveyKey{id, b, state.image().Broker(b).Epoch}] = states[b]
		}
		state.commit(ElectLeaderless(state.image(), func(string) bool { return false }, survey)...)
		if p := state.partition(); p.Leader != want {
			t.Errorf("min.insync.replicas=%s: broker %d leads, want %d: %+v", minInSync, p.Leader, want, p)
		}
		records, _ := ElectUnclean(state.image(), nil, survey)
		state.commit(records...)
		if p := state.partition(); p.Leader != 2 && p.Leader != 3 {
			t.Errorf("min.insync.replicas=%s: broker %d leads after an operator's election, want one with an intact log", minInSync, p.Leader)
		}
	}
}
