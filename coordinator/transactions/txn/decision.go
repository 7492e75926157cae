package txn

import (
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Config has the settings of the transaction coordinator.
type Config struct {
	// MaxTimeout is the longest timeout that a producer may request (transaction.max.timeout.ms).
	MaxTimeout time.Duration
	// Expiration is how long the state of an unused transactional id is kept
	// (transactional.id.expiration.ms).
	Expiration time.Duration
	// MaxRecordBytes limits the length of a record's value, and so the number of partitions in a
	// transaction.
	MaxRecordBytes int
	// Version is the cluster's transaction.version. It applies when the coordinator itself aborts a
	// transaction, and determines the version of the records.
	Version int16
}

// RecordVersion returns the version in which records are written. Version 0 lacks the fields
// PreviousProducerID, NextProducerID and ClientVersion of [Transaction].
func (c Config) RecordVersion() int16 { return min(c.Version, 1) }

// Call is what the driver knows about a request besides its content.
type Call struct {
	Version int16          // of the request
	Now     wire.Timestamp // by the wall clock
	// NewProducerID is a producer id that was never used. It may be nil until a decision needs it.
	NewProducerID *wire.ProducerID
}

// Decision is what follows from a request or an event. If it is zero, nothing changes.
type Decision struct {
	Next   *Transaction                // the new state; nil: the state does not change
	Record *record.TransactionLogValue // the new record; nil: none must be written
	// Markers must be written when the record is committed; nil: none.
	Markers *Markers
	// NeedsProducerID is set if the call needs a new producer id. Then the response is not valid,
	// and the driver makes the call again with an id. The state may have changed by then.
	NeedsProducerID bool
}

// Markers says which markers end a transaction. They have the producer id and the epoch. The epoch
// is higher than that of the transaction's records if the end of the transaction has raised it.
type Markers struct {
	ProducerID wire.ProducerID
	Epoch      wire.ProducerEpoch
	Commit     bool // false: abort
	// Version is the transaction.version of the markers. With 2, their epoch is higher than that of
	// the records.
	Version int16
	// Partitions may be empty. Then the driver calls MarkersWritten at once.
	Partitions []wire.TopicPartition

	// preparedAt is Transaction.UpdatedAt of the transaction that the markers end. With it,
	// [MarkersWritten] detects markers of an earlier transaction.
	preparedAt wire.Timestamp
}

// Markers returns the markers that the transaction needs; nil: it is not prepared. A driver that
// has loaded the transaction from the log must write them.
func (t *Transaction) Markers() *Markers {
	if !t.State.isPrepared() {
		return nil
	}
	return &Markers{ProducerID: t.ProducerID, Epoch: t.Epoch, Commit: t.State == PrepareCommit, Version: t.ClientVersion, Partitions: t.Partitions, preparedAt: t.UpdatedAt}
}

// changeDecision returns the decision to replace the state by next, and to write it.
func changeDecision(next *Transaction) Decision {
	return Decision{Next: next, Record: next.Record(), Markers: next.Markers()}
}

// withState returns the transaction after a change to the state s at the time now.
// PreviousProducerID of the result is the producer id before the change. The producer id itself
// stays, unless the caller replaces it.
func (t *Transaction) withState(s State, now wire.Timestamp) *Transaction {
	next := *t
	next.PreviousProducerID, next.State, next.UpdatedAt = t.ProducerID, s, max(now, t.UpdatedAt+1)
	return &next
}

// fencedCode returns the error code for a producer whose epoch is not the present one. The
// parameter since is the first version of the request in which clients know PRODUCER_FENCED
// (KIP-588).
func fencedCode(version, since int16) wire.ErrorCode {
	if version < since {
		return wire.ErrInvalidProducerEpoch
	}
	return wire.ErrProducerFenced
}
