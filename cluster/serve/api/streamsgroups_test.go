package api

import (
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// occupiedGroups tells each streams member to wait.
type occupiedGroups struct{ Groups }

func (occupiedGroups) StreamsHeartbeat(_ groups.Caller, _ *message.StreamsGroupHeartbeatRequest, reply func(*streams.Response)) {
	reply(streams.Refused(wire.ErrCoordinatorLoadInProgress, ""))
}

// joinStreamsGroup turns streams groups on, and sends the join of a member that reads some topics.
func (b *testBroker) joinStreamsGroup(sources ...string) *message.StreamsGroupHeartbeatResponse {
	b.change(&metadata.Feature{Name: control.StreamsVersion, Level: 1})
	topology := &message.StreamsGroupHeartbeatRequestTopology{Subtopologies: []message.StreamsGroupHeartbeatRequestSubtopology{{SubtopologyID: "0", SourceTopics: sources}}}
	return b.call(&message.StreamsGroupHeartbeatRequest{GroupID: "g", MemberID: "a", Topology: topology}, 0).(*message.StreamsGroupHeartbeatResponse)
}

// The Java client repeats a refused join at once. It would send thousands in each second of its wait.
func TestAStreamsMemberThatMustWaitIsSlowedDown(t *testing.T) {
	b := newTestBroker(t)
	b.Groups = occupiedGroups{}
	pause := time.Now().Add(streamsRetryPause) // a lower limit, which a slow machine keeps too
	if a := b.joinStreamsGroup("t"); a.ErrorCode != wire.ErrCoordinatorLoadInProgress || time.Now().Before(pause) {
		t.Errorf("got %v, want COORDINATOR_LOAD_IN_PROGRESS, and only after the pause", a.ErrorCode)
	}
}

func TestAStreamsMemberLearnsWhichTopicItMayNotDescribe(t *testing.T) {
	b := newTestBroker(t)
	b.enforceACLs("secret")
	if a := b.joinStreamsGroup("t", "secret"); a.ErrorCode != wire.ErrTopicAuthorizationFailed || a.ErrorMessage == nil || !strings.Contains(*a.ErrorMessage, "on secret") {
		t.Errorf("got %+v, want TOPIC_AUTHORIZATION_FAILED with the name of the topic", a)
	}
}
