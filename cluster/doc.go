// Package cluster starts a node from a [Config], runs it, and stops it. Package node puts the parts of
// a node together, and lists what may delete data.
//
// # Files in the data directory
//
//	kraftgo.lock   locked while a process uses the directory
//	meta.json      the identity of the node; datadir/FORMAT.md describes each field
//	metadata/      the raft log and the snapshots of the metadata quorum, and fetched metadata
//	secret         the secret that all nodes of the cluster share, if there is one
//	peers.json     the nodes that gossip has found, for the next start
//	logs/          the partitions
//	offsets/       a Pebble store with the state of groups; may be deleted while the node is stopped
//	timers/        the same for the pending records of schedule topics
//
// # What if
//
//   - the directory is locked, of another format, half-founded, or lacks its metadata: Start
//     returns an error that names the next step;
//   - the directory has partitions, but no identity of a node: Start makes no new node there,
//     because a new node would delete the partitions;
//   - no seed responds, or there is no controller: Start waits until its context ends, and logs
//     every few seconds that it waits;
//   - the directory is a copy of another node's directory, or its state before an earlier start: the controller
//     refuses the registration, and other nodes refuse its connections. So a copy can never vote in
//     place of the original. There is one exception: if the node is the only voter in the metadata
//     of this directory, it elects itself as the controller, and registers with itself. No other
//     node takes part in this, so none refuses it. So before such a node serves clients, it calls
//     the nodes that it knows. Later it also calls the nodes that it finds. It stops if the cluster
//     has gone on without it (peers/calls, ForkDetector), or if a later voter calls it;
//   - the directory is a copy from the node's last run: nothing shows that, so every node that starts
//     is treated as one. Its vote and its logs are compared with those of the nodes that can be reached;
//   - a majority of the voters is lost for good: an operator re-creates the quorum from the
//     directory of a remaining node ([datadir.OpenRecovery]). This begins a new history of the metadata. In
//     every handshake, nodes compare the histories of their metadata. A node of an older history is
//     refused, and stops. It takes part again after [datadir.Follow];
//   - a listener for other nodes can be reached from beyond this machine, and there is no secret:
//     Start returns an error;
//   - a port is taken: Start returns an error if a setting asks for the port, or an earlier start
//     used it. A default port moves up in steps of ten until one is free;
//   - a client connects while the node waits for its cluster: the node resets the connection, so
//     that the client turns to another broker;
//   - a part fails while the node runs (its disk, an unknown metadata record): the node must stop,
//     and [Node.Failed] gets the reason.
package cluster
