// Package classic implements one consumer group of the classic protocol (KIP-62, 345, 394, 559) as a
// pure state machine. Its inputs are requests and the time. Its outputs are [Effect]s, which the
// driver (coordinator/groups) carries out.
//
//	Empty -> PreparingRebalance -> CompletingRebalance -> Stable
//	  ^            |   ^                   |                |
//	  +------------+   +-------------------+----------------+
//
// The states are:
//
//   - PreparingRebalance: the members must join again. This state ends when all have joined, or
//     when the join phase has lasted too long;
//   - CompletingRebalance: the members have joined a new generation, and wait for their
//     assignments, which the group's leader sends;
//   - Stable: the assignments are committed, and the members can get them;
//   - Empty: there are no members; there may be committed offsets;
//   - Dead (not in the figure): the group was deleted, or this broker does not coordinate it any
//     more. It refuses all requests.
//
// # Concurrency
//
// Only one goroutine at a time may call a [Group]. The time must not go back from call to call. A
// [Token] names a JoinGroup or SyncGroup request that has no response yet. Each token that the
// driver passes to the group comes back in exactly one response.
//
// # What survives a failover
//
// Some state must survive a failover of the coordinator: the members and the assignments of a
// generation, and the fact that a group is empty. The group returns this state as a [Write], and
// the driver writes it as a GroupMetadata record. Members get a new assignment, and a restarted
// static member gets its new id, only after the driver has reported with [Group.Written] that the
// record is committed. Heartbeats and running rebalances are not written: if a failover interrupts
// a rebalance, the members join again.
//
// The rules are those of Kafka 4.4 (classes ClassicGroup and GroupMetadataManager). Comments
// explain the surprising ones.
package classic
