// Package node implements a node of package cluster. Each part of a node has a package of its own. This
// package opens and closes the parts in the right order, and gives each part the others that it needs.
//
//	Config -> datadir: lock, identity -> sockets -> metadata: local copy, quorum, puller
//	       -> gossip -> the lowest supported level (migration.go) -> log directory
//	       -> safeguards of a new node, registration -> partitions, coordinator
//	       -> listeners -> unfenced
//
// A node finds the other nodes by gossip, and calls them over the internal listener (package
// peers/calls). The metadata reaches a node in two ways, which end in the same local copy:
// raft brings it to the members of the quorum, and every node except the raft leader fetches it from
// another broker, if possible from the raft leader. A member that is not the raft leader uses both
// ways. Package placement opens the partitions that the metadata assigns to this broker. If only
// the controller can serve a request of a client, this node relays the request. It sends the
// response to the client when the change that the request made has taken effect on this node too.
//
// When a node stops, it first hands over the leadership of its partitions, and then that of the
// quorum. Then it closes its parts, about in the reverse order.
//
// # What deletes, and on whose word
//
// No single node may destroy data. "The metadata" is what a majority of the voters has committed, and
// "the agreed time" is that of package clock. Each removal of records from an open log is logged
// with its offsets and its reason ([storage.Deletion]). A new kind of deletion is added to these lists.
//
// Records:
//
//   - Retention by age (storage, Retain; tiering): the topic's settings, the agreed time, and the
//     timestamps of the records. Each replica decides for itself, below the high watermark.
//   - Retention by size: the topic's settings, and the size of the replica.
//   - In a schedule topic, both of these and DeleteRecords also need the replica's table of timers, which
//     must have the committed confirmation, cancellation or abort of each record.
//   - The settings of these and of what follows: the metadata, or a value that an operator has given
//     this node on purpose. A node that lacks a setting has the one that the cluster keeps.
//   - DeleteRecords: an authorized client, through the leader.
//   - A follower raises its start, truncates or begins again (storage/logcopy): the leader that the
//     metadata names, in that leader epoch. A replica that has restarted leads only after a comparison
//     with the others, and a cut of committed records also needs the controller (control.JudgeCuts).
//   - A mirror raises its start: the leader of the source. A restore: the point in the bucket.
//   - Compaction (storage/clean): a later committed record with the key, or a committed abort marker.
//     Tombstones and markers also need the agreed time, and the word of all replicas that they have
//     cleaned that far.
//   - The local files of a tiered topic: a committed point that has their records, with the agreed time,
//     the size or a full disk. The whole tier: the metadata, which says that tiering is off.
//   - A whole replica (placement): the metadata, at least as new as the broker's registration, if it
//     descends from the position that the log directory has stored. Without a position, its recent
//     records must name the replica. Otherwise, and after the recovery of a quorum, it is only renamed.
//   - One of two copies on a broker (storage/logdirs): that broker, which keeps the other copy.
//   - A torn or damaged end at a start (storage, Open): the checksums. Only this replica is cut, and it
//     is suspect if it may lack acknowledged records. The line in the log is "log recovered".
//   - The rest of a damaged log (storage, Accept), and what an unclean leader lacks: an election in the
//     metadata.
//   - Damaged records that cannot be repaired: all other members of the ISR, which have deleted them.
//   - `kraftgo storage repair`, `cluster recover` and `--replace`: the operator.
//
// Other state:
//
//   - Offsets, empty groups, transactional ids, producer ids and delegation tokens expire by the
//     settings and the agreed time.
//   - The offsets of a deleted topic: the metadata, after the coordinator has caught up.
//   - Topics, groups, offsets, schemas, ACLs and users on request: an authorized client. Their copies in
//     a mirror: the source.
//   - Members of groups, open transactions, locks of share groups and sessions of brokers time out on the
//     monotonic clock of their coordinator, leader or controller. No committed record is deleted.
//   - The replicas of an absent broker are moved after a time on the controller's monotonic clock, by a
//     reassignment in the metadata.
//   - The raft log is cut by its elected leader, and below a snapshot. The write-ahead log is reused when
//     the partitions' files are synced. The offset store, the timer store and fetched metadata are caches.
//   - Points and objects in the bucket: the controller, by the agreed time while there is one. Package
//     backup has the rules.
package node
