// Package calls has the messages between brokers. It finds the controller, calls other brokers, and
// serves their calls. The messages are sent with package rpc.
//
//   - [Addresses] returns where the other nodes are reached.
//   - [Client] calls other brokers, and finds the controller among them.
//   - [Server] serves the calls that other brokers make to this one, and the calls that this broker
//     makes to itself, for example while it is the controller.
//   - [FollowerLinks] connects this broker, as a follower, to the leaders of its partitions.
//   - [ForkDetector] is for a node that is the only voter of its quorum. It finds out whether the
//     cluster has gone on without this node. If so, the node must stop, since there would be two
//     clusters otherwise.
//
// During an upgrade, brokers of several versions call each other. So the form of a message never
// changes, and a new message gets a new [rpc.Method]. The file testdata/messages.golden has the
// form of the JSON messages.
//
// # What if
//
//   - the controller is not known, or has moved: the [Client] calls all brokers that it knows, in
//     turn, until one of them is the controller or the context of the call ends;
//   - a connection breaks during a call to the controller: the Client sends the call again. The
//     controller executes a client's request with the same id only once;
//   - clients send many slow requests: these have a connection of their own, so heartbeats do not
//     wait for them.
package calls
