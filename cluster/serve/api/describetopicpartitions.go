package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var describeTopicPartitionsHandler = handle(message.KeyDescribeTopicPartitions, func(b *Broker, r *listen.Request, m *message.DescribeTopicPartitionsRequest) message.Response {
	isCursorTopic := func(t message.DescribeTopicPartitionsRequestTopic) bool { return t.Name == m.Cursor.TopicName }
	if m.Cursor != nil && (m.Cursor.PartitionIndex < 0 || len(m.Topics) > 0 && !slices.ContainsFunc(m.Topics, isCursorTopic)) {
		return invalidCursor(m)
	}
	image := b.Controller.Image()
	w := topicPage{image: image, describer: topicDescriber{broker: b, request: r, image: image, withOperations: true}}
	w.partitionsLeft = max(1, min(b.settingsIn(image).Clients.PartitionsPerDescription, int(m.ResponsePartitionLimit)))
	return w.fill(m)
})

// invalidCursor returns a response with an error for every topic of the request, since the response
// has no other field for an error.
func invalidCursor(m *message.DescribeTopicPartitionsRequest) *message.DescribeTopicPartitionsResponse {
	a := &message.DescribeTopicPartitionsResponse{}
	for _, t := range m.Topics {
		a.Topics = append(a.Topics, message.DescribeTopicPartitionsResponseTopic{
			ErrorCode: wire.ErrInvalidRequest, Name: &t.Name, TopicAuthorizedOperations: operationsOmitted,
		})
	}
	return a
}

// topicPage is the response to one DescribeTopicPartitions request while it is filled.
type topicPage struct {
	image          *metadata.Image
	describer      topicDescriber
	partitionsLeft int // how many more partitions fit into the response
	response       message.DescribeTopicPartitionsResponse
}

// fill adds the requested topics, from the request's cursor on. A request without topics is for all
// topics that the client may describe.
func (w *topicPage) fill(m *message.DescribeTopicPartitionsRequest) *message.DescribeTopicPartitionsResponse {
	names := sortedNames(m)
	cursorTopic, cursorPartition := "", wire.Partition(0)
	if m.Cursor != nil {
		cursorTopic, cursorPartition = m.Cursor.TopicName, m.Cursor.PartitionIndex
	}
	if len(names) == 0 {
		w.image.TopicsFrom(cursorTopic, func(t *metadata.Topic) bool {
			if !w.describer.broker.mayQuietly(w.describer.request, auth.Describe, auth.Topic, t.Name) {
				return true
			}
			start := wire.Partition(0)
			if t.Name == cursorTopic {
				start = cursorPartition
			}
			return w.add(t, t.Name, start)
		})
		return &w.response
	}
	// These are the topics that the client may not describe. They come last in the response, and do
	// not count for partitionsLeft, as in Kafka.
	var denied []message.DescribeTopicPartitionsResponseTopic
	for _, name := range names {
		if name < cursorTopic {
			continue
		}
		if !w.describer.mayDescribe(name) {
			denied = append(denied, message.DescribeTopicPartitionsResponseTopic{ErrorCode: wire.ErrTopicAuthorizationFailed, Name: &name, TopicAuthorizedOperations: operationsOmitted})
			continue
		}
		start := wire.Partition(0)
		if name == cursorTopic {
			start = cursorPartition
		}
		if !w.add(w.image.Topic(name), name, start) {
			break
		}
	}
	w.response.Topics = append(w.response.Topics, denied...)
	return &w.response
}

// add adds the partitions of a topic from start on. If not everything fits, it sets NextCursor to
// what comes next, and returns false. If t is nil, the topic does not exist, and add adds an error.
func (w *topicPage) add(t *metadata.Topic, name string, start wire.Partition) bool {
	if w.partitionsLeft == 0 {
		w.response.NextCursor = &message.DescribeTopicPartitionsResponseNextCursor{TopicName: name, PartitionIndex: start}
		return false
	}
	if t == nil {
		w.response.Topics = append(w.response.Topics, message.DescribeTopicPartitionsResponseTopic{ErrorCode: unknownTopicCode(name), Name: &name, TopicAuthorizedOperations: w.describer.broker.allowedOperations(w.describer.request, auth.Topic, name, topicOperations)})
		return true
	}
	described := w.describer.describe(t)
	out := message.DescribeTopicPartitionsResponseTopic{Name: &t.Name, TopicID: t.ID, IsInternal: described.IsInternal, TopicAuthorizedOperations: described.TopicAuthorizedOperations}
	for i := min(int(start), len(described.Partitions)); i < len(described.Partitions); i++ {
		p := &described.Partitions[i]
		if w.partitionsLeft == 0 {
			w.response.NextCursor = &message.DescribeTopicPartitionsResponseNextCursor{TopicName: name, PartitionIndex: p.PartitionIndex}
			break
		}
		w.partitionsLeft--
		out.Partitions = append(out.Partitions, message.DescribeTopicPartitionsResponsePartition{
			ErrorCode: p.ErrorCode, PartitionIndex: p.PartitionIndex, LeaderID: p.LeaderID, LeaderEpoch: p.LeaderEpoch,
			ReplicaNodes: p.ReplicaNodes, ISRNodes: p.ISRNodes, EligibleLeaderReplicas: emptyIfNil(t.Partitions[i].ELR), LastKnownELR: emptyIfNil(t.Partitions[i].LastKnownELR), OfflineReplicas: p.OfflineReplicas,
		})
	}
	w.response.Topics = append(w.response.Topics, out)
	return w.response.NextCursor == nil
}

// sortedNames returns the names of the requested topics, each once and in order.
func sortedNames(m *message.DescribeTopicPartitionsRequest) []string {
	var names []string
	for _, t := range m.Topics {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// unknownTopicCode returns the error code for a topic that does not exist.
func unknownTopicCode(name string) wire.ErrorCode {
	if control.CheckTopicName(name) != "" {
		return wire.ErrInvalidTopicException
	}
	return wire.ErrUnknownTopicOrPartition
}

// emptyIfNil returns a copy of list that is never nil. It is for fields in which the protocol
// allows null, but clients do not expect it.
func emptyIfNil(list []wire.BrokerID) []wire.BrokerID { return append([]wire.BrokerID{}, list...) }
