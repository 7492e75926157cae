// Package disks tests with whole nodes what happens when a disk fails, hangs, fills up or has damaged
// records, and how replicas move between log directories.
package disks
