// Package kafkaimage translates the variables and files with which the container images
// apache/kafka, confluentinc/cp-kafka and bitnami/kafka are configured into the settings of a node.
// It is pure: the caller describes the container, and reads files for it.
//
// What if
//
//   - a variable means nothing here? It is named in [Node.Ignored], as Kafka ignores what it does
//     not know. If it may be about security, the translation fails instead.
//   - the nodes need a secret? It comes from the brokers' own password or key. Only if all listeners
//     are PLAINTEXT, it comes from the cluster's id. A sole voter can do without, on loopback.
//   - Kafka has written the directory before? The translation fails: the formats differ.
//
// Errors and warnings name variables and files, and never have a password in them.
package kafkaimage
