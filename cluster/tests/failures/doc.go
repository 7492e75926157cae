// Package failures tests with whole nodes what a cluster survives. A file's name begins with its subject:
//
//   - disks: a disk fails, hangs, fills up or has damaged records, and replicas move between log directories;
//   - duties: background work that fails or hangs shows in the cluster's health and in the metrics until it
//     works again, and the health says what it could not find out;
//   - membership: how a cluster forms, who votes, how brokers leave and return, and how the metadata reaches them;
//   - notes: a note in the metadata cannot be read, and the step which the cluster's health names ends the pause;
//   - releases: the data directories of every release, in testdata/released, open with all that they have stored;
//   - replicas: how partitions are replicated, led, compacted and moved between brokers.
package failures
