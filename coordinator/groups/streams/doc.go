// Package streams implements one streams group of KIP-1071 as a pure state machine. It is driven like
// a group of package consumer, and has the same three epochs. But its members get tasks, not
// partitions.
//
// # Topology and tasks
//
// The first member brings the topology, which names the topics that each subtopology reads and
// writes. From it and the existing topics, the group derives a layout: the partition counts of the
// internal topics, and one task for each subtopology and partition. While topics are missing or do
// not fit, the group assigns nothing, and its responses say why. The caller creates the internal
// topics ([Response.MissingTopics]).
//
// # Assignment
//
//	assign.go   gives each task an owner: evenly, and to the previous owner if possible
//	warmup.go   holds a move back until the new owner has a copy of the task's state
//	standby.go  places further copies on other processes and racks
//
// A move that is held back is stored in the target: the old owner has the task as active, and the
// new one as a warm-up task. So a new coordinator continues it. If the new owner does not know where
// its changelogs end, the caller asks their leaders ([Response.LacksEnds]).
//
// # Invariants
//
// A task is active on at most one member. A process has a task on at most one of its members, in
// whatever role, since they share a directory for its state.
//
// A member applies an assignment some time after it gets it. So a report that lacks a task does not
// prove that the member is not about to start that task. The group takes a task away only after the
// member has reported that it has it, and gives it to another one only after a later report lacks it.
//
// Only one goroutine at a time may call a [Group].
package streams
