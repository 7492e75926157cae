package protocol

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// sizedMember is a request of a member of the group g, with about 100 bytes for each unit of size.
type sizedMember struct {
	id    string
	epoch int32
	size  int
}

func (m sizedMember) topics() (names []string) {
	for i := range m.size {
		names = append(names, fmt.Sprintf("%0100d", i))
	}
	return names
}

func (m sizedMember) classic(n *boundedNode) wire.ErrorCode {
	metadata := make([]byte, 100*m.size)
	q := &message.JoinGroupRequest{
		GroupID: "g", GroupInstanceID: &m.id, SessionTimeoutMs: 600_000, RebalanceTimeoutMs: 600_000, ProtocolType: "p",
		Protocols: []message.JoinGroupRequestProtocol{{Name: "p", Metadata: metadata}, {Name: "q", Metadata: metadata}},
	}
	if m.epoch > 0 {
		q.MemberID = m.id
	}
	var a message.JoinGroupResponse
	n.raw.RoundTrip(5, q, &a)
	if a.ErrorCode != wire.ErrNone {
		return a.ErrorCode
	}
	var synced message.SyncGroupResponse // this stores the member
	n.raw.RoundTrip(3, &message.SyncGroupRequest{GroupID: "g", GroupInstanceID: &m.id, MemberID: a.MemberID, GenerationID: a.GenerationID}, &synced)
	return synced.ErrorCode
}

func (m sizedMember) consumer(n *boundedNode) wire.ErrorCode {
	var a message.ConsumerGroupHeartbeatResponse
	n.raw.RoundTrip(1, &message.ConsumerGroupHeartbeatRequest{
		GroupID: "g", MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMs: 60_000, SubscribedTopicNames: m.topics(),
		TopicPartitions: []message.ConsumerGroupHeartbeatRequestTopicPartition{},
	}, &a)
	return a.ErrorCode
}

func (m sizedMember) share(n *boundedNode) wire.ErrorCode {
	var a message.ShareGroupHeartbeatResponse
	n.raw.RoundTrip(1, &message.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: m.topics()}, &a)
	return a.ErrorCode
}

func (m sizedMember) streams(n *boundedNode) wire.ErrorCode {
	none := []message.StreamsGroupHeartbeatRequestTaskIDs{}
	q := &message.StreamsGroupHeartbeatRequest{GroupID: "g", MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMs: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none}
	if m.epoch == 0 {
		q.Topology = &message.StreamsGroupHeartbeatRequestTopology{Subtopologies: []message.StreamsGroupHeartbeatRequestSubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}}}
	}
	q.TaskOffsets = make([]message.StreamsGroupHeartbeatRequestTaskOffset, 2*m.size)
	for i := range q.TaskOffsets {
		q.TaskOffsets[i].SubtopologyID = "0"
		q.TaskOffsets[i].Partition = wire.Partition(i)
	}
	var a message.StreamsGroupHeartbeatResponse
	n.raw.RoundTrip(0, q, &a)
	return a.ErrorCode
}

func TestTheBoundForMembersRefusesOnlyGrowth(t *testing.T) {
	t.Parallel()
	const later = wire.ErrCoordinatorLoadInProgress
	for name, c := range map[string]struct {
		send     func(sizedMember, *boundedNode) wire.ErrorCode
		onGrowth wire.ErrorCode
	}{
		"classic":  {sizedMember.classic, later},
		"consumer": {sizedMember.consumer, later},
		"share":    {sizedMember.share, later},
		"streams":  {sizedMember.streams, wire.ErrNone}, // its offsets are dropped
	} {
		t.Run(name, func(t *testing.T) {
			n := startBoundedNode(t)
			member := sizedMember{id: "m", size: 200}
			join := func(n *boundedNode, _ int) wire.ErrorCode { return c.send(member, n) }
			n.awaitEntry(join, 0)
			kept := n.metric("kept_bytes", bounds.Members)
			nodetest.SetForAll(t, n.Node, bounds.Members.Setting()+"=1")
			for m, want := range map[sizedMember]wire.ErrorCode{
				member:                               wire.ErrNone,
				{id: "m", size: 400}:                 c.onGrowth,
				{id: "new", size: 1}:                 later,
				{id: "removed", epoch: 1, size: 200}: wire.ErrUnknownMemberID,
			} {
				if got := c.send(m, n); got != want {
					t.Fatalf("%+v: got %v, want %v", m, got, want)
				}
			}
			if got := n.metric("kept_bytes", bounds.Members); got > kept {
				t.Errorf("the members keep %d bytes, want at most %d", got, kept)
			}
			n.Restart()
			n.raw = nodetest.DialRaw(t, n.Node)
			n.awaitEntry(join, 0)
		})
	}
}

func TestAMemberThatHasGotItsIDJoinsAtTheBound(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t)
	n.awaitEntry((*boundedNode).commit, 0)
	q := &message.JoinGroupRequest{GroupID: "g", SessionTimeoutMs: 600_000, RebalanceTimeoutMs: 600_000, ProtocolType: "p", Protocols: []message.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, 20_000)}}}
	for _, want := range []wire.ErrorCode{wire.ErrMemberIDRequired, wire.ErrNone} {
		var a message.JoinGroupResponse
		n.raw.RoundTrip(5, q, &a)
		if a.ErrorCode != want {
			t.Fatalf("got %v, want %v", a.ErrorCode, want)
		}
		q.MemberID = a.MemberID
		nodetest.SetForAll(t, n.Node, bounds.Members.Setting()+"=1")
	}
}
