package api

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/serve/shares"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These are Kafka's texts.
const (
	unknownPartitionText   = "This server does not host this topic-partition."
	topicNotAuthorizedText = "Topic authorization failed."
)

// The response has each group once, and each partition of a group. Otherwise it could be much larger than the request.
var describeShareGroupOffsetsHandler = handle(message.KeyDescribeShareGroupOffsets, func(b *Broker, r *listen.Request, m *message.DescribeShareGroupOffsetsRequest) message.Response {
	isSeen := map[string]bool{}
	m.Groups = slices.DeleteFunc(m.Groups, func(g message.DescribeShareGroupOffsetsRequestGroup) (isRepeated bool) {
		isRepeated, isSeen[g.GroupID] = isSeen[g.GroupID], true
		return isRepeated
	})
	r.BeginWait()
	a := &message.DescribeShareGroupOffsetsResponse{Groups: make([]message.DescribeShareGroupOffsetsResponseGroup, len(m.Groups))}
	states, loaded := make([]groups.SharedBy, len(m.Groups)), make(chan struct{})
	done := shard.CallAfter(len(m.Groups), func() { close(loaded) })
	for i, g := range m.Groups {
		out := &a.Groups[i]
		out.GroupID, states[i].Group = g.GroupID, g.GroupID
		if !b.may(r, auth.Describe, auth.Group, g.GroupID) {
			out.ErrorCode, out.ErrorMessage = groupNotAuthorized.Code, textOrNil(groupNotAuthorized.Message)
			done()
		} else {
			b.Groups.ShareStates(g.GroupID, func(list []groups.ShareState, code wire.ErrorCode) {
				if code == wire.ErrNone {
					states[i].States = list
				} else if code != wire.ErrGroupIDNotFound {
					out.ErrorCode = code
				}
				done()
			})
		}
	}
	<-loaded
	for i, statuses := range b.Shares.Statuses(r.Context(), states) {
		if a.Groups[i].ErrorCode == wire.ErrNone {
			a.Groups[i].Topics = b.describeShareTopics(r, m.Groups[i].Topics, statuses, m.WithDetails)
		}
	}
	return a
})

// describeShareTopics returns the topics of one group. If asked is nil, they are all that have a status.
func (b *Broker) describeShareTopics(r *listen.Request, asked []message.DescribeShareGroupOffsetsRequestTopic, statuses []shares.Status, withDetails bool) (out []message.DescribeShareGroupOffsetsResponseTopic) {
	image := b.Controller.Image()
	if asked == nil {
		for _, s := range statuses {
			t := image.TopicByID(s.Partition.Topic)
			if t == nil {
				continue
			}
			if n := len(asked); n == 0 || asked[n-1].TopicName != t.Name {
				asked = append(asked, message.DescribeShareGroupOffsetsRequestTopic{TopicName: t.Name})
			}
			last := &asked[len(asked)-1]
			last.Partitions = append(last.Partitions, s.Partition.Partition)
		}
		asked = slices.DeleteFunc(asked, func(t message.DescribeShareGroupOffsetsRequestTopic) bool {
			return !b.mayQuietly(r, auth.Describe, auth.Topic, t.TopicName)
		})
	}
	isSeen := map[wire.TopicPartition]bool{}
	for _, q := range asked {
		topic, isAllowed := message.DescribeShareGroupOffsetsResponseTopic{TopicName: q.TopicName}, b.may(r, auth.Describe, auth.Topic, q.TopicName)
		if t := image.Topic(q.TopicName); t != nil && isAllowed {
			topic.TopicID = t.ID
		}
		for _, index := range q.Partitions {
			name := wire.TopicPartition{Topic: q.TopicName, Partition: index}
			if isSeen[name] {
				continue
			}
			isSeen[name] = true
			p := message.DescribeShareGroupOffsetsResponsePartition{PartitionIndex: index, StartOffset: -1, Lag: -1}
			i, hasStatus := slices.BinarySearchFunc(statuses, wire.TopicIDPartition{Topic: topic.TopicID, Partition: index}, func(s shares.Status, id wire.TopicIDPartition) int {
				return assignor.Compare(s.Partition, id)
			})
			if !isAllowed {
				p.ErrorCode, p.ErrorMessage = wire.ErrTopicAuthorizationFailed, new(topicNotAuthorizedText)
			} else if hasStatus {
				if p.StartOffset = statuses[i].Start; statuses[i].IsComplete {
					p.Lag = statuses[i].Lag()
				}
				if withDetails {
					p.Details = admincall.ShareDetails.Response.Encode(statuses[i].SharePartition)
				}
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		out = append(out, topic)
	}
	return out
}

// refuseShareChange returns why a client may not change the offsets of a share group, if there is a reason.
func (b *Broker) refuseShareChange(r *listen.Request, op auth.Operation, group string, whyOff *string) consumer.Refusal {
	switch {
	case whyOff != nil:
		return consumer.Refusal{Code: wire.ErrUnsupportedVersion, Message: *whyOff}
	case !b.may(r, op, auth.Group, group):
		return consumer.Refusal{Code: groupNotAuthorized.Code, Message: groupNotAuthorized.Message}
	case strings.TrimSpace(group) == "": // no member could join it
		return consumer.Refusal{Code: wire.ErrInvalidGroupID, Message: "The group id is invalid."}
	}
	return consumer.Refusal{}
}

var alterShareGroupOffsetsHandler = handle(message.KeyAlterShareGroupOffsets, func(b *Broker, r *listen.Request, m *message.AlterShareGroupOffsetsRequest) message.Response {
	if refusal := b.refuseShareChange(r, auth.Read, m.GroupID, b.whyNoShareGroups()); refusal.Code != wire.ErrNone {
		return &message.AlterShareGroupOffsetsResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
	}
	if m.Record != "" {
		before, refusal := b.intervene(r, m)
		return &message.AlterShareGroupOffsetsResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message), Record: admincall.QueueRecord.Response.Encode(before)}
	}
	a, image, offsets := &message.AlterShareGroupOffsetsResponse{}, b.Controller.Image(), map[wire.TopicIDPartition]wire.Offset{}
	for _, q := range m.Topics {
		out, t, isAllowed := message.AlterShareGroupOffsetsResponseTopic{TopicName: q.TopicName}, image.Topic(q.TopicName), b.may(r, auth.Read, auth.Topic, q.TopicName)
		if t == nil {
			t = &metadata.Topic{}
		}
		if isAllowed || b.mayQuietly(r, auth.Describe, auth.Topic, q.TopicName) {
			out.TopicID = t.ID
		}
		for _, p := range q.Partitions {
			result := message.AlterShareGroupOffsetsResponsePartition{PartitionIndex: p.PartitionIndex}
			switch {
			case !isAllowed:
				result.ErrorCode, result.ErrorMessage = wire.ErrTopicAuthorizationFailed, new(topicNotAuthorizedText)
			case p.PartitionIndex < 0 || int(p.PartitionIndex) >= len(t.Partitions):
				result.ErrorCode, result.ErrorMessage = wire.ErrUnknownTopicOrPartition, new(unknownPartitionText)
			default:
				offsets[wire.TopicIDPartition{Topic: t.ID, Partition: p.PartitionIndex}] = p.StartOffset
			}
			out.Partitions = append(out.Partitions, result)
		}
		a.Topics = append(a.Topics, out)
	}
	if len(m.Topics) == 0 {
		return a
	}
	r.BeginWait()
	refusals, refusal := b.Shares.Reset(r.Context(), b.creatingCaller(r), m.GroupID, offsets)
	if refusal.Code != wire.ErrNone {
		return &message.AlterShareGroupOffsetsResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
	}
	for _, t := range a.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if refusal, ok := refusals[wire.TopicIDPartition{Topic: t.TopicID, Partition: p.PartitionIndex}]; ok {
				p.ErrorCode, p.ErrorMessage = refusal.Code, &refusal.Message
			}
		}
	}
	return a
})

var deleteShareGroupOffsetsHandler = handleAsync(message.KeyDeleteShareGroupOffsets, func(b *Broker, r *listen.Request, m *message.DeleteShareGroupOffsetsRequest) {
	refuse := func(refusal consumer.Refusal) {
		r.Reply(&message.DeleteShareGroupOffsetsResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)})
	}
	if refusal := b.refuseShareChange(r, auth.Delete, m.GroupID, nil); refusal.Code != wire.ErrNone {
		refuse(refusal)
		return
	}
	a, image, topics := &message.DeleteShareGroupOffsetsResponse{}, b.Controller.Image(), map[wire.TopicID]bool{}
	for _, q := range m.Topics {
		out := message.DeleteShareGroupOffsetsResponseTopic{TopicName: q.TopicName}
		switch t := image.Topic(q.TopicName); {
		case !b.may(r, auth.Read, auth.Topic, q.TopicName):
			out.ErrorCode, out.ErrorMessage = wire.ErrTopicAuthorizationFailed, new(topicNotAuthorizedText)
		case t == nil:
			out.ErrorCode, out.ErrorMessage = wire.ErrUnknownTopicOrPartition, new(unknownPartitionText)
		default:
			out.TopicID, topics[t.ID] = t.ID, true
		}
		a.Topics = append(a.Topics, out)
	}
	b.Groups.DeleteShares(m.GroupID, topics, func(found map[wire.TopicID]bool, refusal consumer.Refusal) {
		if refusal.Code != wire.ErrNone {
			refuse(refusal)
			return
		}
		for i := range a.Topics {
			if t := &a.Topics[i]; t.ErrorCode == wire.ErrNone && !found[t.TopicID] {
				t.TopicID, t.ErrorCode, t.ErrorMessage = wire.TopicID{}, wire.ErrUnknownTopicOrPartition, new("There is no offset information to delete.")
			}
		}
		r.Reply(a)
	})
})
