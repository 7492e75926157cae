// Package replicas tests with whole nodes how partitions are replicated, led, compacted and moved
// between brokers.
package replicas
