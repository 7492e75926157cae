// Package quorum runs hashicorp/raft for the metadata. It proposes commands, and applies committed
// ones to the broker's copy of the metadata. It keeps the raft log and the snapshots on disk, and
// reports when this node begins or ceases to lead.
//
// # Files, in the directory given to [Open]
//
//	raft.db      the raft log, term and vote (bbolt), with checksums; each write is synced
//	snapshots/   the newest two metadata snapshots; raft makes one when the log has grown
//	stale        an empty file: other voters have gone on without this sole voter, and Open fails
//
// # Who may call what
//
// Any goroutine may call any method. The state lives in the feed.LocalCopy given to [Options].
// [Quorum.Propose] returns only when the LocalCopy's listener has returned for the image that
// includes the command. One goroutine calls [Options.OnLeadership] and [Options.OnFollowing].
//
// # What if
//
//   - this node is not the raft leader, or loses the leadership: Propose returns [ErrNotLeader] if
//     the command was certainly not applied, and [ErrOutcomeUnknown] if it may have been applied.
//     In both cases it is safe to retry with the same request id;
//   - this node hands over the leadership to a voter whose process or machine is suspended: the
//     voter does not take over, so this node still leads. Requests wait for an election timeout at
//     most, and then this node serves them. The next handover is to another voter;
//   - the leader's process dies: its connections end, the other voters find that nothing listens at
//     its address, and stand for election at once, in turn;
//   - the leader is silent: an election begins after twice [Options.ElectionTimeout];
//   - a voter starts from an older copy of its disk: until it has caught up, every node that starts
//     supports only a candidate whose log is as good as those of all voters that it can reach;
//   - that copy is from a time when the node was the only voter: it elects itself. At the first
//     request of a later voter, raft is shut down, and [Options.Fatal] is called;
//   - a command has an unknown record: the feed.LocalCopy calls its Fatal function, and the node
//     must stop;
//   - on the leader, a write to the log fails or hangs: raft steps down, proposals fail, and
//     another voter becomes the leader. If the hanging write succeeds later, its entries are
//     removed again;
//   - a new term cannot be written: raft would panic. Instead it is shut down, and [Options.Fatal]
//     is called;
//   - a write to the log fails although it took effect, as when bbolt cannot sync its meta page:
//     raft is shut down, and [Options.Fatal] is called. If raft was not started yet, [Open] returns
//     the error instead. The next start reads the log as it is;
//   - on a follower, raft deletes entries that the leader does not have, and then cannot write the
//     leader's entries in their place: raft would continue as if the deleted entries were still in
//     its log. Instead it is shut down, and [Options.Fatal] is called;
//   - a file is damaged: [Open] returns [ErrDamaged], unless a snapshot has replaced the damaged
//     entries, or the log can replace the damaged snapshot. If raft reads a damaged entry later, it is
//     shut down, and [Options.Fatal] is called;
//   - a member has a new address: raft connects to the address that [Options.Resolve] returns;
//   - another node listens at a member's address: this node does not use the connection, since each
//     address in raft's configuration includes the id of the member;
//   - this node was never a member of a quorum, or was removed from it: raft is idle, and
//     [Quorum.ReceivesLog] returns false;
//   - a majority of the voters is lost for good: no command can be committed any more, until an
//     operator re-creates the quorum from the copy of one node ([ReadStoredMetadata],
//     [WriteRecovered]). This begins a new history. Its indexes, terms and epochs are higher than
//     all those of the lost quorum;
//   - this node is the only member: it stands for election as soon as raft runs. It need not wait
//     for messages from a leader, since no other node can lead.
//
// Problems of raft v1.8.0 that this package avoids:
//
//   - MaxRPCsInFlight is 1, since with pipelining, replication to a follower stops for good after
//     one failed write;
//   - only raft's main loop gets heartbeats, since otherwise two nodes can lead one term (heartbeat.go);
//   - the candidate of a vote is written before its term (vote.go);
//   - a voter also elects a candidate whose promotion it has missed (newvoter.go);
//   - a deposed leader sends no more entries (followers.go);
//   - a follower accepts the entries within and behind its snapshot, installs no snapshot of entries that
//     it has, and commits only entries that a request has confirmed (snapshotedge.go);
//   - VerifyLeader is never used to make sure that a read is current, since it also counts the
//     responses of members without a vote;
//   - the bolt file is opened with a timeout, since bbolt would otherwise wait for ever for a lock
//     that another process holds;
//   - no wait for a future lasts longer than the context of the caller, since a shutdown leaves
//     some futures without a result;
//   - the index that GetConfiguration returns is not used, since it is always 0;
//   - LeadershipTransfer is not used, since it can make raft refuse all requests for good.
package quorum
