// Package clients keeps track of who is connected to a broker, and how each client fares.
//
// It has two sources. The broker counts the requests, bytes and error codes of every client, since few libraries report
// their errors. Libraries that know KIP-714 also push metrics, which show what only they can see.
//
//	connection -> Connection -> Client (all connections with one key) -> Tracker.Report
//
// Everything is in memory, and a broker knows only its own connections. Package clientreport combines the reports.
//
// # What if
//
//   - there are more clients than fit: those that have left give way. Further ones are served, and only counted;
//   - clients name many topics, or push many metrics: each client has limits, and all share one budget. The metrics of
//     subscriptions may use only half of it;
//   - a library is not known to bear the requests for metrics: it is neither offered them nor asked
//     for any, also not by a subscription. See [BearsMetrics];
//   - a push comes too early, is too large or is not OTLP: it gets Kafka's error, and changes nothing;
//   - a client pushes to a broker that it has not asked for its subscription: that works, since the id of a subscription
//     is a hash of its content.
package clients
