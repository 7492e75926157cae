// Package share decides which record of a partition goes to which member of a share group (KIP-932).
// It is pure: package cluster/serve/shares drives it on the partition's leader, reads the log for it, and
// has its [Progress] stored.
//
// A [Queue] has only the records that are not finished, as ranges. All other records below its end
// are finished, and those from its end on were never delivered. So a slow record costs one range,
// however many records are finished after it.
//
//	available --Acquire--> acquired --accept, gap-------------------------> finished
//	    ^                     |-------reject, or last delivery failed--> dead --Bury--> finished
//	    +--release, lock ends-+
//
// A record of a group without a dead letter topic is finished at once instead of dead.
//
// While several members want work, each gets a fair share (members.go). An ordered queue delivers only the first
// unfinished record of each key. It learns the keys from scans of the log, and stores nothing of them (order.go). Its
// members get little work at a time (budget.go).
//
// # What if
//
//   - the leader changes: locks are not stored, so acquired records are available again. The delivery
//     counts, except the last one, since the failure of a broker must not make a record dead. An ordered
//     queue keeps such records locked for one lock duration, and reads the keys again from its start. It
//     does not count a record's first return for this reason, or for the close of a member;
//   - retention deletes records that are not finished: they are counted as lost. A dead one still
//     gets its letter, without content;
//   - compaction has removed records, or they are markers or aborted: they are finished without a
//     delivery;
//   - an ordered queue finds that an acquired record is gone from the log: its key is not known, so no later
//     record is delivered until its lock has ended;
//   - there are [Config.MaxRanges] ranges: only the first [Config.MaxLocks] offsets from the start
//     are delivered. At most twice as many records are acquired, and each may become a range. So there
//     are never more than MaxRanges + 4 * MaxLocks.
package share
