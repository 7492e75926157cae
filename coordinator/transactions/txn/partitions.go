package txn

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// SplitAddPartitions returns the parts of an AddPartitionsToTxn request. Each is about one
// transactional id, and may belong to another partition of __transaction_state than the others.
func SplitAddPartitions(r *message.AddPartitionsToTxnRequest, version int16) []message.AddPartitionsToTxnRequestTransaction {
	if version >= 4 {
		return r.Transactions
	}
	return []message.AddPartitionsToTxnRequestTransaction{{
		TransactionalID: r.V3AndBelowTransactionalID, ProducerID: r.V3AndBelowProducerID, ProducerEpoch: r.V3AndBelowProducerEpoch, Topics: r.V3AndBelowTopics,
	}}
}

// JoinAddPartitions returns the response that has the results of all parts of a request.
func JoinAddPartitions(results []message.AddPartitionsToTxnResponseTransactionResult, version int16) message.AddPartitionsToTxnResponse {
	if version >= 4 {
		return message.AddPartitionsToTxnResponse{ResultsByTransaction: results}
	}
	return message.AddPartitionsToTxnResponse{ResultsByTopicV3AndBelow: results[0].TopicResults}
}

// AddPartitions decides about one part of an AddPartitionsToTxn request. It begins a transaction if
// there is none. The caller must make sure that all partitions exist. If the transaction has too
// many partitions for a record, the code is UNKNOWN_SERVER_ERROR, as in Kafka. The producer can
// abort the transaction then.
//
// If VerifyOnly is set, the request comes from the leader of a partition. Before the leader accepts
// the first records of a transaction, it asks whether its partition belongs to the transaction
// (KIP-890). Nothing changes then.
func AddPartitions(c Config, t *Transaction, r *message.AddPartitionsToTxnRequestTransaction, call Call) (Decision, message.AddPartitionsToTxnResponseTransactionResult) {
	var all []wire.TopicPartition
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			all = append(all, wire.TopicPartition{Topic: topic.Name, Partition: p})
		}
	}
	var d Decision
	var code wire.ErrorCode
	if r.VerifyOnly {
		code = verify(t, r)
	} else {
		version := int16(0)
		if call.Version >= 4 {
			version = 2
		}
		d, code = add(c, t, r.TransactionalID, r.ProducerID, r.ProducerEpoch, all, version, call)
	}
	a := message.AddPartitionsToTxnResponseTransactionResult{TransactionalID: r.TransactionalID}
	for _, topic := range r.Topics {
		result := message.AddPartitionsToTxnResponseTopicResult{Name: topic.Name}
		for _, p := range topic.Partitions {
			q := message.AddPartitionsToTxnResponsePartitionResult{PartitionIndex: p, PartitionErrorCode: code}
			if r.VerifyOnly && code == wire.ErrNone && !contains(t.Partitions, wire.TopicPartition{Topic: topic.Name, Partition: p}) {
				q.PartitionErrorCode = wire.ErrTransactionAbortable
			}
			result.ResultsByPartition = append(result.ResultsByPartition, q)
		}
		a.TopicResults = append(a.TopicResults, result)
	}
	return d, a
}

// AddOffsets decides about an AddOffsetsToTxn request. The parameter partition is the partition of
// __consumer_offsets that has the group's offsets.
func AddOffsets(c Config, t *Transaction, r *message.AddOffsetsToTxnRequest, partition wire.TopicPartition, call Call) (Decision, message.AddOffsetsToTxnResponse) {
	d, code := add(c, t, r.TransactionalID, r.ProducerID, r.ProducerEpoch, []wire.TopicPartition{partition}, 0, call)
	return d, message.AddOffsetsToTxnResponse{ErrorCode: code}
}

// add decides to add partitions to the transaction. version is the new ClientVersion.
func add(c Config, t *Transaction, name string, id wire.ProducerID, epoch wire.ProducerEpoch, partitions []wire.TopicPartition, version int16, call Call) (Decision, wire.ErrorCode) {
	switch {
	case name == "":
		return Decision{}, wire.ErrInvalidRequest
	case t == nil:
		return Decision{}, wire.ErrInvalidProducerIDMapping
	case t.State.isPrepared():
		return Decision{}, wire.ErrConcurrentTransactions
	case id != t.ProducerID:
		return Decision{}, wire.ErrInvalidProducerIDMapping
	case epoch != t.Epoch:
		return Decision{}, fencedCode(call.Version, 2)
	}
	all := union(t.Partitions, partitions)
	if t.State == Ongoing && len(all) == len(t.Partitions) {
		return Decision{}, wire.ErrNone
	}
	next := t.withState(Ongoing, call.Now)
	next.Partitions, next.ClientVersion = all, version
	if t.State != Ongoing {
		next.StartedAt = call.Now
	}
	d := changeDecision(next)
	if record.Size(d.Record, c.RecordVersion()) > c.MaxRecordBytes-reservedBytes {
		return Decision{}, wire.ErrUnknownServerError
	}
	return d, wire.ErrNone
}

// reservedBytes stay free in the record when partitions are added. Later records of the transaction
// may also have the next producer id, which takes less than this. So they fit too.
const reservedBytes = 64

// verify returns the error code for all partitions of a request that only verifies them.
func verify(t *Transaction, r *message.AddPartitionsToTxnRequestTransaction) wire.ErrorCode {
	switch {
	case r.TransactionalID == "":
		return wire.ErrInvalidRequest
	case t == nil || r.ProducerID != t.ProducerID:
		return wire.ErrInvalidProducerIDMapping
	case r.ProducerEpoch != t.Epoch:
		return wire.ErrProducerFenced
	case t.State.isPrepared():
		return wire.ErrConcurrentTransactions
	}
	return wire.ErrNone
}
