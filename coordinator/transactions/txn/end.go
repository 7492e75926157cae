package txn

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// EndTxn decides about an EndTxn request, which commits or aborts the transaction.
//
// From version 5 on, the end of a transaction raises the epoch, and the response has the id and the
// epoch for the next transaction (KIP-890). So the epoch in a request shows what the client wants.
// The present epoch means that the request ends the present transaction. The epoch before it means
// that the client repeats the request that ended the last transaction.
func EndTxn(t *Transaction, r *message.EndTxnRequest, call Call) (Decision, message.EndTxnResponse) {
	d, code := Decision{}, wire.ErrNone
	switch {
	case r.TransactionalID == "":
		code = wire.ErrInvalidRequest
	case t == nil:
		code = wire.ErrInvalidProducerIDMapping
	case call.Version >= 5:
		d, code = endFromVersion5(t, r, call)
	default:
		d, code = endBeforeVersion5(t, r, call)
	}
	a := message.EndTxnResponse{ErrorCode: code, ProducerID: wire.NoProducerID, ProducerEpoch: noEpoch}
	if call.Version < 5 || code != wire.ErrNone || d.NeedsProducerID {
		return d, a
	}
	if d.Next != nil {
		t = d.Next
	}
	a.ProducerID, a.ProducerEpoch = t.ProducerID, t.Epoch
	if t.NextProducerID != wire.NoProducerID {
		a.ProducerID, a.ProducerEpoch = t.NextProducerID, 0
	}
	return d, a
}

// endBeforeVersion5 serves EndTxn before version 5. There the end of a transaction does not raise
// the epoch. So a repeated request has the same epoch as the request that ends the next
// transaction. Only the state shows which of them it is.
func endBeforeVersion5(t *Transaction, r *message.EndTxnRequest, call Call) (Decision, wire.ErrorCode) {
	switch {
	case r.ProducerID != t.ProducerID:
		return Decision{}, wire.ErrInvalidProducerIDMapping
	case r.ProducerEpoch != t.Epoch:
		return Decision{}, fencedCode(call.Version, 2)
	case t.State.isPrepared():
		return Decision{}, wire.ErrConcurrentTransactions
	case t.State == Ongoing:
		return changeDecision(prepared(t, r.Committed, 0, call)), wire.ErrNone
	case t.State == completed(r.Committed):
		return Decision{}, wire.ErrNone
	}
	return Decision{}, wire.ErrInvalidTxnState
}

// endFromVersion5 serves EndTxn from version 5 on. The end of a transaction raises the epoch.
func endFromVersion5(t *Transaction, r *message.EndTxnRequest, call Call) (Decision, wire.ErrorCode) {
	if t.State.isPrepared() {
		return Decision{}, wire.ErrConcurrentTransactions
	}
	isComplete := t.State == CompleteCommit || t.State == CompleteAbort
	// If the end of the last transaction exhausted the epochs, the producer has a new id now. A
	// client that did not get the response repeats the request with the previous id.
	hasPreviousID := t.Epoch == 0 && t.PreviousProducerID != t.ProducerID && r.ProducerID == t.PreviousProducerID && r.ProducerEpoch == maxUsableEpoch
	repeated := isComplete && (hasPreviousID || r.ProducerID == t.ProducerID && r.ProducerEpoch+1 == t.Epoch)
	switch {
	case repeated && t.State == completed(r.Committed):
		return Decision{}, wire.ErrNone
	case repeated:
		return Decision{}, wire.ErrInvalidTxnState
	case r.ProducerID != t.ProducerID:
		return Decision{}, wire.ErrInvalidProducerIDMapping
	case r.ProducerEpoch != t.Epoch:
		return Decision{}, wire.ErrProducerFenced
	case t.State != Ongoing && r.Committed:
		return Decision{}, wire.ErrInvalidTxnState
	}
	// A producer may abort without partitions, since it does not know whether its first records
	// have reached the log, and so whether the transaction has begun.
	return endAndRaiseEpoch(t, r.Committed, call), wire.ErrNone
}

// endAndRaiseEpoch decides to end the transaction and to raise the epoch. If this exhausts the
// epochs, the producer continues with a new id.
func endAndRaiseEpoch(t *Transaction, commit bool, call Call) Decision {
	if t.Epoch >= maxUsableEpoch && call.NewProducerID == nil {
		return Decision{NeedsProducerID: true}
	}
	next := prepared(t, commit, 2, call)
	next.LastEpoch, next.Epoch = t.Epoch, raised(t.Epoch)
	if t.Epoch >= maxUsableEpoch {
		next.NextProducerID = *call.NewProducerID
	}
	if t.State != Ongoing {
		next.StartedAt = call.Now
	}
	return changeDecision(next)
}

// raised returns the next higher epoch, or highestEpoch if e is that already.
func raised(e wire.ProducerEpoch) wire.ProducerEpoch { return min(e, highestEpoch-1) + 1 }

// prepared returns the transaction with the state PrepareCommit or PrepareAbort. The parameter
// version is its new ClientVersion.
func prepared(t *Transaction, commit bool, version int16, call Call) *Transaction {
	s := PrepareAbort
	if commit {
		s = PrepareCommit
	}
	next := t.withState(s, call.Now)
	next.ClientVersion, next.NextProducerID = version, wire.NoProducerID
	return next
}

// completed returns the state after a commit or an abort.
func completed(commit bool) State {
	if commit {
		return CompleteCommit
	}
	return CompleteAbort
}

// abort decides to abort an ongoing transaction, and to fence its producer.
func abort(c Config, t *Transaction, call Call) Decision {
	if c.Version >= 2 {
		return endAndRaiseEpoch(t, false, call)
	}
	next := prepared(t, false, 0, call)
	next.Epoch, next.LastEpoch = raised(t.Epoch), noEpoch
	return changeDecision(next)
}

// TimeOut decides to abort a transaction that has passed its deadline. Otherwise nothing changes.
func TimeOut(c Config, t *Transaction, call Call) Decision {
	if at, ok := t.Deadline(); !ok || call.Now < at {
		return Decision{}
	}
	return abort(c, t, call)
}

// AbortBegunAt decides to abort the transaction that a producer has begun at a time, if that is still open. t may be nil.
func AbortBegunAt(c Config, t *Transaction, producer wire.ProducerID, startedAt wire.Timestamp, call Call) Decision {
	if t == nil || t.State != Ongoing || t.ProducerID != producer || t.StartedAt != startedAt {
		return Decision{}
	}
	return abort(c, t, call)
}

// MarkersWritten decides what follows when some partitions have their markers. m is the value that
// the driver got with the decision to write them. When all partitions have their markers, the
// transaction is complete. Until then the decision has no Record, so the log does not say which
// markers are written. A new coordinator, which loads the transaction from the log, writes all
// markers again.
func MarkersWritten(t *Transaction, m *Markers, partitions []wire.TopicPartition, now wire.Timestamp) Decision {
	if !t.State.isPrepared() || t.UpdatedAt != m.preparedAt {
		return Decision{} // the markers of an earlier transaction
	}
	written := union(nil, partitions) // sorts them, since contains needs a sorted list
	left := slices.DeleteFunc(slices.Clone(t.Partitions), func(p wire.TopicPartition) bool { return contains(written, p) })
	if len(left) > 0 {
		next := *t
		next.Partitions = left
		return Decision{Next: &next}
	}
	next := t.withState(completed(t.State == PrepareCommit), now)
	next.Partitions = nil
	if t.NextProducerID != wire.NoProducerID {
		next.ProducerID, next.Epoch, next.NextProducerID = t.NextProducerID, 0, wire.NoProducerID
	}
	return changeDecision(next)
}
