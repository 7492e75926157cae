// Package compare reads the replicas of partitions from their brokers, and reports the records in
// which they differ.
package compare
