// Package lag measures how far groups of consumers are behind.
//
// The broker that coordinates a group has the group's committed offsets. The leaders of the
// partitions know how many records follow these offsets, and when the first of them was written. A
// [Monitor] asks each leader about all its partitions at once, and adds the results up by group and
// topic.
//
// # Cost
//
// A Monitor measures only when [Monitor.Lags] is called, and then rests for a hundred times as long
// as it was busy. So it takes at most a hundredth of a processor, however often it is called.
// Time in which it waits for other brokers does not count.
//
// # What if
//
//   - a partition has no leader, or its leader does not answer: it is left out. The group cannot
//     read it either;
//   - a measurement does not end in time: Lags returns nothing. Only if the last one was slow too,
//     its result is used for another minute;
//   - the cluster has nodes of an older version: they cannot answer such questions of other
//     brokers, so Lags returns nothing until the upgrade is finalized;
//   - a member has a partition for which its group has never committed: all records of the partition
//     count as [Lag.Uncommitted]. They are no lag, since the member may have begun at the end;
//   - a group has committed offsets below the first record: the deleted records do not count.
package lag
