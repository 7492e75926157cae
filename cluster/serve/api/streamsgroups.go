package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// whyNoStreamsGroups returns why the protocol of KIP-1071 is off, or "" if it is on.
func (b *Broker) whyNoStreamsGroups() string {
	switch image := b.Controller.Image(); {
	case image.Features()[control.StreamsVersion] < 1:
		return "Use group.protocol=classic: the feature streams.version is 0"
	case !b.settingsIn(image).Groups.Streams.IsOffered:
		return "Use group.protocol=classic: the broker's group.coordinator.rebalance.protocols lacks streams"
	}
	return ""
}

var streamsGroupHeartbeatHandler = handleAsync(message.KeyStreamsGroupHeartbeat, func(b *Broker, r *listen.Request, m *message.StreamsGroupHeartbeatRequest) {
	refuse := func(code wire.ErrorCode, text string) { b.replyToStreamsMember(r, streams.Refused(code, text)) }
	if why := b.whyNoStreamsGroups(); why != "" {
		refuse(wire.ErrUnsupportedVersion, why)
		return
	}
	if !b.mayReadGroup(r, m.GroupID) {
		refuse(wire.ErrGroupAuthorizationFailed, "")
		return
	}
	if code, text := b.checkTopologyTopics(r, m); code != wire.ErrNone {
		refuse(code, text)
		return
	}
	from := b.creatingCaller(r)
	from.Connection = r.Conn.Number()
	from.Software, from.RoundTrip = r.Software()
	b.holdStreamsMember(r, m, &from)
	if b.GroupMemory != nil {
		from.Reserve = func(bytes int) classic.Memory { return b.holdMember(r, m.GroupID, bytes) }
	}
	b.Groups.StreamsHeartbeat(from, m, func(a *streams.Response) { b.replyToStreamsMember(r, a) })
})

// streamsRetryPause is how long the error COORDINATOR_LOAD_IN_PROGRESS is held back. The Java client repeats such a
// heartbeat at once, and logs a line each time. A join can get this error until a session has ended.
const streamsRetryPause = 250 * time.Millisecond

// replyToStreamsMember sends the response to a heartbeat. It does not block, since the coordinator's goroutine calls it.
func (b *Broker) replyToStreamsMember(r *listen.Request, a *streams.Response) {
	reply := func() { r.Reply(&a.StreamsGroupHeartbeatResponse) }
	switch {
	case a.ErrorCode == wire.ErrCoordinatorLoadInProgress:
		time.AfterFunc(streamsRetryPause, reply)
	case a.MissingTopics != nil:
		go func() {
			b.createInternalTopics(r, a)
			reply()
		}()
	default:
		reply()
	}
}

// checkTopologyTopics refuses a topology with a topic that no application can use, or that the client may not
// describe. A topology that is too large is left to [streams.Validate].
func (b *Broker) checkTopologyTopics(r *listen.Request, m *message.StreamsGroupHeartbeatRequest) (_ wire.ErrorCode, text string) {
	if m.Topology == nil || streams.TopologyBytes(m) > streams.MaxTopologyBytes {
		return wire.ErrNone, ""
	}
	names := streams.TopicsOf(m.Topology)
	var internal, invalid []string
	for _, name := range names {
		if control.InternalTopic(name) {
			internal = append(internal, name)
		} else if control.CheckTopicName(name) != "" {
			invalid = append(invalid, name)
		}
	}
	switch {
	case internal != nil:
		return wire.ErrStreamsInvalidTopology, fmt.Sprintf("Use of Kafka internal topics %.1000s in a Kafka Streams topology is prohibited.", strings.Join(internal, ","))
	case invalid != nil:
		return wire.ErrStreamsInvalidTopology, fmt.Sprintf("Topic names %.1000s are not valid topic names.", strings.Join(invalid, ","))
	}
	if i := slices.IndexFunc(names, func(name string) bool { return !b.may(r, auth.Describe, auth.Topic, name) }); i >= 0 {
		return wire.ErrTopicAuthorizationFailed, fmt.Sprintf("A member needs Describe on all topics of its topology, and lacks it on %s.", names[i])
	}
	return wire.ErrNone, ""
}

// holdStreamsMember reserves memory for what the group may keep of a heartbeat.
func (b *Broker) holdStreamsMember(r *listen.Request, m *message.StreamsGroupHeartbeatRequest, from *groups.Caller) {
	size := streams.MemberBytes(m)
	if b.GroupMemory == nil || m.MemberEpoch < 0 || m.MemberEpoch > 0 && size == 0 {
		return
	}
	from.Memory = b.holdJoin(r, from, m.GroupID, len(m.MemberID)+len(from.ClientID)+size)
	if m.MemberEpoch == 0 {
		const decodedFactor = 4 // a topology has many short strings
		from.TopologyMemory = b.holdJoin(r, from, m.GroupID, decodedFactor*min(streams.TopologyBytes(m), streams.MaxTopologyBytes))
	}
}

var streamsGroupDescribeHandler = handleAsync(message.KeyStreamsGroupDescribe, func(b *Broker, r *listen.Request, m *message.StreamsGroupDescribeRequest) {
	type group = message.StreamsGroupDescribeResponseGroup
	refused := func(ids []string, code wire.ErrorCode, text *string) (out []group) {
		for _, id := range ids {
			out = append(out, group{GroupID: id, ErrorCode: code, ErrorMessage: text, AuthorizedOperations: operationsOmitted})
		}
		return out
	}
	var denied []string
	m.GroupIDs, denied = b.allowedGroups(r, auth.Describe, m.GroupIDs)
	b.Groups.DescribeStreams(coordinatorCaller(r), m, func(response *message.StreamsGroupDescribeResponse) {
		described := refused(denied, wire.ErrGroupAuthorizationFailed, nil)
		for _, g := range response.Groups {
			if g.AuthorizedOperations != operationsOmitted {
				g.AuthorizedOperations = b.allowedOperations(r, auth.Group, g.GroupID, groups.GroupOperations)
			}
			if !b.mayDescribeTopology(r, g.Topology) {
				g = refused([]string{g.GroupID}, wire.ErrTopicAuthorizationFailed, new("The described group uses topics that the client is not authorized to describe."))[0]
			}
			described = append(described, g)
		}
		response.Groups = described
		r.Reply(response)
	})
})

// mayDescribeTopology reports whether the client may describe all topics of a topology, which may be nil.
func (b *Broker) mayDescribeTopology(r *listen.Request, t *message.StreamsGroupDescribeResponseTopology) bool {
	if b.Authorizer == nil || t == nil {
		return true
	}
	for _, s := range t.Subtopologies {
		names := slices.Concat(s.SourceTopics, s.RepartitionSinkTopics)
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			names = append(names, topic.Name)
		}
		if slices.ContainsFunc(names, func(name string) bool { return !b.may(r, auth.Describe, auth.Topic, name) }) {
			return false
		}
	}
	return true
}

// Kafka stores descriptions of topologies only with a plugin. Like a Kafka without one, this broker never asks for them.
var streamsTopologyDescriptionHandler = handle(message.KeyStreamsGroupTopologyDescriptionUpdate, func(b *Broker, r *listen.Request, m *message.StreamsGroupTopologyDescriptionUpdateRequest) message.Response {
	if !b.mayReadGroup(r, m.GroupID) {
		return &message.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: wire.ErrGroupAuthorizationFailed}
	}
	return &message.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: wire.ErrUnsupportedVersion, ErrorMessage: new("The broker has no streams group topology description plugin configured.")}
})
