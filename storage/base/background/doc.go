// Package background collects the evidence that the background work of a node succeeds. A node has one
// [TaskStatuses], from which the cluster's health and the metrics are made. Each loop has a [Worker]:
//
//	w := board.Start(ctx, background.Scrubbing, dir)
//	for ... {
//		w.Expect(0)              // work begins, or has made progress
//		w.Report(partition, err) // an attempt has ended
//		w.Rest()                 // nothing is due
//	}
//
// The board is only in memory. A pure function decides from it which tasks keep failing or are overdue.
// Package operate reads it from each broker, as the value kraftgo.duties of DescribeConfigs. That value
// includes the description of each task, so a client can also show the tasks of a newer broker.
//
// What if:
//   - one part fails while others succeed? Only a success of the same part ends its failure.
//   - the work is no longer this node's? The worker's context ends, and its failures with it.
//   - the process was suspended? The board's clock is monotonic, and leaves that time out.
//
// Any goroutine may call any method. The board's lock is a leaf. A nil Board returns nil Workers,
// which do nothing. The package is below storage, since log directories are its lowest users.
package background
