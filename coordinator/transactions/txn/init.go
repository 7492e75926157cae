package txn

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// InitProducerID decides about an InitProducerId request with a transactional id. The producer gets
// an id and an epoch that fence all earlier producers with the same transactional id.
//
// If a producer recovers from an error, its request has the id and the epoch that the producer has
// used so far (KIP-360). The request is refused if another producer has taken over meanwhile.
//
// If there is a transaction, it is aborted first. The producer gets CONCURRENT_TRANSACTIONS, and
// sends the request again.
func InitProducerID(c Config, t *Transaction, r *message.InitProducerIDRequest, call Call) (Decision, message.InitProducerIDResponse) {
	d, code := initProducerID(c, t, r, call)
	a := message.InitProducerIDResponse{ErrorCode: code, ProducerID: wire.NoProducerID, ProducerEpoch: noEpoch, OngoingTxnProducerID: wire.NoProducerID, OngoingTxnProducerEpoch: noEpoch}
	if code == wire.ErrProducerFenced {
		a.ErrorCode = fencedCode(call.Version, 4)
	}
	if code == wire.ErrNone && d.Next != nil {
		a.ProducerID, a.ProducerEpoch = d.Next.ProducerID, d.Next.Epoch
	}
	return d, a
}

func initProducerID(c Config, t *Transaction, r *message.InitProducerIDRequest, call Call) (Decision, wire.ErrorCode) {
	if code := checkInit(c, r); code != wire.ErrNone {
		return Decision{}, code
	}
	if t == nil {
		t = &Transaction{ProducerID: wire.NoProducerID, NextProducerID: wire.NoProducerID, Epoch: noEpoch, LastEpoch: noEpoch}
		return newProducer(t, r, call, noEpoch)
	}
	recovers := r.ProducerID != wire.NoProducerID
	switch {
	case t.State.isPrepared():
		return Decision{}, wire.ErrConcurrentTransactions
	// If the producer did not get the response with its new producer id, it still sends the
	// previous id. Then it is not refused.
	case recovers && r.ProducerID != t.ProducerID && !(r.ProducerID == t.PreviousProducerID && r.ProducerEpoch >= maxUsableEpoch):
		return Decision{}, wire.ErrProducerFenced
	case t.State == Ongoing:
		return abort(c, t, call), wire.ErrConcurrentTransactions
	case recovers && r.ProducerEpoch != t.Epoch:
		if r.ProducerEpoch != t.LastEpoch {
			return Decision{}, wire.ErrProducerFenced
		}
		// The request is repeated. Keep the previous id, since the request may be repeated once
		// more.
		next := emptied(t, r, call)
		next.PreviousProducerID = t.PreviousProducerID
		return changeDecision(next), wire.ErrNone
	}
	lastEpoch := noEpoch
	if recovers {
		lastEpoch = t.Epoch
	}
	if t.Epoch >= maxUsableEpoch {
		return newProducer(t, r, call, lastEpoch)
	}
	next := emptied(t, r, call)
	next.Epoch, next.LastEpoch = t.Epoch+1, lastEpoch
	return changeDecision(next), wire.ErrNone
}

// checkInit makes the checks that do not depend on the state.
func checkInit(c Config, r *message.InitProducerIDRequest) wire.ErrorCode {
	switch {
	case (r.ProducerID == wire.NoProducerID) != (r.ProducerEpoch == noEpoch):
		return wire.ErrInvalidRequest
	case r.TransactionalID == nil || *r.TransactionalID == "":
		return wire.ErrInvalidRequest
	case r.Enable2Pc: // transactions without a timeout (KIP-939) are not allowed
		return wire.ErrTransactionalIDAuthorizationFailed
	case r.KeepPreparedTxn:
		return wire.ErrUnsupportedVersion
	case r.TransactionTimeoutMs <= 0 || int64(r.TransactionTimeoutMs) > c.MaxTimeout.Milliseconds():
		return wire.ErrInvalidTransactionTimeout
	}
	return wire.ErrNone
}

// emptied returns the state after an InitProducerId request, with the producer id and the epoch of
// t.
func emptied(t *Transaction, r *message.InitProducerIDRequest, call Call) *Transaction {
	next := t.withState(Empty, call.Now)
	next.TimeoutMs, next.StartedAt, next.Partitions = r.TransactionTimeoutMs, wire.NoTimestamp, nil
	return next
}

// newProducer decides to give the producer a new id. The parameter lastEpoch is the new LastEpoch.
func newProducer(t *Transaction, r *message.InitProducerIDRequest, call Call, lastEpoch wire.ProducerEpoch) (Decision, wire.ErrorCode) {
	if call.NewProducerID == nil {
		return Decision{NeedsProducerID: true}, wire.ErrNone
	}
	next := emptied(t, r, call)
	next.ProducerID, next.Epoch, next.LastEpoch = *call.NewProducerID, 0, lastEpoch
	if next.PreviousProducerID == wire.NoProducerID {
		next.PreviousProducerID = next.ProducerID
	}
	return changeDecision(next), wire.ErrNone
}
