// Package leadership confirms that this broker still leads a partition, before a coordinator
// answers from its memory. A committed write proves that by itself. A read does not: the broker may
// be cut off, and replaced. Its lease with the controller is no proof either, since the controller
// fences a broker at once if its address refuses connections, as a firewall or a proxy may do.
//
// The proof is like Raft's ReadIndex. Only a rival can have become the leader: a replica in the ISR,
// or one that is eligible outside of it. After the read, a [Confirmer] asks each rival how far its
// metadata is, and waits until this broker's is as far. If the metadata then still names this broker,
// no rival led the partition at the time of the read.
//
// One call to a broker serves all partitions and all reads that came before it. Without reads there
// are no calls. A caller may accept a proof of some age; then it usually does not wait at all.
//
// # What if
//
//   - the partition has no rivals, since this broker is alone in its ISR: it is confirmed at once;
//   - a rival is dead, silent or cannot be called: this broker catches up with the controller
//     instead, which proves the same;
//   - there is no controller: the rivals are enough;
//   - neither answers: the read is not confirmed after two seconds;
//   - an unclean election chooses a replica that is no rival: the read may be confirmed. Such an
//     election gives up acknowledged records too.
package leadership
