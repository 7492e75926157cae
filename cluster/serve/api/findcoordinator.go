package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These are Kafka's types of coordinators, as in the field KeyType of the request.
const (
	coordinatorGroup       = 0
	coordinatorTransaction = 1
	coordinatorShare       = 2
)

var findCoordinatorHandler = handle(message.KeyFindCoordinator, func(b *Broker, r *listen.Request, m *message.FindCoordinatorRequest) message.Response {
	b.Failovers.Await(requestedCoordinators(b.Controller.Image(), m, r.Header.Version), r.PauseUntil)
	// The coordinators' topic is created at most once for all keys of the request. Without a
	// controller, each attempt waits until its timeout.
	mayCreate := true
	if r.Header.Version < 4 {
		c := b.findCoordinator(r, m.KeyType, m.Key, &mayCreate)
		if c.ErrorCode == wire.ErrNone {
			c.ErrorMessage = textOrNil("NONE") // Kafka sends this text too, and only before version 4
		}
		return &message.FindCoordinatorResponse{ErrorCode: c.ErrorCode, ErrorMessage: c.ErrorMessage, NodeID: c.NodeID, Host: c.Host, Port: c.Port}
	}
	a := &message.FindCoordinatorResponse{}
	for _, key := range m.CoordinatorKeys {
		a.Coordinators = append(a.Coordinators, b.findCoordinator(r, m.KeyType, key, &mayCreate))
	}
	return a
})

// findCoordinator returns the coordinator for one key, or the error for it. Coordinators keep their
// state in an internal topic. If this topic is missing and *mayCreate is true, findCoordinator
// tries to create it, and sets *mayCreate to false.
func (b *Broker) findCoordinator(r *listen.Request, keyType int8, key string, mayCreate *bool) message.FindCoordinatorResponseCoordinator {
	c := message.FindCoordinatorResponseCoordinator{Key: key, NodeID: wire.NoBroker, Port: -1}
	refuse := func(code wire.ErrorCode, why string) message.FindCoordinatorResponseCoordinator {
		c.ErrorCode, c.ErrorMessage = code, &why
		return c
	}
	switch {
	case keyType == coordinatorGroup && !b.may(r, auth.Describe, auth.Group, key):
		return refuse(groupNotAuthorized.Code, groupNotAuthorized.Message)
	case keyType == coordinatorTransaction && !b.may(r, auth.Describe, auth.TransactionalID, key):
		return refuse(wire.ErrTransactionalIDAuthorizationFailed, "Transactional Id authorization failed.")
	case keyType == coordinatorShare && !b.mayCluster(r, auth.ClusterAction):
		return refuse(clusterNotAuthorized.Code, clusterNotAuthorized.Message)
	case keyType == coordinatorShare:
		var ok bool // the state of a share group is with the group
		if key, ok = groupOfShareKey(key); !ok || r.Header.Version < 6 {
			return refuse(wire.ErrInvalidRequest, "")
		}
	case keyType != coordinatorGroup && keyType != coordinatorTransaction:
		return refuse(wire.ErrInvalidRequest, "Unknown coordinator type.")
	}
	topic := control.OffsetsTopic
	if keyType == coordinatorTransaction {
		topic = control.TransactionTopic
	}
	image := b.Controller.Image()
	t := image.Topic(topic)
	if t == nil && *mayCreate {
		*mayCreate = false
		b.createCoordinatorTopic(r, topic)
		image = b.Controller.Image()
		t = image.Topic(topic)
	}
	if t == nil {
		return refuse(wire.ErrCoordinatorNotAvailable, "The coordinator is not available.")
	}
	p := t.Partitions[shard.PartitionOf(key, len(t.Partitions))]
	if i := image.Broker(p.Leader); i != nil && !i.Fenced {
		if e, ok := listenerEndpoint(i, r.Listener()); ok {
			c.NodeID, c.Host, c.Port = i.Broker, e.Host, int32(e.Port)
			c.ErrorMessage = new(string)
			return c
		}
	}
	return refuse(wire.ErrCoordinatorNotAvailable, "The coordinator is not available.")
}

// createCoordinatorTopic creates the internal topic of a coordinator for a request, and waits until
// this broker has it. After a failure, the topic is still missing.
func (b *Broker) createCoordinatorTopic(r *listen.Request, topic string) {
	r.BeginWait()
	ctx, cancel := b.waitContext(r, boundedTimeout(adminTimeoutMs))
	defer cancel()
	if err := b.Cluster.CreateTopics(ctx, topic); err != nil {
		b.Log.Warn("could not create the topic of a coordinator", "topic", topic, "error", err)
	}
}
