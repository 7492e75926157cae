// Package gossip finds the members of the cluster, and detects early when one has gone. It wraps
// hashicorp/memberlist. Its results are only hints: the metadata decides which nodes are members,
// and which are alive.
//
// This package and memberlist use the same TCP port. A connection, which memberlist calls a stream,
// belongs to this package if its first byte is [helloMagic]. Such a stream is a hello, the request
// with which a new node gets the cluster's id and the members' addresses before it joins the
// gossip. All other streams belong to memberlist.
//
// Before there is a cluster, its first nodes use the same port to agree which of them founds it
// ([Assemble]).
//
// # Who may call what
//
// Any goroutine may call any function of this package. One goroutine of the package calls OnChange
// and OnGone of the [Options], one at a time, and another one calls OnRefused. None of them is
// called under memberlist's lock.
//
// # What if
//
//   - no seed answers: this node tries the seeds again, with back-off. Every few seconds it also
//     sends each seed a hello, and logs why the seed is not reached, or refuses this node;
//   - a partition of the network lasts for long: memberlist forgets dead nodes after half a minute,
//     so both sides forget each other. The package therefore keeps the addresses of all nodes that
//     were members (peers), also in a file. Every [Options.RejoinInterval] it dials one of the
//     peers that are absent;
//   - a node is restarted at another address: in the gossip, every start of a node has its own
//     name, which consists of the id of its directory and a random nonce. So a late report that the
//     earlier process has gone does not remove the new process;
//   - a node is of another cluster, or does not know the secret: it is refused, with a log line;
//   - the file of peers is damaged: it is ignored, with a warning.
package gossip
