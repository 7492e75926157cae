// Package groups is the group coordinator: it runs the groups of the packages classic, consumer
// (KIP-848), sharegroup (KIP-932) and streams (KIP-1071), through one interface (kind.go). For each partition of
// __consumer_offsets that this broker leads, it has the groups that hash to the partition. Package shard drives them: it writes
// and reads the log, and keeps the store.
//
// # State
//
// Groups are kept in memory. A request changes its group at once, but its response waits until the
// records on which the response depends are committed. Committed offsets are in a key-value store
// on disk. The store has the records of groups and offsets, under the keys that they have in the
// log.
//
// Offsets that are committed in a transaction are pending until the transaction ends. They are in
// the store too, so that they survive a restart and a change of the coordinator. Meanwhile an
// OffsetFetch request that requires stable offsets gets UNSTABLE_OFFSET_COMMIT for these
// partitions.
//
// A share group has no offsets, but one record for each partition, with all of its unfinished records.
// The partition's leader sends that record ([Coordinator.StoreShares]). Since it lies beside the group, a
// reset or a deletion needs only one shard.
//
// # Heartbeats
//
// To confirm its leadership for all heartbeats together, a broker calls each other broker at most twice
// per second. A client's library is recognized by its name in ApiVersions: that of librdkafka contains
// "rdkafka" or begins with "confluent-kafka-".
//
// # What if
//
// Package shard says what happens when this broker begins or ceases to lead a partition, when an
// append fails, and when the store does not fit the log. Besides:
//
//   - this broker is cut off, and perhaps replaced: a response that needs no write waits until the
//     leadership is confirmed, or is NOT_COORDINATOR (confirm.go). Only descriptions and lists do not;
//   - a write of a consumer, share or streams group fails: the group is dropped, and loaded from the store when it is
//     known what the log has ([shard.Shard.Lose]). Its members repeat their heartbeats;
//   - a topic is deleted: its offsets are deleted too. If that fails, or if the partition of
//     __consumer_offsets has no coordinator at that time, they are deleted later. Until then,
//     consumers of a new topic with the same name do not resume at offsets of the old topic, since
//     an offset has the id of its topic. Only offsets without a topic id (see [offset.Stale]) then
//     count for the new topic;
//   - a record of the log does not decode: it is skipped and logged, since one bad record must not
//     stop a thousand groups.
package groups
