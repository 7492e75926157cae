package txn

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// State is the state of a transactional id. The values are those in the log.
type State int8

const (
	Empty State = iota // there was no transaction since the last InitProducerId
	Ongoing
	PrepareCommit // the transaction will be committed; markers are missing
	PrepareAbort  // the transaction will be aborted; markers are missing
	CompleteCommit
	CompleteAbort
)

// stateNames has the names of all states that Kafka knows. The last two are never in the log.
var stateNames = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String returns Kafka's name of the state.
func (s State) String() string { return stateNames[s] }

// isPrepared reports whether the end of the transaction is decided, and markers are missing.
func (s State) isPrepared() bool { return s == PrepareCommit || s == PrepareAbort }

const (
	noEpoch wire.ProducerEpoch = -1
	// highestEpoch is never given to a producer. The coordinator raises the epoch from
	// maxUsableEpoch to highestEpoch to fence the producer that has maxUsableEpoch.
	highestEpoch wire.ProducerEpoch = math.MaxInt16
	// maxUsableEpoch is the highest epoch that a producer gets.
	maxUsableEpoch = highestEpoch - 1
)

// noTimeout is the timeout of a transaction that never times out (KIP-939).
const noTimeout = math.MaxInt32

// Transaction is the state of one transactional id, with its present or last transaction. A
// Transaction never changes. When the state changes, a new Transaction takes its place
// ([Decision.Next]). nil stands for an id that the coordinator does not know.
type Transaction struct {
	ProducerID wire.ProducerID
	// PreviousProducerID is the producer id before the last change of the state. It differs from
	// ProducerID if that change was the move to a new id.
	PreviousProducerID wire.ProducerID
	// If a prepared transaction has used the last epoch of ProducerID, NextProducerID is the id
	// that the producer uses after this transaction.
	NextProducerID wire.ProducerID
	Epoch          wire.ProducerEpoch
	// LastEpoch is the epoch that the producer had before Epoch. An InitProducerId request with
	// LastEpoch is accepted too, since the producer may have lost the response with the new epoch.
	// LastEpoch is -1 if only Epoch may be accepted. For example, this is so after an
	// InitProducerId request without producer id. Such a request comes from a new producer, and
	// fences all earlier ones.
	LastEpoch wire.ProducerEpoch
	State     State
	// ClientVersion is the transaction.version that the last request implies: 2, or 0 for an older
	// version of the request.
	ClientVersion int16
	TimeoutMs     int32
	StartedAt     wire.Timestamp // of the present or last transaction; -1 if State is Empty
	// UpdatedAt is the time of the last change. It rises with each change, even if the clock does
	// not. So it identifies the transaction to which a value of type Markers belongs.
	UpdatedAt wire.Timestamp
	// Partitions are in the transaction, and have no marker yet. They are sorted, and each is there
	// once.
	Partitions []wire.TopicPartition
}

// FromRecord returns the transaction that a record describes. The partitions of a prepared
// transaction need markers ([Transaction.Markers]).
//
// The log does not have LastEpoch. If EndTxn version 5 led to the record, LastEpoch follows from
// the other fields. If InitProducerId led to the record, LastEpoch is lost. This matters in one
// case. A producer sends InitProducerId with its id and epoch, and gets no response, since the
// coordinator changes. Then the producer repeats the request to the new coordinator. But the new
// coordinator does not know that the epoch in the request is LastEpoch, and fences the producer.
func FromRecord(v *record.TransactionLogValue) (*Transaction, error) {
	if v.TransactionStatus < 0 || State(v.TransactionStatus) > CompleteAbort {
		return nil, fmt.Errorf("transaction log: unknown state %d", v.TransactionStatus)
	}
	t := &Transaction{
		ProducerID: v.ProducerID, PreviousProducerID: v.PreviousProducerID, NextProducerID: v.NextProducerID, Epoch: v.ProducerEpoch, LastEpoch: noEpoch,
		State: State(v.TransactionStatus), ClientVersion: v.ClientTransactionVersion, TimeoutMs: v.TransactionTimeoutMs,
		StartedAt: wire.Timestamp(v.TransactionStartTimestampMs), UpdatedAt: wire.Timestamp(v.TransactionLastUpdateTimestampMs),
	}
	if t.State > Ongoing && t.ClientVersion >= 2 {
		t.LastEpoch = t.Epoch - 1
		if t.Epoch == 0 && t.PreviousProducerID != t.ProducerID && t.PreviousProducerID != wire.NoProducerID {
			t.LastEpoch = maxUsableEpoch
		}
	}
	for _, topic := range v.TransactionPartitions {
		for _, p := range topic.PartitionIDs {
			t.Partitions = append(t.Partitions, wire.TopicPartition{Topic: topic.Topic, Partition: p})
		}
	}
	t.Partitions = union(nil, t.Partitions)
	return t, nil
}

// Record returns the record that describes the transaction.
func (t *Transaction) Record() *record.TransactionLogValue {
	v := &record.TransactionLogValue{
		ProducerID: t.ProducerID, PreviousProducerID: t.PreviousProducerID, NextProducerID: t.NextProducerID, ProducerEpoch: t.Epoch, NextProducerEpoch: noEpoch,
		TransactionTimeoutMs: t.TimeoutMs, TransactionStatus: int8(t.State), ClientTransactionVersion: t.ClientVersion,
		TransactionLastUpdateTimestampMs: int64(t.UpdatedAt), TransactionStartTimestampMs: int64(t.StartedAt),
	}
	if t.State == Empty {
		return v // the list of partitions is null
	}
	v.TransactionPartitions = []record.TransactionLogValueTransactionPartition{}
	for _, p := range t.Partitions {
		if n := len(v.TransactionPartitions); n == 0 || v.TransactionPartitions[n-1].Topic != p.Topic {
			v.TransactionPartitions = append(v.TransactionPartitions, record.TransactionLogValueTransactionPartition{Topic: p.Topic})
		}
		last := &v.TransactionPartitions[len(v.TransactionPartitions)-1]
		last.PartitionIDs = append(last.PartitionIDs, p.Partition)
	}
	return v
}

// Deadline returns when the transaction must be aborted because it has lasted too long ([TimeOut]).
// The result is false if there is no such time.
func (t *Transaction) Deadline() (wire.Timestamp, bool) {
	return t.StartedAt + wire.Timestamp(t.TimeoutMs) + 1, t.State == Ongoing && t.TimeoutMs != noTimeout
}

// Expiry returns when the transactional id expires if it is not used before. At that time, the
// driver (the code that calls this package) writes a tombstone, and drops the state. The result is
// false while there is a transaction.
func (t *Transaction) Expiry(c Config) (wire.Timestamp, bool) {
	return t.UpdatedAt + wire.Timestamp(c.Expiration.Milliseconds()), t.State != Ongoing && !t.State.isPrepared()
}

func compare(a, b wire.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func contains(sorted []wire.TopicPartition, p wire.TopicPartition) bool {
	_, found := slices.BinarySearchFunc(sorted, p, compare)
	return found
}

// union returns the partitions of both lists, sorted, in new memory.
func union(a, b []wire.TopicPartition) []wire.TopicPartition {
	all := slices.Concat(a, b)
	slices.SortFunc(all, compare)
	return slices.Compact(all)
}
