// Package moves changes where replicas and leaders are: it plans, throttles and runs reassignments,
// moves replicas between log directories, cordons, drains and decommissions brokers, and elects
// leaders.
//
// [Layout.Plan] plans without sending a request. [MoveReplicas], [Drain] and [Decommission] may take
// hours. They report each step as an [Event] to a function that the caller passes.
//
// # What if
//
//   - the controller changes while an operation waits for moves: requests are repeated for a
//     minute;
//   - the caller's context ends while an operation waits for moves: the moves that are under way go
//     on. Calling the same function again carries out the rest;
//   - a broker that was to get replicas is lost: the cluster chooses another broker, and the moves
//     go on;
//   - a drain fails before it has begun a move: the broker gets back the cordon setting that it had
//     before.
package moves
