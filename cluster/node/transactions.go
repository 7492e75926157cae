package node

import (
	"context"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// These are the versions of the requests that brokers send to each other for transactions.
const (
	writeMarkersVersion  = 2
	addPartitionsVersion = 5
)

// maxMarkersWait bounds how long a client's request waits for the end of the client's last
// transaction. This transaction has ended when all its partitions have the marker that ends it.
// That takes a few milliseconds, or longer if a partition has no leader.
const maxMarkersWait = 500 * time.Millisecond

// openTransactions opens the coordinator of transactions.
func (n *Node) openTransactions() {
	var live settings.Live
	n.coordinators.transactions = transactions.New(transactions.Options{
		Journal: n.coordinators.journal, Store: n.coordinators.store, Log: n.log, AgreedTime: n.clock.Now, Duties: n.duties,
		Partitions: func() int {
			if t := n.metadata.Image().Topic(control.TransactionTopic); t != nil {
				return len(t.Partitions)
			}
			return 0
		},
		MayServe: n.agent.Load().MayServeReads, Confirm: n.coordinators.confirmer.confirm, ExpiryCheck: n.settings.atStart.Transactions.ExpiryCheck, MaxWait: maxMarkersWait,
		Config: func() txn.Config {
			image := n.metadata.Image()
			s := live.In(n.settings.Settings, image).Transactions
			return txn.Config{MaxTimeout: s.MaxTimeout, Expiration: s.Expiration, Version: image.Features()[control.TransactionVersion]}
		},
		ProducerID: n.coordinators.producerIDs.Next, RestoredAt: backup.RestoredAt(n.metadata.Image()), RestoreEpochGap: control.MinRestoreEpochGap,
		GroupPartition: func(group string) (p wire.TopicPartition, ok bool) {
			t := n.metadata.Image().Topic(control.OffsetsTopic)
			if t == nil {
				return p, false
			}
			return wire.TopicPartition{Topic: t.Name, Partition: shard.PartitionOf(group, len(t.Partitions))}, true
		},
		Leader: func(p wire.TopicPartition) (wire.BrokerID, bool) {
			t := n.metadata.Image().Topic(p.Topic)
			if t == nil || int(p.Partition) >= len(t.Partitions) {
				return wire.NoBroker, false
			}
			return t.Partitions[p.Partition].Leader, true
		},
		CatchUp: n.catchUpMetadata,
		WriteMarkers: func(ctx context.Context, id wire.BrokerID, r *message.WriteTxnMarkersRequest) (*message.WriteTxnMarkersResponse, error) {
			b := n.metadata.Image().Broker(id)
			if b == nil {
				return nil, fmt.Errorf("broker %d is not registered", id)
			}
			a, err := n.connections.client.Send(ctx, b, r, writeMarkersVersion)
			if err != nil {
				return nil, err
			}
			return a.(*message.WriteTxnMarkersResponse), nil
		},
	})
}

// lateTransactionGrace is added to the longest timeout that a transaction may have. If nothing was
// written to an open transaction for the sum of these two times, the transaction counts as late.
// Kafka adds the same time.
const lateTransactionGrace = 5 * time.Minute

// lateTransactionAge returns after how much time without a write an open transaction counts as
// late.
func (n *Node) lateTransactionAge() time.Duration {
	return config.Milliseconds(n.settings.Int(n.metadata.Image(), "transaction.max.timeout.ms")) + lateTransactionGrace
}

// AddPartitions implements [api.Cluster]. It asks the coordinator of a transaction to add
// partitions to this transaction. Before that it waits until the coordinator knows their topics.
func (c clusterView) AddPartitions(ctx context.Context, r message.AddPartitionsToTxnRequestTransaction) (out message.AddPartitionsToTxnResponseTransactionResult, err error) {
	image := c.image()
	b, err := coordinatorOfTransaction(image, r.TransactionalID)
	if err != nil {
		return out, err
	}
	if err := c.awaitTopics(ctx, image, b, r.Topics); err != nil {
		return out, err
	}
	a, err := c.Send(ctx, b, &message.AddPartitionsToTxnRequest{Transactions: []message.AddPartitionsToTxnRequestTransaction{r}}, addPartitionsVersion)
	if err != nil {
		return out, err
	}
	response := a.(*message.AddPartitionsToTxnResponse)
	if len(response.ResultsByTransaction) != 1 {
		return out, fmt.Errorf("the coordinator of the transaction responds with %d results (%s)", len(response.ResultsByTransaction), response.ErrorCode)
	}
	return response.ResultsByTransaction[0], nil
}

// AwaitCoordinator implements [api.Cluster].
func (c clusterView) AwaitCoordinator(ctx context.Context, r message.AddPartitionsToTxnRequestTransaction) error {
	image := c.image()
	b, err := coordinatorOfTransaction(image, r.TransactionalID)
	if err != nil {
		return err
	}
	return c.awaitTopics(ctx, image, b, r.Topics)
}

// awaitTopics returns when a coordinator has the topics as the image has them.
func (c clusterView) awaitTopics(ctx context.Context, image *metadata.Image, coordinator *metadata.BrokerInfo, topics []message.AddPartitionsToTxnRequestTopic) error {
	if coordinator.Broker == c.self || mutant.SkipUnknownMarker.On() {
		return nil
	}
	return c.knownTopics.await(ctx, coordinator.Broker, image, topics, func() error { return c.AwaitMetadata(ctx, coordinator, image.Index()) })
}

// coordinatorOfTransaction returns the broker that coordinates a transactional id.
func coordinatorOfTransaction(image *metadata.Image, name string) (*metadata.BrokerInfo, error) {
	t := image.Topic(control.TransactionTopic)
	if t == nil {
		return nil, fmt.Errorf("there is no topic %s", control.TransactionTopic)
	}
	p := shard.PartitionOf(name, len(t.Partitions))
	if b := image.Broker(t.Partitions[p].Leader); b != nil {
		return b, nil
	}
	return nil, fmt.Errorf("%s-%d has no leader", t.Name, p)
}
