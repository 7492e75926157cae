// Package txn decides what the transaction coordinator does. For each transactional id there is a
// [Transaction], which is also the id's record in __transaction_state. The functions of this
// package take the state, a request and the time. They return the response, and a [Decision] with
// the new state. They change nothing, and read no clock.
//
//	Empty --> Ongoing --> PrepareCommit --> CompleteCommit --> Ongoing or Empty
//	             |
//	             +------> PrepareAbort ---> CompleteAbort ---> Ongoing or Empty
//
// These calls change the state:
//
//   - [InitProducerID]: to Empty. It aborts an ongoing transaction first;
//   - [AddPartitions] and [AddOffsets]: to Ongoing;
//   - [EndTxn]: to PrepareCommit or PrepareAbort. From version 5 of this request on, a producer may
//     also abort when no partition was added;
//   - [TimeOut]: to PrepareAbort, when the transaction has lasted too long;
//   - [MarkersWritten]: to CompleteCommit or CompleteAbort, when all partitions have their markers.
//
// # What the driver must do
//
// The driver is the code that calls these functions. In a broker, this is package transactions.
//
//   - It replaces the state at once, so that the next request sees the new state. Then it writes
//     the record.
//   - It sends the response when this record and all earlier ones of the transactional id are
//     committed. If a request needs no record of its own, its response still waits for the earlier
//     records, since it may depend on them.
//   - When the record is committed, it writes the markers. It calls [MarkersWritten] when
//     partitions have them. If a partition has no leader, the driver waits until there is one. It
//     omits a marker only if the topic was deleted.
//   - If a record could not be written, it drops the state, and loads it again from the log. It
//     requests missing markers again, and ignores the responses to its earlier requests. Otherwise
//     the response to an earlier request could complete the transaction, while a newer request for
//     the same marker has no response yet. The marker of the newer request could then end the next
//     transaction.
//
// # What if
//
//   - the response to a request is lost: the client sends the request again. It gets the same
//     response, or CONCURRENT_TRANSACTIONS while markers are missing. [FromRecord] describes the
//     only exception;
//   - another broker becomes the coordinator: it calls [FromRecord] for each record, and writes the
//     markers of prepared transactions ([Transaction.Markers]);
//   - a marker is written twice: the second one has no effect, since the transaction has ended;
//   - a response about markers arrives when the next transaction has begun: it is ignored.
//
// # Epochs
//
// A producer has an id and an epoch. A higher epoch fences the producers with lower ones. With
// transaction.version 2, the epoch rises with each transaction (KIP-890). The highest epoch is
// never given to a producer, so that each producer can be fenced. If there is no higher epoch left
// for a producer, it gets a new id.
//
// # Kafka
//
// The rules are those of Kafka 4.4. The folder testdata has its answers to many requests. The file
// differences.txt there lists where this package answers differently, with the reasons.
//
// Package txn does not check permissions, or whether partitions exist. It does not serve producers
// without a transactional id.
package txn
