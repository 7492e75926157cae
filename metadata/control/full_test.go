package control

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

func TestWhatFollowsFromFullDisks(t *testing.T) {
	s := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3))
	for _, step := range []struct {
		vitals AllLatencies
		want   string // the leader, and the full replicas of a topic and of an internal one
	}{
		{AllLatencies{1: {Fullness: Full}}, "2 [1] []"},
		{AllLatencies{}, "2 [1] []"},
		{AllLatencies{2: {Fullness: Full}, 3: {Fullness: Full}}, "2 [1 2 3] []"},
		{AllLatencies{2: {Fullness: Exhausted}}, "1 [1 2 3] [2]"},
		{AllLatencies{3: {}}, "3 [1 2] [2]"},
	} {
		s.commitAndTransfer(NoteFullDisks(s.image(), step.vitals)...)
		m := s.image()
		topic := m.Topic("t")
		internal := *topic
		internal.Name = OffsetsTopic
		if got := fmt.Sprint(topic.Partitions[0].Leader, FullReplicas(m, topic, 0), FullReplicas(m, &internal, 0)); got != step.want {
			t.Fatalf("after %v: got %s, want %s", step.vitals, got, step.want)
		}
		if again := NoteFullDisks(m, step.vitals); len(again) > 0 {
			t.Fatalf("the same vitals give %v, want no change", again)
		}
	}
}

func TestFullBrokersGetNewPartitionsLast(t *testing.T) {
	m := newStateWithTopic(t, 4, partitionWithISR(1, 2, 3)).image()
	m = withConditions(withConditions(m, 1, condition.Fenced), 2, condition.DiskFull)
	for _, want := range [][]wire.BrokerID{ids(3, 4), ids(2, 3, 4), ids(1, 2, 3, 4)} {
		for _, got := range placeReplicas(m, brokersFor(m, condition.NewReplicas, condition.LastResort), 0, nil, 8, len(want)) {
			if !sameMembers(got, want) || got[0] < 3 {
				t.Errorf("got the replicas %v, want %v with a healthy broker first", got, want)
			}
		}
	}
}

func TestFullnessBelongsToALogDirectory(t *testing.T) {
	var report FullDirectories
	report.Add(wire.TopicIDPartition{Topic: testTopicID, Partition: 1}, Full)
	second := partitionWithISR(1, 2, 3)
	second.Topic, second.Partition = testTopicID, 1
	s := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), second)
	const want = "1 [] 2 [1]"
	vitals := AllLatencies{1: {Fullness: Full, Directories: &report}}
	s.commit(SkipTransfers(s.image(), 1, NoteFullDisks(s.image(), vitals))...)
	m, topic := s.image(), s.image().Topic("t")
	if got := fmt.Sprint(topic.Partitions[0].Leader, FullReplicas(m, topic, 0), topic.Partitions[1].Leader, FullReplicas(m, topic, 1)); got != want {
		t.Errorf("the leaders and full replicas are %s, want %s", got, want)
	}
	if again := NoteFullDisks(m, vitals); len(again) > 0 {
		t.Errorf("the same report gives %s, want no change", recordsText(again))
	}
	removal, _ := Unregister(m, 1)
	for _, end := range [][]metadata.Record{NoteFullDisks(m, AllLatencies{1: {}}), removal} {
		if left := m.With(end...).ConfigResources(metadata.ResourceBrokerNotes); len(left) > 0 {
			t.Errorf("notes about %v stay, want none", left)
		}
	}
}
