package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// whyNoConsumerGroups returns why the protocol of KIP-848 is off, or nil if it is on.
func (b *Broker) whyNoConsumerGroups() *string {
	switch image := b.Controller.Image(); {
	case image.Features()[control.GroupVersion] < 1:
		return new("Use group.protocol=classic: the feature group.version is 0")
	case !b.settingsIn(image).Groups.Consumers.IsOffered:
		return new("Use group.protocol=classic: the broker's group.coordinator.rebalance.protocols lacks consumer")
	}
	return nil
}

var consumerGroupHeartbeatHandler = handleAsync(message.KeyConsumerGroupHeartbeat, func(b *Broker, r *listen.Request, m *message.ConsumerGroupHeartbeatRequest) {
	refuse := func(code wire.ErrorCode, text *string) {
		r.Reply(&message.ConsumerGroupHeartbeatResponse{ErrorCode: code, ErrorMessage: text})
	}
	if why := b.whyNoConsumerGroups(); why != nil {
		refuse(wire.ErrUnsupportedVersion, why)
		return
	}
	if !b.mayReadGroup(r, m.GroupID) {
		refuse(wire.ErrGroupAuthorizationFailed, nil)
		return
	}
	if slices.ContainsFunc(m.SubscribedTopicNames, func(name string) bool { return !b.may(r, auth.Describe, auth.Topic, name) }) {
		refuse(wire.ErrTopicAuthorizationFailed, nil)
		return
	}
	from := b.creatingCaller(r)
	from.Connection = r.Conn.Number()
	from.Software, from.RoundTrip = r.Software()
	if b.Authorizer != nil {
		caller := r.Caller()
		from.MayDescribe = func(name string) bool {
			return b.Allows(caller, auth.Describe, auth.Resource{Type: auth.Topic, Name: name})
		}
	}
	if b.GroupMemory != nil && (m.MemberEpoch == 0 || m.SubscribedTopicNames != nil || m.SubscribedTopicRegex != nil) {
		const stringHeader = 16
		from.Memory = b.holdJoin(r, &from, m.GroupID, len(from.ClientID)+consumer.SubscriptionBytes(m)+stringHeader*len(m.SubscribedTopicNames))
	}
	b.Groups.ConsumerHeartbeat(from, m, func(response *message.ConsumerGroupHeartbeatResponse) { r.Reply(response) })
})

var consumerGroupDescribeHandler = handleAsync(message.KeyConsumerGroupDescribe, func(b *Broker, r *listen.Request, m *message.ConsumerGroupDescribeRequest) {
	type group = message.ConsumerGroupDescribeResponseGroup
	refused := func(ids []string, code wire.ErrorCode, text *string) (out []group) {
		for _, id := range ids {
			out = append(out, group{GroupID: id, ErrorCode: code, ErrorMessage: text, AuthorizedOperations: operationsOmitted})
		}
		return out
	}
	var denied []string
	m.GroupIDs, denied = b.allowedGroups(r, auth.Describe, m.GroupIDs)
	b.Groups.DescribeConsumers(coordinatorCaller(r), m, func(response *message.ConsumerGroupDescribeResponse) {
		described := refused(denied, wire.ErrGroupAuthorizationFailed, nil)
		for _, g := range response.Groups {
			if g.AuthorizedOperations != operationsOmitted {
				g.AuthorizedOperations = b.allowedOperations(r, auth.Group, g.GroupID, groups.GroupOperations)
			}
			if !b.mayDescribeAssignments(r, g.Members) {
				g = refused([]string{g.GroupID}, wire.ErrTopicAuthorizationFailed, new("The group has described topic(s) that the client is not authorized to describe."))[0]
			}
			described = append(described, g)
		}
		response.Groups = described
		r.Reply(response)
	})
})

// mayDescribeAssignments reports whether the client may describe all topics that members have, or
// are to get.
func (b *Broker) mayDescribeAssignments(r *listen.Request, members []message.ConsumerGroupDescribeResponseMember) bool {
	if b.Authorizer == nil {
		return true
	}
	isChecked := map[string]bool{}
	for _, m := range members {
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			if !isChecked[t.TopicName] && !b.may(r, auth.Describe, auth.Topic, t.TopicName) {
				return false
			}
			isChecked[t.TopicName] = true
		}
	}
	return true
}
