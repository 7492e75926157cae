package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Groups is the group coordinator. Every method calls reply exactly once, before it returns or
// later, from any goroutine. A method can keep m, the message of the request, for as long as it
// needs. The buffer of the request is used again, but m does not refer to it: handlers copy the
// fields that would.
type Groups interface {
	Join(c groups.Caller, m *message.JoinGroupRequest, reply func(*message.JoinGroupResponse))
	Sync(c groups.Caller, m *message.SyncGroupRequest, reply func(*message.SyncGroupResponse))
	Heartbeat(c groups.Caller, m *message.HeartbeatRequest, reply func(*message.HeartbeatResponse))
	Leave(c groups.Caller, m *message.LeaveGroupRequest, reply func(*message.LeaveGroupResponse))
	ConsumerHeartbeat(c groups.Caller, m *message.ConsumerGroupHeartbeatRequest, reply func(*message.ConsumerGroupHeartbeatResponse))
	DescribeConsumers(c groups.Caller, m *message.ConsumerGroupDescribeRequest, reply func(*message.ConsumerGroupDescribeResponse))
	ShareHeartbeat(c groups.Caller, m *message.ShareGroupHeartbeatRequest, reply func(*message.ShareGroupHeartbeatResponse))
	DescribeShares(c groups.Caller, m *message.ShareGroupDescribeRequest, reply func(*message.ShareGroupDescribeResponse))
	StreamsHeartbeat(c groups.Caller, m *message.StreamsGroupHeartbeatRequest, reply func(*streams.Response))
	DescribeStreams(c groups.Caller, m *message.StreamsGroupDescribeRequest, reply func(*message.StreamsGroupDescribeResponse))
	ShareStates(group string, reply func([]groups.ShareState, wire.ErrorCode))
	DeleteShares(group string, topics map[wire.TopicID]bool, reply func(found map[wire.TopicID]bool, _ consumer.Refusal))
	CommitOffsets(c groups.Caller, m *message.OffsetCommitRequest, reply func(*message.OffsetCommitResponse))
	CommitOffsetsInTransaction(c groups.Caller, p shard.Producer, m *message.OffsetCommitRequest, reply func(*message.OffsetCommitResponse))
	EndTransaction(p wire.Partition, m batch.Marker, version int16, reply func(code wire.ErrorCode))
	FetchOffsets(c groups.Caller, m *message.OffsetFetchRequest, reply func(*message.OffsetFetchResponse))
	DeleteOffsets(c groups.Caller, m *message.OffsetDeleteRequest, reply func(*message.OffsetDeleteResponse))
	Describe(c groups.Caller, m *message.DescribeGroupsRequest, reply func(*message.DescribeGroupsResponse))
	List(c groups.Caller, m *message.ListGroupsRequest, reply func(*message.ListGroupsResponse))
	Delete(c groups.Caller, m *message.DeleteGroupsRequest, reply func(*message.DeleteGroupsResponse))
}

// coordinatorCaller returns the client of a request, in the form that the coordinator needs. For
// permissions there is [listen.Request.Caller].
func coordinatorCaller(r *listen.Request) groups.Caller {
	c := groups.Caller{Version: r.Header.Version, ClientHost: "/" + r.RemoteIP()}
	if r.Header.ClientID != nil {
		c.ClientID = *r.Header.ClientID
	}
	return c
}

// allowedGroups splits groups into those on which the client may do an operation, and the others.
// The first list has a group as often as it was given. The second list has each group once.
func (b *Broker) allowedGroups(r *listen.Request, op auth.Operation, groups []string) (allowed, denied []string) {
	if b.Authorizer == nil {
		return groups, nil
	}
	isAllowed := map[string]bool{}
	for _, id := range groups {
		may, known := isAllowed[id]
		if !known {
			may = b.may(r, op, auth.Group, id)
			isAllowed[id] = may
		}
		switch {
		case may:
			allowed = append(allowed, id)
		case !known:
			denied = append(denied, id)
		}
	}
	return allowed, denied
}

// The responses to DescribeGroups and DeleteGroups begin with the groups that the client may not
// use. In Kafka the response to DescribeGroups begins with them too, but the response to
// DeleteGroups ends with them. The response to ListGroups does not have them.
var (
	describeGroupsHandler = handleAsync(message.KeyDescribeGroups, func(b *Broker, r *listen.Request, m *message.DescribeGroupsRequest) {
		var denied []string
		m.Groups, denied = b.allowedGroups(r, auth.Describe, m.Groups)
		b.Groups.Describe(coordinatorCaller(r), m, func(response *message.DescribeGroupsResponse) {
			var described []message.DescribeGroupsResponseGroup
			for _, id := range denied {
				described = append(described, message.DescribeGroupsResponseGroup{GroupID: id, ErrorCode: groupNotAuthorized.Code, ErrorMessage: textOrNil(groupNotAuthorized.Message), AuthorizedOperations: operationsOmitted})
			}
			for _, g := range response.Groups {
				if g.AuthorizedOperations != operationsOmitted {
					g.AuthorizedOperations = b.allowedOperations(r, auth.Group, g.GroupID, groups.GroupOperations)
				}
				described = append(described, g)
			}
			response.Groups = described
			r.Reply(response)
		})
	})
	deleteGroupsHandler = handleAsync(message.KeyDeleteGroups, func(b *Broker, r *listen.Request, m *message.DeleteGroupsRequest) {
		var denied []string
		m.GroupsNames, denied = b.allowedGroups(r, auth.Delete, m.GroupsNames)
		b.Groups.Delete(coordinatorCaller(r), m, func(response *message.DeleteGroupsResponse) {
			var results []message.DeleteGroupsResponseResult
			for _, id := range denied {
				results = append(results, message.DeleteGroupsResponseResult{GroupID: id, ErrorCode: wire.ErrGroupAuthorizationFailed})
			}
			response.Results = append(results, response.Results...)
			r.Reply(response)
		})
	})
	listGroupsHandler = handleAsync(message.KeyListGroups, func(b *Broker, r *listen.Request, m *message.ListGroupsRequest) {
		// Without the permission, the filter would show which groups read a hidden topic.
		if topic := m.WithOffsetsIn; topic != "" && (b.Controller.Image().Topic(topic) == nil || !b.mayQuietly(r, auth.Describe, auth.Topic, topic)) {
			m.WithOffsetsIn = ""
		}
		b.Groups.List(coordinatorCaller(r), m, func(response *message.ListGroupsResponse) {
			if !b.mayClusterQuietly(r, auth.Describe) {
				response.Groups = slices.DeleteFunc(response.Groups, func(g message.ListGroupsResponseGroup) bool {
					return !b.mayQuietly(r, auth.Describe, auth.Group, g.GroupID)
				})
			}
			r.Reply(response)
		})
	})
)
