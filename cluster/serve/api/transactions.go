package api

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Transactions is the transaction coordinator. Every method calls reply exactly once, before it
// returns or later, from any goroutine. The method may keep the request.
type Transactions interface {
	InitProducerIDIf(admit func() bool, version int16, m *message.InitProducerIDRequest, reply func(*message.InitProducerIDResponse))
	AddPartitions(version int16, m *message.AddPartitionsToTxnRequest, reply func(*message.AddPartitionsToTxnResponse))
	AddOffsets(version int16, m *message.AddOffsetsToTxnRequest, reply func(*message.AddOffsetsToTxnResponse))
	EndTxn(version int16, m *message.EndTxnRequest, reply func(*message.EndTxnResponse))
	Describe(m *message.DescribeTransactionsRequest, reply func(*message.DescribeTransactionsResponse))
	List(m *message.ListTransactionsRequest, mayList func(name string) bool, reply func(*message.ListTransactionsResponse))
}

// ServeBroker serves a request that another broker sends for a transaction. Brokers have proved to
// each other that they belong to the cluster, so no permission is checked.
func (b *Broker) ServeBroker(ctx context.Context, r message.Request, version int16) (message.Response, error) {
	answer := make(chan message.Response, 1)
	switch r := r.(type) {
	case *message.WriteTxnMarkersRequest:
		b.writeMarkers(r, func(a *message.WriteTxnMarkersResponse) { answer <- a })
	case *message.AddPartitionsToTxnRequest:
		b.Transactions.AddPartitions(version, r, func(a *message.AddPartitionsToTxnResponse) { answer <- a })
	default:
		return nil, fmt.Errorf("brokers do not send %s to each other", message.Name(r.APIKey()))
	}
	select {
	case a := <-answer:
		return a, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// addPartitionsToTxnHandler serves the versions before 4 for clients, and the later ones for
// brokers. If one partition is refused, none is added.
var addPartitionsToTxnHandler = handleAsync(message.KeyAddPartitionsToTxn, func(b *Broker, r *listen.Request, m *message.AddPartitionsToTxnRequest) {
	version := r.Header.Version
	if version >= 4 {
		if !b.mayCluster(r, auth.ClusterAction) {
			r.Reply(&message.AddPartitionsToTxnResponse{ErrorCode: wire.ErrClusterAuthorizationFailed})
			return
		}
		b.Transactions.AddPartitions(version, m, func(a *message.AddPartitionsToTxnResponse) { r.Reply(a) })
		return
	}
	image, isRefused := b.Controller.Image(), false
	mayWrite := b.may(r, auth.Write, auth.TransactionalID, m.V3AndBelowTransactionalID)
	results := make([]message.AddPartitionsToTxnResponseTopicResult, len(m.V3AndBelowTopics))
	for i, t := range m.V3AndBelowTopics {
		results[i].Name = t.Name
		topic := image.Topic(t.Name)
		mayWriteTopic := mayWrite && !control.InternalTopic(t.Name) && b.may(r, auth.Write, auth.Topic, t.Name)
		for _, p := range t.Partitions {
			code := wire.ErrOperationNotAttempted
			switch {
			case !mayWrite:
				code = wire.ErrTransactionalIDAuthorizationFailed
			case !mayWriteTopic:
				code = wire.ErrTopicAuthorizationFailed
			case topic == nil || p < 0 || int(p) >= len(topic.Partitions):
				code = wire.ErrUnknownTopicOrPartition
			}
			isRefused = isRefused || code != wire.ErrOperationNotAttempted
			results[i].ResultsByPartition = append(results[i].ResultsByPartition, message.AddPartitionsToTxnResponsePartitionResult{PartitionIndex: p, PartitionErrorCode: code})
		}
	}
	if isRefused {
		r.Reply(&message.AddPartitionsToTxnResponse{ResultsByTopicV3AndBelow: results})
		return
	}
	b.Transactions.AddPartitions(version, m, func(a *message.AddPartitionsToTxnResponse) { r.Reply(a) })
})

var addOffsetsToTxnHandler = handleAsync(message.KeyAddOffsetsToTxn, func(b *Broker, r *listen.Request, m *message.AddOffsetsToTxnRequest) {
	switch {
	case !b.may(r, auth.Write, auth.TransactionalID, m.TransactionalID):
		r.Reply(&message.AddOffsetsToTxnResponse{ErrorCode: wire.ErrTransactionalIDAuthorizationFailed})
	case !b.may(r, auth.Read, auth.Group, m.GroupID):
		r.Reply(&message.AddOffsetsToTxnResponse{ErrorCode: wire.ErrGroupAuthorizationFailed})
	default:
		// The coordinator needs the number of partitions of this topic. Some clients look for the
		// coordinator of the group, which creates the topic too, only after this request.
		if b.Controller.Image().Topic(control.OffsetsTopic) == nil {
			b.createCoordinatorTopic(r, control.OffsetsTopic)
		}
		b.Transactions.AddOffsets(r.Header.Version, m, func(a *message.AddOffsetsToTxnResponse) { r.Reply(a) })
	}
})

var endTxnHandler = handleAsync(message.KeyEndTxn, func(b *Broker, r *listen.Request, m *message.EndTxnRequest) {
	if !b.may(r, auth.Write, auth.TransactionalID, m.TransactionalID) {
		r.Reply(&message.EndTxnResponse{ErrorCode: wire.ErrTransactionalIDAuthorizationFailed, ProducerID: wire.NoProducerID, ProducerEpoch: -1})
		return
	}
	b.Transactions.EndTxn(r.Header.Version, m, func(a *message.EndTxnResponse) { r.Reply(a) })
})

var describeTransactionsHandler = handleAsync(message.KeyDescribeTransactions, func(b *Broker, r *listen.Request, m *message.DescribeTransactionsRequest) {
	var denied []message.DescribeTransactionsResponseTransactionState
	allowed := m.TransactionalIDs[:0:0]
	for _, name := range m.TransactionalIDs {
		if b.may(r, auth.Describe, auth.TransactionalID, name) {
			allowed = append(allowed, name)
		} else {
			denied = append(denied, message.DescribeTransactionsResponseTransactionState{TransactionalID: name, ErrorCode: wire.ErrTransactionalIDAuthorizationFailed})
		}
	}
	m.TransactionalIDs = allowed
	b.Transactions.Describe(m, func(a *message.DescribeTransactionsResponse) {
		for i := range a.TransactionStates { // topics that the client may not describe are left out, as in Kafka
			s := &a.TransactionStates[i]
			topics := s.Topics
			s.Topics = nil
			for _, t := range topics {
				if b.mayQuietly(r, auth.Describe, auth.Topic, t.Topic) {
					s.Topics = append(s.Topics, t)
				}
			}
		}
		a.TransactionStates = append(a.TransactionStates, denied...)
		r.Reply(a)
	})
})

var listTransactionsHandler = handleAsync(message.KeyListTransactions, func(b *Broker, r *listen.Request, m *message.ListTransactionsRequest) {
	mayList := func(name string) bool { return b.mayQuietly(r, auth.Describe, auth.TransactionalID, name) }
	b.Transactions.List(m, mayList, func(a *message.ListTransactionsResponse) { r.Reply(a) })
})
