// Package metadata is the state that the whole cluster has agreed on: its brokers, topics,
// partitions, settings and features. A [State] is the state machine: it applies committed commands.
// An [Image] is an immutable copy of the state after one command. All other packages read the
// metadata from images.
//
//	         Command (records, term, request id)
//	                     |
//	raft log  ---------> State.Apply ----> Image ----> listeners, request handlers, partition manager
//
//	State  ---Snapshot.WriteTo--->  snapshot  ---ReadSnapshot--->  another State
//
// # Files
//
//   - record.go, codec.go: the records and their encoding; FORMAT.md describes the bytes;
//   - access.go: ACLs, credentials and quotas, with their records; token.go: delegation tokens;
//     aclmatch.go: finds the ACLs that cover a resource;
//   - command.go: the envelope of a raft entry; commandparts.go: large changes, which are written
//     as several commands; requests.go: remembers the ids of requests, so that a repeated request
//     takes effect once;
//   - state.go: [State], which applies all changes; image.go: [Image], the state after one command;
//   - snapshot.go: writes a state as records, and reads it back;
//   - history.go: begins a new history, from one node's copy of the metadata, after the quorum was
//     lost for good. The indexes and terms of the new history are higher than all those of the lost
//     one;
//   - lineage.go: proves that an image descends from an earlier one;
//   - level.go: which records and fields may be written. This depends on the finalised level of the
//     feature kraftgo.version, which an operator raises after an upgrade; gate.go: what else waits for that level;
//   - hash.go: the hash of a state. Brokers compare their hashes to find out whether they have the
//     same state.
//
// # Who may call what
//
// Only one goroutine at a time may use a [State]. An [Image] never changes, and any number of
// goroutines may read it.
//
// # What if
//
//   - a command was decided in one term, and committed in another: it has no effect, since the
//     controller that decided it may not have known the newest state. [State.Apply] returns
//     [ErrStaleTerm];
//   - a controller fails before all parts of a large change are committed: the first command of the
//     next controller drops the parts that were committed;
//   - the command of one request is committed twice, since the response was lost and the request
//     was retried: the state remembers the request id, so the second command changes nothing, and
//     the retry gets the response of the first;
//   - a record's type or version is unknown: decoding it fails with [ErrUnknownRecord]. The node
//     must stop, since its state would differ from the state of the other nodes from here on. The
//     node must also stop when the finalised level is one that this program does not know. The
//     record that finalises a level comes before all records that need the level. This record names
//     the release to install, so the node can name the release in its last error;
//   - a record does not fit the state, for example a partition of a topic that does not exist: this
//     is a bug or a fork of the log, and Apply panics. Package feed makes that a fatal error.
//
// This package uses no clock, random numbers, files or goroutines: the state depends only on the
// log.
package metadata
