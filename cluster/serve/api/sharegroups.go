package api

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/sharegroup"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// whyNoShareGroups returns why share groups are off, or nil if they are on.
func (b *Broker) whyNoShareGroups() *string {
	if b.Controller.Image().Features()[control.ShareVersion] < 1 {
		return new("Share groups are off: the feature share.version is 0. Raise it to 2.")
	}
	return nil
}

var shareGroupHeartbeatHandler = handleAsync(message.KeyShareGroupHeartbeat, func(b *Broker, r *listen.Request, m *message.ShareGroupHeartbeatRequest) {
	refuse := func(code wire.ErrorCode, text *string) {
		r.Reply(&message.ShareGroupHeartbeatResponse{ErrorCode: code, ErrorMessage: text})
	}
	if why := b.whyNoShareGroups(); why != nil {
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
	from.Software, from.RoundTrip = r.Software()
	if b.GroupMemory != nil && m.SubscribedTopicNames != nil {
		const stringHeader = 16
		from.Memory = b.holdJoin(r, &from, m.GroupID, len(from.ClientID)+sharegroup.SubscriptionBytes(m)+stringHeader*len(m.SubscribedTopicNames))
	}
	b.Groups.ShareHeartbeat(from, m, func(response *message.ShareGroupHeartbeatResponse) { r.Reply(response) })
})

var shareGroupDescribeHandler = handleAsync(message.KeyShareGroupDescribe, func(b *Broker, r *listen.Request, m *message.ShareGroupDescribeRequest) {
	type group = message.ShareGroupDescribeResponseGroup
	refused := func(ids []string, code wire.ErrorCode, text *string) (out []group) {
		for _, id := range ids {
			out = append(out, group{GroupID: id, ErrorCode: code, ErrorMessage: text, AuthorizedOperations: operationsOmitted})
		}
		return out
	}
	var denied []string
	m.GroupIDs, denied = b.allowedGroups(r, auth.Describe, m.GroupIDs)
	b.Groups.DescribeShares(coordinatorCaller(r), m, func(response *message.ShareGroupDescribeResponse) {
		described := refused(denied, wire.ErrGroupAuthorizationFailed, nil)
		for _, g := range response.Groups {
			if g.AuthorizedOperations != operationsOmitted {
				g.AuthorizedOperations = b.allowedOperations(r, auth.Group, g.GroupID, groups.GroupOperations)
			}
			if !b.mayDescribeShares(r, g.Members) {
				g = refused([]string{g.GroupID}, wire.ErrTopicAuthorizationFailed, new("The group has described topic(s) that the client is not authorized to describe."))[0]
			}
			described = append(described, g)
		}
		response.Groups = described
		r.Reply(response)
	})
})

// mayDescribeShares reports whether the client may describe all topics that members have.
func (b *Broker) mayDescribeShares(r *listen.Request, members []message.ShareGroupDescribeResponseMember) bool {
	isChecked := map[string]bool{}
	for _, m := range members {
		for _, t := range m.Assignment.TopicPartitions {
			if !isChecked[t.TopicName] && !b.may(r, auth.Describe, auth.Topic, t.TopicName) {
				return false
			}
			isChecked[t.TopicName] = true
		}
	}
	return true
}

// groupOfShareKey returns the group in a key of FindCoordinator for the state of a share group, which is
// "group:topicId:partition".
func groupOfShareKey(key string) (group string, ok bool) {
	parts := strings.Split(key, ":")
	n := len(parts)
	if n < 3 {
		return "", false
	}
	_, idErr := wire.ParseUUID(parts[n-2])
	_, numberErr := strconv.ParseInt(parts[n-1], 10, 32)
	group = strings.Join(parts[:n-2], ":")
	return group, idErr == nil && numberErr == nil && strings.TrimSpace(group) != ""
}
