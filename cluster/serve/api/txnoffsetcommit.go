package api

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// firstImplicitTxnOffsetCommit is the first version of TxnOffsetCommit that needs no
// AddOffsetsToTxn request before it. The coordinator of the group adds the offsets to the
// transaction.
const firstImplicitTxnOffsetCommit = 5

// txnOffsetCommitHandler commits offsets in a transaction. They count only when the transaction is
// committed.
var txnOffsetCommitHandler = handleAsync(message.KeyTxnOffsetCommit, func(b *Broker, r *listen.Request, m *message.TxnOffsetCommitRequest) {
	version := r.Header.Version
	respond := func(code func(topic int, p wire.Partition) wire.ErrorCode) {
		a := &message.TxnOffsetCommitResponse{}
		for i, t := range m.Topics {
			out := message.TxnOffsetCommitResponseTopic{Name: t.Name, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				c := code(i, p.PartitionIndex)
				if version < 2 && c == wire.ErrCoordinatorLoadInProgress {
					// After COORDINATOR_LOAD_IN_PROGRESS, Java producers before 2.0 fail for good.
					c = wire.ErrCoordinatorNotAvailable
				}
				out.Partitions = append(out.Partitions, message.TxnOffsetCommitResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: c})
			}
			a.Topics = append(a.Topics, out)
		}
		r.Reply(a)
	}
	respondAll := func(code wire.ErrorCode) { respond(func(int, wire.Partition) wire.ErrorCode { return code }) }
	switch {
	case !b.may(r, auth.Write, auth.TransactionalID, m.TransactionalID):
		respondAll(wire.ErrTransactionalIDAuthorizationFailed)
		return
	case !b.mayReadGroup(r, m.GroupID):
		respondAll(wire.ErrGroupAuthorizationFailed)
		return
	}
	commit, refused := b.offsetsOfTransaction(r, m)
	if len(commit.Topics) == 0 {
		respond(func(i int, p wire.Partition) wire.ErrorCode { return refused[topicIndexPartition{i, p}] })
		return
	}
	producer, code := b.addGroupToTransaction(r, m)
	if code != wire.ErrNone {
		respondAll(code)
		return
	}
	b.Groups.CommitOffsetsInTransaction(b.creatingCaller(r), producer, commit, func(a *message.OffsetCommitResponse) {
		codes := map[wire.TopicPartition]wire.ErrorCode{}
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				codes[wire.TopicPartition{Topic: t.Name, Partition: p.PartitionIndex}] = p.ErrorCode
			}
		}
		image := b.Controller.Image()
		respond(func(i int, p wire.Partition) wire.ErrorCode {
			if code, ok := refused[topicIndexPartition{i, p}]; ok {
				return code
			}
			name := m.Topics[i].Name
			if t := image.TopicByID(m.Topics[i].TopicID); t != nil {
				name = t.Name
			}
			return codes[wire.TopicPartition{Topic: name, Partition: p}]
		})
	})
})

// topicIndexPartition is a partition in a request. Its topic is given by the index that the topic
// has in the request.
type topicIndexPartition struct {
	topic     int
	partition wire.Partition
}

// offsetsOfTransaction returns the offsets in a TxnOffsetCommit request that the client may commit,
// in the form of an OffsetCommit request, and the codes of the others.
func (b *Broker) offsetsOfTransaction(r *listen.Request, m *message.TxnOffsetCommitRequest) (*message.OffsetCommitRequest, map[topicIndexPartition]wire.ErrorCode) {
	commit := &message.OffsetCommitRequest{
		GroupID: m.GroupID, GenerationIDOrMemberEpoch: m.GenerationIDOrMemberEpoch, MemberID: m.MemberID, GroupInstanceID: m.GroupInstanceID, RetentionTimeMs: -1,
	}
	refused := map[topicIndexPartition]wire.ErrorCode{}
	image, byID := b.Controller.Image(), r.Header.Version >= 6
	for i, t := range m.Topics {
		var topic *metadata.Topic
		code := wire.ErrUnknownTopicOrPartition
		if byID {
			code = wire.ErrUnknownTopicID
			if topic = image.TopicByID(t.TopicID); topic != nil {
				t.Name = topic.Name
			}
		} else {
			topic = image.Topic(t.Name)
		}
		if (!byID || topic != nil) && !b.may(r, auth.Read, auth.Topic, t.Name) {
			topic, code = nil, wire.ErrTopicAuthorizationFailed
		}
		out := message.OffsetCommitRequestTopic{Name: t.Name}
		for _, p := range t.Partitions {
			switch {
			case topic == nil:
				refused[topicIndexPartition{i, p.PartitionIndex}] = code
			case p.PartitionIndex < 0 || int(p.PartitionIndex) >= len(topic.Partitions):
				refused[topicIndexPartition{i, p.PartitionIndex}] = wire.ErrUnknownTopicOrPartition
			default:
				out.TopicID = topic.ID
				out.Partitions = append(out.Partitions, message.OffsetCommitRequestPartition{
					PartitionIndex: p.PartitionIndex, CommittedOffset: p.CommittedOffset, CommittedLeaderEpoch: p.CommittedLeaderEpoch, CommitTimestamp: -1, CommittedMetadata: p.CommittedMetadata,
				})
			}
		}
		if len(out.Partitions) > 0 {
			commit.Topics = append(commit.Topics, out)
		}
	}
	return commit, refused
}

// addGroupToTransaction makes sure that the group's partition of __consumer_offsets is in the
// transaction, so that it gets a marker. It returns the producer, with the guard that the append of
// the offsets needs.
func (b *Broker) addGroupToTransaction(r *listen.Request, m *message.TxnOffsetCommitRequest) (shard.Producer, wire.ErrorCode) {
	producer := shard.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}
	t := b.Controller.Image().Topic(control.OffsetsTopic)
	if t == nil {
		return producer, wire.ErrNotCoordinator
	}
	p := wire.TopicPartition{Topic: t.Name, Partition: shard.PartitionOf(m.GroupID, len(t.Partitions))}
	partition := b.Partitions.PartitionByName(p.Topic, p.Partition)
	if partition == nil {
		return producer, wire.ErrNotCoordinator
	}
	if _, leads := partition.LeaderStatus(); !leads {
		return producer, wire.ErrNotCoordinator
	}
	implicit := r.Header.Version >= firstImplicitTxnOffsetCommit
	guard, needed := b.startVerification(partition.Log(), m.ProducerID, m.ProducerEpoch, 0, implicit)
	if !needed {
		return producer, wire.ErrNone
	}
	producer.Guard = guard
	code := b.addToTransaction(r, message.AddPartitionsToTxnRequestTransaction{
		TransactionalID: m.TransactionalID, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, VerifyOnly: !implicit,
		Topics: []message.AddPartitionsToTxnRequestTopic{{Name: p.Topic, Partitions: []wire.Partition{p.Partition}}},
	}, r.Header.Version >= firstImplicitTxnOffsetCommit-1)[p]
	if code == wire.ErrConcurrentTransactions {
		code = wire.ErrCoordinatorLoadInProgress // every client sends the request again after this
	}
	return producer, code
}

// startVerification calls [storage.Log.StartVerification]. There is one exception: if the client
// adds the partitions to the transaction itself (implicit is false), and verification is switched
// off in the settings, needed is false. Then the coordinator is not asked.
func (b *Broker) startVerification(log *storage.Log, id wire.ProducerID, epoch wire.ProducerEpoch, sequence wire.Sequence, implicit bool) (guard storage.VerificationGuard, needed bool) {
	if !implicit && !b.settingsIn(b.Controller.Image()).Transactions.VerifyPartitions {
		return 0, false
	}
	return log.StartVerification(id, epoch, sequence, implicit)
}

// transactionCode returns the code for a client whose transaction the coordinator has refused. In
// place of PRODUCER_FENCED, the code is INVALID_PRODUCER_EPOCH, as in Kafka, because producers
// expect that code in a response to Produce. After PRODUCER_FENCED, some producers would only abort
// the transaction, and go on although they are fenced. The parameter knowsAbortable says that the
// client knows TRANSACTION_ABORTABLE.
func transactionCode(code wire.ErrorCode, knowsAbortable bool) wire.ErrorCode {
	switch {
	case code == wire.ErrProducerFenced:
		return wire.ErrInvalidProducerEpoch
	case code == wire.ErrTransactionAbortable && !knowsAbortable:
		return wire.ErrInvalidTxnState
	}
	return code
}

// addToTransactionTimeout bounds how long a request waits for the coordinator of its transaction.
const addToTransactionTimeout = 5 * time.Second

// addToTransaction asks the coordinator of a transaction to add partitions to the transaction, or
// only to verify that they are in it. It returns a code for each partition. If the coordinator was
// not reached, the code is COORDINATOR_NOT_AVAILABLE.
func (b *Broker) addToTransaction(r *listen.Request, q message.AddPartitionsToTxnRequestTransaction, knowsAbortable bool) map[wire.TopicPartition]wire.ErrorCode {
	r.BeginWait()
	ctx, cancel := context.WithTimeout(r.Context(), addToTransactionTimeout)
	defer cancel()
	codes := map[wire.TopicPartition]wire.ErrorCode{}
	a, err := b.Cluster.AddPartitions(ctx, q)
	if err != nil {
		b.Log.Debug("could not ask the coordinator of a transaction", "transactional_id", q.TransactionalID, "error", err)
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				codes[wire.TopicPartition{Topic: t.Name, Partition: p}] = wire.ErrCoordinatorNotAvailable
			}
		}
		return codes
	}
	for _, t := range a.TopicResults {
		for _, p := range t.ResultsByPartition {
			codes[wire.TopicPartition{Topic: t.Name, Partition: p.PartitionIndex}] = transactionCode(p.PartitionErrorCode, knowsAbortable)
		}
	}
	return codes
}
