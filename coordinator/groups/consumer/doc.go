// Package consumer implements one consumer group of KIP-848 as a pure state machine. Its inputs are
// requests, the time, and the topics. Its outputs are responses, and the records that have changed
// ([Group.TakeRecords]). The driver (coordinator/groups) sends a response only when all records up
// to it are committed. If a write fails, it drops the group, and loads it again ([Loader]).
//
// # Three epochs
//
//	members, subscriptions or topics change -> the group's epoch rises
//	the next heartbeat                      -> a new target assignment, with that epoch
//	each member's heartbeats                -> it gives up what it must not keep, gets the epoch,
//	                                           and gets its new partitions as others give them up
//
// No member waits for the whole group. A partition has at most one owner: it is given to a member
// only after the last owner has reported that it gave it up, or was removed.
//
// # Classic members
//
// A classic group with members becomes a consumer group when the first member of this protocol joins
// ([Upgrade]), and classic again when the last one leaves ([Group.Downgrade]). In between, classic
// members go on with JoinGroup, SyncGroup and Heartbeat, and their generation is their epoch.
//
// The rules are those of Kafka 4.4. Only one goroutine at a time may call a [Group].
package consumer
