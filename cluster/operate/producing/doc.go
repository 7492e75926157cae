// Package producing has what the commands and the console add to the producer of the client library.
//
// [WatchResponses] shows them the brokers' error messages, which the library drops. A [Limit] sizes
// a producer's batches for a topic, and explains why a record was too large.
package producing
