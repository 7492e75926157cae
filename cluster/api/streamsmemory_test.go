package api

import (
	"strconv"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// keepingGroups accepts each streams member, and releases none of its memory.
type keepingGroups struct{ Groups }

func (keepingGroups) StreamsHeartbeat(_ groups.Caller, _ *message.StreamsGroupHeartbeatRequest, reply func(*streams.Response)) {
	reply(&streams.Response{})
}

// A join of 2 KB can make a group with 100,000 tasks, which take 10 MB.
func TestTheTasksOfAStreamsGroupCountAsMemory(t *testing.T) {
	b := newTestBroker(t)
	b.Groups, b.GroupMemory = keepingGroups{}, listen.NewBudget(32<<20)
	self := []wire.BrokerID{testBrokerID}
	records := []metadata.Record{
		&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.LevelOfStreamsGroups}, &metadata.Feature{Name: control.StreamsVersion, Level: 1},
		&metadata.TopicRecord{Name: "t", ID: testTopicID("t")},
	}
	for p := range wire.Partition(1000) {
		records = append(records, &metadata.PartitionRecord{Topic: testTopicID("t"), Partition: p, Replicas: self, ISR: self, Leader: testBrokerID})
	}
	b.change(records...)
	join := &message.StreamsGroupHeartbeatRequest{GroupID: "g", MemberID: "a", Topology: &message.StreamsGroupHeartbeatRequestTopology{}}
	for i := range 100 {
		join.Topology.Subtopologies = append(join.Topology.Subtopologies, message.StreamsGroupHeartbeatRequestSubtopology{SubtopologyID: strconv.Itoa(i), SourceTopics: []string{"t"}})
	}
	for i, want := range []wire.ErrorCode{wire.ErrNone, wire.ErrNone, wire.ErrCoordinatorLoadInProgress} {
		if got := b.call(join, 0).(*message.StreamsGroupHeartbeatResponse).ErrorCode; got != want {
			t.Errorf("join %d gets %v, want %v", i+1, got, want)
		}
	}
}
