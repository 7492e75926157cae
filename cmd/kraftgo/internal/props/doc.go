// Package props reads files of properties: those of Kafka's clients and of librdkafka, and the
// settings of a node. It resolves their references to config providers.
package props
