package metadata

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// The log of a mirrored partition may have the epochs of a cut-over that the recovered metadata lacks.
func TestNewHistoryIsAboveTheEpochsOfALostCutOver(t *testing.T) {
	mirrored, id := wire.LeaderEpoch(0).NextRange(true), wire.TopicID{1}
	s := NewState()
	if _, err := s.Apply(1, 1, Command{Term: 1, Records: []Record{
		&TopicRecord{Name: "t", ID: id}, &PartitionRecord{Topic: id, Leader: wire.NoBroker, LeaderEpoch: mirrored},
		&ConfigRecord{Resource: Resource{ResourceMirroredTopic, "t"}, Name: "mirror", Value: new("m")},
	}}); err != nil {
		t.Fatal(err)
	}
	s.BeginHistory(HistoryID{Generation: 1}, 1)
	if got, lost := s.Image().Topic("t").Partitions[0].LeaderEpoch, mirrored.NextRange(false)+1000; got <= lost || !got.IsMirrored() {
		t.Errorf("the leader epoch is %d, want one for a mirror above %d", got, lost)
	}
}
