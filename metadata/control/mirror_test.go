package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

func TestLeaderAfterARecoveryIsAboveTheEpochsOfAllLogs(t *testing.T) {
	copied := wire.LeaderEpoch(0).NextRange(true)
	reversed := copied.NextRange(false).NextRange(true)
	cutOver := reversed.NextRange(false)
	for name, c := range map[string]struct {
		isMirrored bool // in the recovered metadata
		other      ReplicaState
		lost       wire.LeaderEpoch // the highest epoch that the lost history may have used
	}{
		"a reversed mirror":                      {false, ReplicaState{LastEpoch: reversed}, cutOver + 100},
		"a reversed mirror without records":      {false, ReplicaState{EpochStarts: []wire.EpochStart{{Epoch: reversed}}}, cutOver + 100},
		"a reversed mirror and its cut-over":     {false, ReplicaState{LastEpoch: cutOver + 1}, cutOver + 100},
		"a cut-over, and the way there and back": {true, ReplicaState{LastEpoch: cutOver.NextRange(true)}, cutOver.NextRange(true) + 100},
	} {
		for _, isRequested := range []bool{false, true} {
			partition, note := &metadata.PartitionRecord{Replicas: ids(1, 2), Leader: wire.NoBroker}, metadata.Resource{Type: metadata.ResourceMirroredTopic, Name: "t"}
			var records []metadata.Record
			if c.isMirrored {
				partition.LeaderEpoch = copied
				records = append(records, &metadata.ConfigRecord{Resource: note, Name: MirrorKey, Value: new("m")}, &metadata.ConfigRecord{Resource: note, Name: MirrorTopicIDKey, Value: new(testTopicID.String())})
			}
			state := newStateWithTopic(t, 2, partition, records...)
			survey := state.recoverWith(ReplicaState{End: 5, EpochStarts: []wire.EpochStart{{}}}, c.other) // broker 1 has most records
			if isRequested {
				records, _ = ElectUnclean(state.image(), nil, survey)
			} else {
				records = ElectLeaderless(state.image(), func(string) bool { return false }, survey)
			}
			state.commit(records...)
			if p := state.partition(); p.Leader == wire.NoBroker || p.LeaderEpoch <= c.lost || p.LeaderEpoch.IsMirrored() != c.isMirrored {
				t.Errorf("%s is lost (requested: %t): the partition is %+v; want a leader in an epoch above %d (mirrored: %t)", name, isRequested, p, c.lost, c.isMirrored)
			}
		}
	}
}

// recoverWith begins a new history, and unfences a broker for each of the states, from broker 1 on.
// It returns the survey in which they report these states.
func (s *testState) recoverWith(states ...ReplicaState) SurveyResults {
	s.state.BeginHistory(metadata.HistoryID{Generation: 1}, 1)
	s.index = s.image().Index()
	survey := SurveyResults{}
	for i, state := range states {
		id := wire.BrokerID(i + 1)
		s.commit(&metadata.BrokerState{Broker: id})
		survey[SurveyKey{wire.TopicIDPartition{Topic: testTopicID}, id, s.image().Broker(id).Epoch}] = state
	}
	return survey
}
