// Package loadtest puts a load on a cluster and measures how the cluster keeps up: how many records
// it takes or returns, and how long each one is under way. It works with every cluster that speaks
// the Kafka protocol.
//
// A measurement ends when its time or its number of records has been reached, or when its context
// ends. In each case it returns what was measured until then.
//
// # Latencies
//
// With a rate, each record is due at a certain time. Its latency counts from that time, even if the
// client could not send it then, because the cluster held up the records before it. If the latency
// counted from the time at which the record was sent, a cluster that stops for a second would show
// only one slow record, although many were late. Without a rate, a latency counts from the call
// that sends the record, and includes the wait in the client's buffer.
package loadtest
