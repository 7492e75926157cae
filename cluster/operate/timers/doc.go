// Package timers lists and cancels the pending records of a schedule topic. The counts are in [operate.Schedule].
//
// [List] reads pages from the leader of each partition, and merges them by due time. [Cancel] writes a
// cancellation to the partition in which a timer was found, so it need not know the producer's partitioner.
//
// # What if
//
//   - a leader changes or still loads its timers: List asks again for a few seconds, and then fails. It never
//     returns a list that lacks a partition;
//   - a timer is delivered between List and Cancel: the cancellation does nothing;
//   - a timer is replaced between List and Cancel: the cancellation removes its replacement.
package timers
