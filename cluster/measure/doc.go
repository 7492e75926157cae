// Package measure finds out what only a node itself can know: how fast its disks are, which limits
// its process has, and how fast the network to the other nodes is.
//
//   - [Disk] writes and syncs a small file in a log directory. The function exists only on Linux
//     and macOS, since nodes run only there.
//   - [ReadProcess] reads the limits of this process.
//   - [Report] is what a node returns to 'kraftgo cluster check'. It has the results of [Disk] and
//     [ReadProcess]. It also has a [Peer] for each other node to which the node has measured the
//     network.
//
// # How an operator gets the results
//
// A client requests the report of a broker by a DescribeConfigs request that names the setting
// [ReportSetting]. So one command checks all nodes from anywhere, with the login and the rights
// that clients have. The admin listener is not suitable for this, since as a rule only the machine
// itself reaches it.
//
// A broker returns this setting only if the request names it, and a broker that does not know the
// setting leaves it out. Both are also true of the setting kraftgo.build, which has the version and
// commit of the broker's program.
//
// # What if
//
//   - many clients request a report: a node makes only one measurement at a time, and returns the
//     same report for some seconds. Each measurement writes a few megabytes;
//   - the disk does not answer: the report says so after [DiskTimeout]. The measurement ends when
//     the disk answers;
//   - the process is killed while it measures: the file stays, and [RemoveLeftover] removes it at
//     the next start, or [Disk] at the next measurement.
package measure
