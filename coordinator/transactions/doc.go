// Package transactions is the transaction coordinator. For each partition of __transaction_state
// that this broker leads, it has the transactional ids that hash to the partition. Package txn
// decides what happens to them, and package shard writes and reads the log.
//
//	request -> decision -> record in the log -> response
//	                                        \-> markers to the partitions -> record in the log
//
// # Markers
//
// When the end of a transaction is decided and its record is committed, each partition of the
// transaction must get a marker. A [markerWriter] sends the markers of all transactions to the
// leaders of the partitions, in one request for each broker at a time. It tries again until a
// partition has its marker, or does not exist any more.
//
// The outcome is final once its record is committed. When a leader has appended the marker
// (cluster/serve/api/markers.go), the last stable offset can advance. In __consumer_offsets, the marker
// commits or drops the pending offsets. ACLs are checked beforehand, in cluster/serve/api/transactions.go.
//
// # Speed
//
// A client begins its next transaction as soon as the last one is decided, while markers are still
// being written. Kafka refuses its request then, and the client waits 20 ms or more before it tries
// again. Here the request waits for the markers ([Options.MaxWait]). The record that completes the
// last transaction, and the one that begins the next, are then written in one batch.
//
// # What if
//
// Package shard says what happens when this broker begins or ceases to lead a partition. Besides:
//
//   - a record could not be written: the log may have it nevertheless. The state is dropped, and
//     loaded again from the log before the next request is served. Missing markers are requested
//     again;
//   - another broker becomes the coordinator: it writes all markers again that may be missing. They
//     have a higher coordinator epoch. A partition that has such a marker refuses those of the
//     former coordinator;
//   - a partition has no leader: its marker waits until it has one. Meanwhile, readers of committed
//     records wait at the beginning of the transaction, and the producer cannot begin its next one;
//   - a topic was deleted: its partitions get no markers. A partition that this broker's metadata
//     lacks may also be new. So it counts as deleted only if it is still missing after the broker
//     has caught up with the controller ([Options.CatchUp]).
package transactions
