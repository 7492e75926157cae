package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// operationsOmitted is the value of an authorized-operations field if the client did not request
// the operations. It is also the value if the response, or the topic or group that the field
// belongs to, has an error.
const operationsOmitted = groups.OperationsNotRequested

var metadataHandler = handle(message.KeyMetadata, func(b *Broker, r *listen.Request, m *message.MetadataRequest) message.Response {
	v := r.Header.Version
	all := m.Topics == nil || v == 0 && len(m.Topics) == 0
	if v <= 11 && slices.ContainsFunc(m.Topics, isRequestedByID) {
		return refuseTopicIDs(m)
	}
	var deniedCreation map[string]bool
	if !all {
		deniedCreation = b.autoCreate(r, m)
	}
	if all || len(m.Topics) > 0 {
		b.Failovers.Await(requestedLeaders(b.Controller.Image(), m.Topics, all), r.PauseUntil)
		r.AwaitMemory() // other responses of the client may have been made meanwhile
	}
	if !isExpensiveMetadata(b.Controller.Image(), m.Topics, all) {
		return b.describeMetadata(r, m, all, deniedCreation, nil)
	}
	var space *partitionSpace
	r.ReplyExpensive(func() message.Response {
		space = partitionSpaces.Get().(*partitionSpace)
		return b.describeMetadata(r, m, all, deniedCreation, space)
	})
	space.release()
	return nil
})

// describeMetadata returns the brokers, and the requested topics or all. It waits for nothing.
func (b *Broker) describeMetadata(r *listen.Request, m *message.MetadataRequest, all bool, deniedCreation map[string]bool, space *partitionSpace) *message.MetadataResponse {
	image := b.Controller.Image()
	a := &message.MetadataResponse{ClusterID: textOrNil(image.ClusterID()), ControllerID: b.controllerID(image, r.Listener()), ClusterAuthorizedOperations: operationsOmitted}
	if m.IncludeClusterAuthorizedOperations {
		a.ClusterAuthorizedOperations = b.allowedClusterOperations(r)
	}
	a.Brokers = b.listBrokers(image, r.Listener())
	d := topicDescriber{broker: b, request: r, image: image, withOperations: m.IncludeTopicAuthorizedOperations, space: space}
	if all {
		a.Topics = make([]message.MetadataResponseTopic, 0, image.TopicCount())
		image.Topics(func(t *metadata.Topic) bool {
			if b.mayQuietly(r, auth.Describe, auth.Topic, t.Name) {
				a.Topics = append(a.Topics, d.describe(t))
			}
			return true
		})
		return a
	}
	// A topic that is requested twice is in the response once.
	reportedIDs := map[wire.TopicID]bool{}
	failedNames := map[string]bool{}
	for _, q := range m.Topics {
		t := d.describeRequested(q, deniedCreation)
		if t.ErrorCode == wire.ErrNone {
			if reportedIDs[t.TopicID] {
				continue
			}
			reportedIDs[t.TopicID] = true
		} else if t.Name != nil && t.TopicID.IsZero() {
			if failedNames[*t.Name] {
				continue
			}
			failedNames[*t.Name] = true
		}
		a.Topics = append(a.Topics, t)
	}
	return a
}

// listBrokers returns the unfenced brokers that have a listener. After a restart of all nodes there
// may be none. It then returns fenced ones, since librdkafka drops the brokers that a response lacks,
// and may never connect again. To wait or to refuse would fail the commands that repair a cluster.
func (b *Broker) listBrokers(image *metadata.Image, listener string) (list []message.MetadataResponseBroker) {
	add := func(broker *metadata.BrokerInfo) bool {
		if e, ok := listenerEndpoint(broker, listener); ok {
			list = append(list, message.MetadataResponseBroker{NodeID: broker.Broker, Host: e.Host, Port: int32(e.Port), Rack: broker.Rack})
		}
		return true
	}
	for _, broker := range image.Unfenced() {
		add(broker)
	}
	if self := image.Broker(b.ID); len(list) == 0 && self != nil {
		add(self) // the only one that is known to answer
	}
	if len(list) == 0 {
		image.Brokers(add) // this broker was just removed
	}
	return list
}

// isRequestedByID reports whether a topic is requested by its id. Clients may do that from version
// 12 on. Versions 10 and 11 have the field, but in Kafka it did not work.
func isRequestedByID(q message.MetadataRequestTopic) bool {
	return q.Name == nil || !q.TopicID.IsZero()
}

// refuseTopicIDs returns the response to a request that names topics by id in a version before 12.
// As in Kafka, it has nothing but an error for each topic. In these versions a response cannot have
// a null name, so a null name is encoded as "".
func refuseTopicIDs(m *message.MetadataRequest) *message.MetadataResponse {
	a := &message.MetadataResponse{ControllerID: wire.NoBroker, ClusterAuthorizedOperations: operationsOmitted}
	for _, q := range m.Topics {
		a.Topics = append(a.Topics, message.MetadataResponseTopic{ErrorCode: wire.ErrInvalidRequest, Name: q.Name, TopicID: q.TopicID, TopicAuthorizedOperations: operationsOmitted})
	}
	return a
}

// controllerID returns the broker to which the clients of a listener are to send admin requests.
// That is the controller. If the controller is not known, is fenced or does not have this listener,
// controllerID returns this broker, since any broker accepts such requests.
func (b *Broker) controllerID(image *metadata.Image, listener string) wire.BrokerID {
	controller := image.Broker(b.Cluster.ControllerID())
	if controller == nil || controller.Fenced {
		return b.ID
	}
	if _, ok := listenerEndpoint(controller, listener); !ok {
		return b.ID
	}
	return controller.Broker
}

// topicDescriber makes the descriptions of topics for responses.
type topicDescriber struct {
	broker         *Broker
	request        *listen.Request
	image          *metadata.Image
	withOperations bool            // the descriptions include the operations that the client may do
	space          *partitionSpace // may be nil
}

// mayDescribe reports whether the client may describe a topic, and logs a denial.
func (d topicDescriber) mayDescribe(name string) bool {
	return d.broker.may(d.request, auth.Describe, auth.Topic, name)
}

// describeRequested returns the description of a requested topic, or an error in its place. The map
// deniedCreation has the topics that do not exist and that the client may not create.
func (d topicDescriber) describeRequested(q message.MetadataRequestTopic, deniedCreation map[string]bool) message.MetadataResponseTopic {
	fail := func(code wire.ErrorCode, name *string, id wire.TopicID) message.MetadataResponseTopic {
		return message.MetadataResponseTopic{ErrorCode: code, Name: name, TopicID: id, TopicAuthorizedOperations: operationsOmitted}
	}
	if isRequestedByID(q) {
		t := d.image.TopicByID(q.TopicID)
		if t == nil {
			return fail(wire.ErrUnknownTopicID, nil, q.TopicID)
		}
		if !d.mayDescribe(t.Name) {
			return fail(wire.ErrTopicAuthorizationFailed, nil, q.TopicID)
		}
		return d.describe(t)
	}
	name := *q.Name
	t := d.image.Topic(name)
	switch {
	case deniedCreation[name] || !d.mayDescribe(name):
		return fail(wire.ErrTopicAuthorizationFailed, q.Name, wire.TopicID{})
	case t != nil:
		return d.describe(t)
	case control.CheckTopicName(name) != "":
		return fail(wire.ErrInvalidTopicException, q.Name, wire.TopicID{})
	}
	return fail(wire.ErrUnknownTopicOrPartition, q.Name, wire.TopicID{})
}

// describe returns the description of a topic that exists.
func (d topicDescriber) describe(t *metadata.Topic) message.MetadataResponseTopic {
	a := message.MetadataResponseTopic{Name: &t.Name, TopicID: t.ID, IsInternal: control.InternalTopic(t.Name), TopicAuthorizedOperations: operationsOmitted}
	if d.withOperations {
		a.TopicAuthorizedOperations = d.broker.allowedOperations(d.request, auth.Topic, t.Name, topicOperations)
	}
	a.Partitions = d.space.take(len(t.Partitions))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		out := message.MetadataResponsePartition{
			PartitionIndex: wire.Partition(i), LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch,
			ReplicaNodes: p.Replicas, ISRNodes: p.ISR, OfflineReplicas: d.offlineReplicas(p),
		}
		if !d.isReachable(p.Leader) {
			out.ErrorCode, out.LeaderID = wire.ErrLeaderNotAvailable, wire.NoBroker
		}
		a.Partitions[i] = out
	}
	return a
}

// isReachable reports whether a broker is not fenced, and has the listener that the client uses.
func (d topicDescriber) isReachable(id wire.BrokerID) bool {
	broker := d.brokerInfo(id)
	if broker == nil || broker.Fenced {
		return false
	}
	_, ok := listenerEndpoint(broker, d.request.Listener())
	return ok
}

// offlineReplicas returns the replicas of a partition whose brokers are fenced or not registered.
func (d topicDescriber) offlineReplicas(p *metadata.PartitionInfo) []wire.BrokerID {
	var out []wire.BrokerID
	for _, id := range p.Replicas {
		if broker := d.brokerInfo(id); broker == nil || broker.Fenced {
			out = append(out, id)
		}
	}
	return out
}
