package api

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// offsetCommitHandler converts topic ids to names. It refuses topics that the client may not read,
// and unknown topics and partitions. The coordinator gets the others.
var offsetCommitHandler = handleAsync(message.KeyOffsetCommit, func(b *Broker, r *listen.Request, m *message.OffsetCommitRequest) {
	byID := r.Header.Version >= 10
	image := b.Controller.Image()
	requested := m.Topics
	if !b.mayReadGroup(r, m.GroupID) {
		r.Reply(refuseCommit(requested))
		return
	}
	codes := make([]wire.ErrorCode, len(requested)) // by requested topic; ErrNone: each partition has its own code
	hasPartition := func(t *metadata.Topic, p wire.Partition) bool { return p >= 0 && int(p) < len(t.Partitions) }
	m.Topics = nil
	for i, t := range requested {
		topic := image.Topic(t.Name)
		codes[i] = wire.ErrUnknownTopicOrPartition
		if byID {
			topic = image.TopicByID(t.TopicID)
			codes[i] = wire.ErrUnknownTopicID
			if topic != nil {
				t.Name = topic.Name
			}
		}
		if (!byID || topic != nil) && !b.may(r, auth.Read, auth.Topic, t.Name) {
			codes[i] = wire.ErrTopicAuthorizationFailed
			continue
		}
		if topic == nil {
			continue
		}
		codes[i] = wire.ErrNone
		q := message.OffsetCommitRequestTopic{Name: topic.Name, TopicID: topic.ID}
		for _, p := range t.Partitions {
			if hasPartition(topic, p.PartitionIndex) {
				q.Partitions = append(q.Partitions, p)
			}
		}
		if len(q.Partitions) > 0 {
			m.Topics = append(m.Topics, q)
		}
	}
	b.Groups.CommitOffsets(b.creatingCaller(r), m, func(response *message.OffsetCommitResponse) {
		codesByTopic := map[string]map[wire.Partition]wire.ErrorCode{}
		for _, t := range response.Topics {
			if codesByTopic[t.Name] == nil { // the response may have a topic twice
				codesByTopic[t.Name] = map[wire.Partition]wire.ErrorCode{}
			}
			for _, p := range t.Partitions {
				codesByTopic[t.Name][p.PartitionIndex] = p.ErrorCode
			}
		}
		response.Topics = nil
		for i, t := range requested {
			out := message.OffsetCommitResponseTopic{Name: t.Name, TopicID: t.TopicID}
			name := t.Name
			if topic := image.TopicByID(t.TopicID); byID && topic != nil {
				name = topic.Name
			}
			for _, p := range t.Partitions {
				code := codes[i]
				if code == wire.ErrNone {
					var ok bool
					if code, ok = codesByTopic[name][p.PartitionIndex]; !ok {
						code = wire.ErrUnknownTopicOrPartition
					}
				}
				out.Partitions = append(out.Partitions, message.OffsetCommitResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: code})
			}
			response.Topics = append(response.Topics, out)
		}
		r.Reply(response)
	})
})

// refuseCommit returns the response to a client that may not commit offsets for the group.
func refuseCommit(topics []message.OffsetCommitRequestTopic) *message.OffsetCommitResponse {
	response := &message.OffsetCommitResponse{}
	for _, t := range topics {
		out := message.OffsetCommitResponseTopic{Name: t.Name, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, message.OffsetCommitResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: wire.ErrGroupAuthorizationFailed})
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// firstVersionWithSeveralGroups is the first version of OffsetFetch in which a request can name
// several groups.
const firstVersionWithSeveralGroups = 8

var offsetFetchHandler = handleAsync(message.KeyOffsetFetch, func(b *Broker, r *listen.Request, m *message.OffsetFetchRequest) {
	if r.Header.Version < firstVersionWithSeveralGroups {
		b.fetchOffsetsOfOneGroup(r, m)
		return
	}
	b.fetchOffsetsOfSeveralGroups(r, m)
})

// stallsAfterNotCoordinator reports whether the client of an OffsetFetch request is librdkafka or one
// of its bindings. After NOT_COORDINATOR, such a consumer never asks for these offsets again, and keeps
// its partitions without reading them. After a lost connection, it looks for the coordinator and
// repeats the request. So it is disconnected instead, unless it asks for all topics, as only an admin
// client does.
func stallsAfterNotCoordinator(r *listen.Request) bool {
	software, _ := r.Software()
	return strings.Contains(software, "rdkafka") || strings.HasPrefix(software, "confluent-kafka-")
}

// fetchOffsetsOfOneGroup serves a request of an older version, for one group. It refuses topics
// that the client may not describe. The coordinator gets the others.
func (b *Broker) fetchOffsetsOfOneGroup(r *listen.Request, m *message.OffsetFetchRequest) {
	mayDescribeGroup := b.may(r, auth.Describe, auth.Group, m.GroupID)
	code := wire.ErrTopicAuthorizationFailed
	if !mayDescribeGroup {
		code = wire.ErrGroupAuthorizationFailed
	}
	var denied []message.OffsetFetchResponseTopic
	wantsAllTopics := m.Topics == nil
	m.Topics = slices.DeleteFunc(m.Topics, func(t message.OffsetFetchRequestTopic) bool {
		if mayDescribeGroup && b.may(r, auth.Describe, auth.Topic, t.Name) {
			return false
		}
		out := message.OffsetFetchResponseTopic{Name: t.Name}
		for _, p := range t.PartitionIndexes {
			out.Partitions = append(out.Partitions, message.OffsetFetchResponsePartition{PartitionIndex: p, CommittedOffset: -1, CommittedLeaderEpoch: wire.NoLeaderEpoch, Metadata: new(string), ErrorCode: code})
		}
		denied = append(denied, out)
		return true
	})
	if !mayDescribeGroup {
		response := &message.OffsetFetchResponse{ErrorCode: code}
		if r.Header.Version < 2 { // here only the partitions have a field for an error
			response.Topics = denied
		}
		r.Reply(response)
		return
	}
	mayStall := !wantsAllTopics && stallsAfterNotCoordinator(r)
	b.Groups.FetchOffsets(coordinatorCaller(r), m, func(response *message.OffsetFetchResponse) {
		if mayStall && response.ErrorCode == wire.ErrNotCoordinator {
			r.Disconnect()
			return
		}
		if wantsAllTopics {
			response.Topics = slices.DeleteFunc(response.Topics, func(t message.OffsetFetchResponseTopic) bool {
				return !b.mayQuietly(r, auth.Describe, auth.Topic, t.Name)
			})
		}
		if response.ErrorCode == wire.ErrNone {
			response.Topics = append(response.Topics, denied...)
		}
		r.Reply(response)
	})
}

// fetchOffsetsOfSeveralGroups serves a request for several groups. It converts topic ids to names
// for the coordinator, and adds the ids to the response. It refuses unknown ids, and groups and
// topics that the client may not describe.
func (b *Broker) fetchOffsetsOfSeveralGroups(r *listen.Request, m *message.OffsetFetchRequest) {
	byID := r.Header.Version >= 10
	image := b.Controller.Image()
	requested := make([]string, len(m.Groups))
	isDenied, wantsAllTopics := map[string]bool{}, map[string]bool{}
	refused := map[string][]message.OffsetFetchResponseGroupTopic{}
	var kept []message.OffsetFetchRequestGroup
	for i, g := range m.Groups {
		requested[i] = g.GroupID
		if isDenied[g.GroupID] || !b.may(r, auth.Describe, auth.Group, g.GroupID) {
			isDenied[g.GroupID] = true
			continue
		}
		if g.Topics == nil {
			wantsAllTopics[g.GroupID] = true
		} else {
			var topics []message.OffsetFetchResponseGroupTopic
			g.Topics, topics = b.fetchableTopics(r, image, g.Topics, byID)
			refused[g.GroupID] = append(refused[g.GroupID], topics...)
		}
		kept = append(kept, g)
	}
	m.Groups = kept
	mayStall := len(requested) == 1 && len(wantsAllTopics) == 0 && stallsAfterNotCoordinator(r)
	b.Groups.FetchOffsets(coordinatorCaller(r), m, func(response *message.OffsetFetchResponse) {
		if mayStall && len(response.Groups) == 1 && response.Groups[0].ErrorCode == wire.ErrNotCoordinator {
			r.Disconnect()
			return
		}
		byGroup := map[string]message.OffsetFetchResponseGroup{}
		for _, g := range response.Groups {
			g.Topics = slices.DeleteFunc(g.Topics, func(t message.OffsetFetchResponseGroupTopic) bool {
				return byID && image.Topic(t.Name) == nil || wantsAllTopics[g.GroupID] && !b.mayQuietly(r, auth.Describe, auth.Topic, t.Name)
			})
			for j := range g.Topics {
				if byID {
					g.Topics[j].TopicID = image.Topic(g.Topics[j].Name).ID
				}
			}
			if g.ErrorCode == wire.ErrNone {
				g.Topics = append(g.Topics, refused[g.GroupID]...)
			}
			byGroup[g.GroupID] = g
		}
		response.Groups = nil
		for _, id := range requested { // the response has each group once
			g, ok := byGroup[id]
			switch {
			case isDenied[id]:
				response.Groups = append(response.Groups, message.OffsetFetchResponseGroup{GroupID: id, ErrorCode: wire.ErrGroupAuthorizationFailed})
			case ok:
				response.Groups = append(response.Groups, g)
			}
			delete(isDenied, id)
			delete(byGroup, id)
		}
		r.Reply(response)
	})
}

// fetchableTopics checks the topics of a request. The first result has the topics whose offsets the
// coordinator is to return, each with its name. The second result has the errors for the other
// topics.
func (b *Broker) fetchableTopics(r *listen.Request, image *metadata.Image, topics []message.OffsetFetchRequestGroupTopic, byID bool) ([]message.OffsetFetchRequestGroupTopic, []message.OffsetFetchResponseGroupTopic) {
	kept := []message.OffsetFetchRequestGroupTopic{} // not nil, which would stand for all topics
	var refused []message.OffsetFetchResponseGroupTopic
	for _, t := range topics {
		code := wire.ErrNone
		if byID {
			if topic := image.TopicByID(t.TopicID); topic != nil {
				t.Name = topic.Name
			} else {
				code = wire.ErrUnknownTopicID
			}
		}
		if code == wire.ErrNone && !b.may(r, auth.Describe, auth.Topic, t.Name) {
			code = wire.ErrTopicAuthorizationFailed
		}
		if code == wire.ErrNone {
			kept = append(kept, t)
			continue
		}
		out := message.OffsetFetchResponseGroupTopic{Name: t.Name, TopicID: t.TopicID}
		for _, p := range t.PartitionIndexes {
			out.Partitions = append(out.Partitions, message.OffsetFetchResponseGroupTopicPartition{PartitionIndex: p, CommittedOffset: -1, CommittedLeaderEpoch: wire.NoLeaderEpoch, Metadata: new(string), ErrorCode: code})
		}
		refused = append(refused, out)
	}
	return kept, refused
}

var offsetDeleteHandler = handleAsync(message.KeyOffsetDelete, func(b *Broker, r *listen.Request, m *message.OffsetDeleteRequest) {
	if !b.may(r, auth.Delete, auth.Group, m.GroupID) {
		r.Reply(&message.OffsetDeleteResponse{ErrorCode: wire.ErrGroupAuthorizationFailed})
		return
	}
	image := b.Controller.Image()
	var denied []message.OffsetDeleteResponseTopic
	m.Topics = slices.DeleteFunc(m.Topics, func(t message.OffsetDeleteRequestTopic) bool {
		if b.may(r, auth.Read, auth.Topic, t.Name) {
			return false
		}
		out := message.OffsetDeleteResponseTopic{Name: t.Name}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, message.OffsetDeleteResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: wire.ErrTopicAuthorizationFailed})
		}
		denied = append(denied, out)
		return true
	})
	if len(m.Topics) == 0 && len(denied) > 0 {
		r.Reply(&message.OffsetDeleteResponse{Topics: denied})
		return
	}
	b.Groups.DeleteOffsets(coordinatorCaller(r), m, func(response *message.OffsetDeleteResponse) {
		for i := range response.Topics {
			t := &response.Topics[i]
			topic := image.Topic(t.Name)
			for j := range t.Partitions {
				if p := &t.Partitions[j]; topic == nil || p.PartitionIndex < 0 || int(p.PartitionIndex) >= len(topic.Partitions) {
					p.ErrorCode = wire.ErrUnknownTopicOrPartition
				}
			}
		}
		if response.ErrorCode == wire.ErrNone {
			response.Topics = append(response.Topics, denied...)
		}
		r.Reply(response)
	})
})
