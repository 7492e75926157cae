package api

import (
	"context"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// firstImplicitProduce is the first version of Produce that needs no AddPartitionsToTxn request
// before it. The leader adds the partition to the transaction.
const firstImplicitProduce = 12

// verification is what the coordinator of a transaction has said about a partition of a Produce
// request.
type verification struct {
	guard storage.VerificationGuard // passed to the append; proves to the log that the transaction was verified
	code  wire.ErrorCode            // why the records are refused
}

// joinTransaction makes sure that the partitions to which the request writes are in the producer's
// transaction. Otherwise they would get no marker, and the transaction would never end there. Only
// the first records of a transaction in each partition need this. One request to the coordinator is
// for all partitions. Topics with an error in topicCodes are left out. If topicCodes is nil, there
// are no errors.
func (p *produce) joinTransaction(topicCodes []wire.ErrorCode) {
	m, version := p.message, p.request.Header.Version
	if m.TransactionalID == nil {
		return
	}
	implicit := version >= firstImplicitProduce
	var q message.AddPartitionsToTxnRequestTransaction
	asked := map[int]wire.TopicPartition{} // by the index of the partition in the request
	i := -1
	for t := range m.Topics {
		topic := &m.Topics[t]
		for k := range topic.Partitions {
			i++
			h := batch.Header(topic.Partitions[k].Records)
			if len(h) < batch.HeaderSize || h[magicOffset] != 2 || !h.Transactional() || topicCodes != nil && topicCodes[t] != wire.ErrNone {
				continue
			}
			partition, code := p.broker.findPartition(topic.Name, topic.TopicID, version >= 13, topic.Partitions[k].Index)
			// This broker may become the partition's leader while the request waits for the
			// coordinator. The records must still be refused, since they would get no marker.
			if code != wire.ErrNone {
				p.verificationOf(i).code = code
				continue
			}
			if _, leads := partition.LeaderStatus(); !leads {
				p.verificationOf(i).code = wire.ErrNotLeaderOrFollower
				continue
			}
			// A request should have the records of only one producer. Those of a second one get no
			// guard, and cannot begin a transaction, unless their client adds its partitions itself
			// and verification is turned off.
			isOfOther := len(asked) > 0 && (h.ProducerID() != q.ProducerID || h.ProducerEpoch() != q.ProducerEpoch)
			guard, needed := partition.Log().StartVerification(h.ProducerID(), h.ProducerEpoch(), h.BaseSequence(), implicit)
			if !needed {
				continue
			}
			if isOfOther {
				if implicit {
					p.verificationOf(i).code = wire.ErrInvalidTxnState
				}
				continue
			}
			p.verificationOf(i).guard, asked[i] = guard, partition.Name
			q.ProducerID, q.ProducerEpoch = h.ProducerID(), h.ProducerEpoch()
			if n := len(q.Topics); n == 0 || q.Topics[n-1].Name != partition.Name.Topic {
				q.Topics = append(q.Topics, message.AddPartitionsToTxnRequestTopic{Name: partition.Name.Topic})
			}
			last := &q.Topics[len(q.Topics)-1]
			last.Partitions = append(last.Partitions, partition.Name.Partition)
		}
	}
	if len(asked) == 0 {
		return
	}
	q.TransactionalID, q.VerifyOnly = *m.TransactionalID, !implicit
	if !implicit && !p.broker.settingsIn(p.broker.Controller.Image()).Transactions.VerifyPartitions {
		code := p.awaitCoordinator(q)
		for i := range asked {
			p.verified[i].code = code
		}
		return
	}
	// Clients know TRANSACTION_ABORTABLE from version 11 on, the last one before
	// firstImplicitProduce.
	codes := p.broker.addToTransaction(p.request, q, version >= firstImplicitProduce-1)
	for i, name := range asked {
		p.verified[i].code = produceCode(codes[name])
	}
}

// verificationOf returns the verification of the partition with an index in the request.
func (p *produce) verificationOf(i int) *verification {
	if p.verified == nil {
		p.verified = make([]verification, len(p.partitions))
	}
	return &p.verified[i]
}

// awaitCoordinator takes the place of the verification where that is turned off. A coordinator that
// still had a deleted topic with the same name would send the marker to that topic.
func (p *produce) awaitCoordinator(q message.AddPartitionsToTxnRequestTransaction) wire.ErrorCode {
	p.request.BeginWait()
	ctx, cancel := context.WithTimeout(p.request.Context(), addToTransactionTimeout)
	defer cancel()
	if err := p.broker.Cluster.AwaitCoordinator(ctx, q); err != nil {
		p.broker.Log.Debug("could not wait for the metadata of a coordinator", "transactional_id", q.TransactionalID, "error", err)
		return produceCode(wire.ErrCoordinatorNotAvailable)
	}
	return wire.ErrNone
}

// produceCode returns the code for a producer whose transaction the coordinator has not confirmed.
// If the coordinator could not decide yet, the code is NOT_ENOUGH_REPLICAS, as in Kafka, because
// every producer sends the same records again after this code.
func produceCode(code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case wire.ErrConcurrentTransactions, wire.ErrCoordinatorLoadInProgress, wire.ErrCoordinatorNotAvailable, wire.ErrNotCoordinator:
		return wire.ErrNotEnoughReplicas
	}
	return code
}
