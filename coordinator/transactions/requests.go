package transactions

import (
	"sync"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// submit serves a request about one transactional id. The function decide returns the decision and
// the response. The function errorResponse returns the response with an error code. The response is
// passed to reply.
func submit[R any](c *Coordinator, name string, version int16, awaitsMarkers bool, decide func(txn.Config, *txn.Transaction, txn.Call) (txn.Decision, R), errorResponse func(wire.ErrorCode) R, reply func(*R)) {
	refuse := func(code wire.ErrorCode) {
		a := errorResponse(code)
		reply(&a)
	}
	q := &request{name: name, version: version, awaitsMarkers: awaitsMarkers, hasClient: true, refuse: refuse, decide: func(o txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, func()) {
		d, a := decide(o, t, call)
		return d, func() { reply(&a) }
	}}
	if name == "" { // the response is INVALID_REQUEST, so the state of an id is not needed
		_, respond := q.decide(c.opts.Config(), nil, txn.Call{Version: version})
		respond()
		return
	}
	c.runOnShard(name, func(m *machine) { m.handleRequest(q) }, refuse)
}

// InitProducerID handles an InitProducerId request with a transactional id.
func (c *Coordinator) InitProducerID(version int16, r *message.InitProducerIDRequest, reply func(*message.InitProducerIDResponse)) {
	c.InitProducerIDIf(func() bool { return true }, version, r, reply)
}

// InitProducerIDIf is InitProducerID, but creates a transactional id only if admit returns true.
func (c *Coordinator) InitProducerIDIf(admit func() bool, version int16, r *message.InitProducerIDRequest, reply func(*message.InitProducerIDResponse)) {
	name := ""
	if r.TransactionalID != nil {
		name = *r.TransactionalID
	}
	refusal := func(code wire.ErrorCode) message.InitProducerIDResponse {
		return message.InitProducerIDResponse{ErrorCode: code, ProducerID: wire.NoProducerID, ProducerEpoch: -1, OngoingTxnProducerID: wire.NoProducerID, OngoingTxnProducerEpoch: -1}
	}
	submit(c, name, version, true, func(o txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, message.InitProducerIDResponse) {
		d, response := txn.InitProducerID(o, t, r, call)
		if t == nil && d.NeedsProducerID && !admit() {
			// Clients wait and try again after this code. Most others are fatal for Java's producer.
			return txn.Decision{}, refusal(wire.ErrCoordinatorLoadInProgress)
		}
		return d, response
	}, refusal, reply)
}

// AddPartitions handles an AddPartitionsToTxn request. The caller must make sure that all
// partitions exist.
func (c *Coordinator) AddPartitions(version int16, r *message.AddPartitionsToTxnRequest, reply func(*message.AddPartitionsToTxnResponse)) {
	parts := txn.SplitAddPartitions(r, version)
	results := make([]message.AddPartitionsToTxnResponseTransactionResult, len(parts))
	done := shard.CallAfter(len(parts), func() {
		if len(parts) == 0 {
			reply(&message.AddPartitionsToTxnResponse{})
			return
		}
		a := txn.JoinAddPartitions(results, version)
		reply(&a)
	})
	for i := range parts {
		part := &parts[i]
		submit(c, part.TransactionalID, version, !part.VerifyOnly, func(o txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, message.AddPartitionsToTxnResponseTransactionResult) {
			return txn.AddPartitions(o, t, part, call)
		}, func(code wire.ErrorCode) message.AddPartitionsToTxnResponseTransactionResult {
			return refuseAddPartitions(part, code)
		}, func(a *message.AddPartitionsToTxnResponseTransactionResult) {
			results[i] = *a
			done()
		})
	}
}

// refuseAddPartitions returns the result of one part of an AddPartitionsToTxn request, with the
// same error code for all partitions.
func refuseAddPartitions(r *message.AddPartitionsToTxnRequestTransaction, code wire.ErrorCode) message.AddPartitionsToTxnResponseTransactionResult {
	a := message.AddPartitionsToTxnResponseTransactionResult{TransactionalID: r.TransactionalID}
	for _, t := range r.Topics {
		out := message.AddPartitionsToTxnResponseTopicResult{Name: t.Name}
		for _, p := range t.Partitions {
			out.ResultsByPartition = append(out.ResultsByPartition, message.AddPartitionsToTxnResponsePartitionResult{PartitionIndex: p, PartitionErrorCode: code})
		}
		a.TopicResults = append(a.TopicResults, out)
	}
	return a
}

// AddOffsets handles an AddOffsetsToTxn request.
func (c *Coordinator) AddOffsets(version int16, r *message.AddOffsetsToTxnRequest, reply func(*message.AddOffsetsToTxnResponse)) {
	errorResponse := func(code wire.ErrorCode) message.AddOffsetsToTxnResponse {
		return message.AddOffsetsToTxnResponse{ErrorCode: code}
	}
	partition, ok := c.opts.GroupPartition(r.GroupID)
	if !ok {
		a := errorResponse(wire.ErrCoordinatorNotAvailable)
		reply(&a)
		return
	}
	submit(c, r.TransactionalID, version, true, func(o txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, message.AddOffsetsToTxnResponse) {
		return txn.AddOffsets(o, t, r, partition, call)
	}, errorResponse, reply)
}

// EndTxn handles an EndTxn request. The response does not wait for the markers of the transaction
// that the request ends: the decision is final when its record is committed. But if markers are
// still missing from an earlier end of a transaction, the request waits for them first
// ([Options.MaxWait]).
func (c *Coordinator) EndTxn(version int16, r *message.EndTxnRequest, reply func(*message.EndTxnResponse)) {
	submit(c, r.TransactionalID, version, true, func(_ txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, message.EndTxnResponse) {
		return txn.EndTxn(t, r, call)
	}, func(code wire.ErrorCode) message.EndTxnResponse {
		return message.EndTxnResponse{ErrorCode: code, ProducerID: wire.NoProducerID, ProducerEpoch: -1}
	}, reply)
}

// Describe handles a DescribeTransactions request.
func (c *Coordinator) Describe(r *message.DescribeTransactionsRequest, reply func(*message.DescribeTransactionsResponse)) {
	a := &message.DescribeTransactionsResponse{TransactionStates: make([]message.DescribeTransactionsResponseTransactionState, len(r.TransactionalIDs))}
	done := shard.CallAfter(len(r.TransactionalIDs), func() { reply(a) })
	for i, name := range r.TransactionalIDs {
		submit(c, name, 0, false, func(_ txn.Config, t *txn.Transaction, _ txn.Call) (txn.Decision, message.DescribeTransactionsResponseTransactionState) {
			return txn.Decision{}, txn.Describe(t, name)
		}, func(code wire.ErrorCode) message.DescribeTransactionsResponseTransactionState {
			return message.DescribeTransactionsResponseTransactionState{TransactionalID: name, ErrorCode: code}
		}, func(s *message.DescribeTransactionsResponseTransactionState) {
			a.TransactionStates[i] = *s
			done()
		})
	}
}

// List handles a ListTransactions request. The response has the transactional ids of all partitions
// that this broker leads, if mayList returns true for them.
func (c *Coordinator) List(r *message.ListTransactionsRequest, mayList func(name string) bool, reply func(*message.ListTransactionsResponse)) {
	filter, a := txn.NewFilter(r)
	if a.ErrorCode == wire.ErrNone && !c.opts.MayServe() {
		a.ErrorCode = wire.ErrCoordinatorNotAvailable
	}
	if a.ErrorCode != wire.ErrNone {
		reply(&a)
		return
	}
	var mu sync.Mutex
	partitions := c.driver.Partitions()
	done := shard.CallAfter(len(partitions), func() {
		if a.ErrorCode != wire.ErrNone {
			a.TransactionStates = nil
		}
		reply(&a)
	})
	for _, p := range partitions {
		c.driver.Submit(p, func(s shard.Machine) {
			m := s.(*machine)
			_, wall := m.Now()
			mu.Lock()
			for name, e := range m.ids {
				if filter.Matches(e.transaction, name, wall) && mayList(name) {
					a.TransactionStates = append(a.TransactionStates, txn.ListEntry(e.transaction, name))
				}
			}
			mu.Unlock()
			done()
		}, func(code wire.ErrorCode) {
			// As in Kafka, the whole response fails while a partition is being loaded. Other codes
			// are ignored: then another broker leads the partition, and lists its transactional
			// ids.
			if code == wire.ErrCoordinatorLoadInProgress {
				mu.Lock()
				a.ErrorCode = code
				mu.Unlock()
			}
			done()
		})
	}
}
