// Package disks connects the log directories of a node with its cluster. It makes their options,
// reports the replicas of a failed directory to the controller, copies sound records from other
// brokers over damaged ones, and notices a disk that hangs or stays full.
//
// If the first directory fails, the node ends. Any other directory only goes offline.
package disks
