// Package api answers the requests of clients. Each API key has a [handler] that names the key and
// serves it. The keys in the table in handlers.go are advertised and served, and no others.
//
// A handler turns a message into calls on the parts of the [Broker], and their results into a
// response. The decisions are made in metadata/control, replication and coordinator.
//
// # Goroutines
//
// The goroutines that read the connections call [Broker.Handle], many of them at the same time.
// Before a handler waits for another broker, a change of the metadata or a sync of a file, it calls
// [listen.Request.BeginWait]. A handler may also return before the request is completed. Then
// another goroutine completes the request. The next request of its connection waits for that, unless
// the table marks the handler as overlapping.
//
// # Authorisation
//
// Each row of the table in handlers.go also names the permissions that the handler checks, or says
// that the request is open to all clients. The handler checks them with [Broker.may] and its
// variants, for the resources of the request. Some requests need a permission on the cluster as a
// whole. [Broker.Handle] checks this permission, and refuses the request without a call of the
// handler if the client does not have it. If a broker relays a request to the controller, the
// controller checks the permissions of the client that sent it.
//
// # What if
//
//   - the body of a request does not decode: the connection closes with a log line, as in Kafka;
//   - the version of a request is not advertised: the connection closes too, except for
//     ApiVersions, which is answered in version 0;
//   - a handler panics: this is a bug, and the process ends, since state may be half changed.
package api
