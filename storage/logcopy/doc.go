// Package logcopy has the one rule for copies of a log. A follower, a move to another log
// directory, a repair and a coordinator's store all copy from another log, the source. This package
// decides whether the receiver may continue, must truncate, or must begin again. It only computes,
// and imports nothing but package wire, so package storage can use it too.
//
// # Why a rule is needed
//
// Compaction removes a deleted record first, and its tombstone later. It does the same with the
// records of a transaction and their marker. A receiver that has the record from before the first
// step, and continues after the second, keeps the record for ever. So each part of a log is sent
// with a [Description] of the source, which has two offsets ([Compaction]):
//
//	CleanedTo      no record is left that a record below this offset has replaced or deleted,
//	               and no record of an aborted transaction is left below it
//	RemovedBelow   tombstones and markers below this offset may be gone
//
// # The rule
//
//  1. A receiver may continue if it needs no tombstone or marker that may be gone: the source's
//     RemovedBelow is at most the receiver's end, or at most its CleanedTo. Otherwise it begins
//     again ([Decide]).
//  2. An empty receiver inherits the source's CleanedTo, which may lie past the receiver's end. So
//     it can continue from any replica until it is complete.
//  3. A segment may be replaced by the records of a source only if neither log has removed a
//     tombstone or marker that the records of the other one need ([Repair]).
//  4. A transactional batch below CleanedTo is committed or empty, and opens no transaction. Its
//     marker may be gone.
//  5. RemovedBelow belongs to the partition. Its leader raises it to the lowest CleanedTo of all
//     assigned replicas ([RemovalOffset]). A replica removes tombstones and markers only below
//     RemovedBelow and below its own CleanedTo.
//
// Rules 1 to 4 keep every copy right, whatever value RemovedBelow has. Rule 5 makes sure that an
// assigned replica need not begin again, and can repair a single segment from any other one.
//
// For rule 5, followers report their CleanedTo with their fetches, and the leader returns RemovedBelow
// in the description.
//
// # Producers
//
// A copy learns its producers from the batches, which do not show which of them have expired. So the
// description also has the source's [LiveProducers], and the receiver keeps any other producer only
// while its transaction is open.
//
// # What if
//
//   - a log was compacted by kraftgo 0.2: its RemovedBelow is its CleanedTo. The partition begins
//     with the highest such offset of all replicas. A replica whose CleanedTo is lower is cleaned
//     at once;
//   - a leader epoch starts among records that compaction has removed: the receiver takes the start
//     from the description. Without one, it assumes the earliest possible start. A follower then
//     truncates too much rather than too little.
package logcopy
