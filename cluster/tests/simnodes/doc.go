// Package simnodes runs clusters of real nodes under random faults, on the network, disks and clocks of
// package simulated. It has only tests. Package sim simulates the pure state machines instead, and is
// much faster.
//
// TestSimulatedMetadata runs nodes without partitions. TestSimulatedClusters adds partitions, real
// clients, an operator and a mirror, and needs the build tag synctests.
//
// # Seeds and faults
//
// Half of the seeds have the default timeouts, and a third have min.insync.replicas unset or 1. In
// that third no bit flips, since the corrupt replica could be the only one with an acknowledged
// record. Seeds also have racks, round trips of up to 150 ms between nodes and 600 ms to clients,
// topics with one replica and acks=1, and an upgrade that is finalized during the faults.
//
//   - Connections are refused or dropped in one direction while the process lives, and names are stale.
//   - With "late messages", single requests and responses of raft overtake each other. No term may have two winners.
//   - A node is cut off while the voters change, and the controller is lost as it returns. The others must elect one.
//   - The metadata reaches one broker late, and a node may start without its coordinators' store.
//   - With "successor", a leader is killed just after an acknowledgement, and the next one before it answers a fetch.
//   - A supervisor stops or wipes one node after the other whenever the probes allow it. That must
//     never lose the quorum or a record.
//   - After a "power cut" of all nodes, a minority stays silent. The others must lead each synced
//     partition of which they have an eligible replica.
//   - With "older copy", all nodes stop, and one returns with its logs and vote of some seconds before.
//   - Nodes have a "slow disk", a "hung disk" or a "lossy link", and with "storage stalls" all disks
//     hang. The cluster must be unhealthy when a writer has waited for 30 s, and must become healthy
//     after the last fault.
//   - A stopped node gets a "flipped bit" in a file of its metadata or its identity, in TestSimulatedMetadata
//     and in the histories. It must refuse that file by its name, or run with the metadata of the others.
//   - With "lost file", a stopped node loses its timer store and a segment of the schedule topic.
//   - The write-ahead log is never delayed, so some seeds have none ("no WAL"). Its writes can
//     overtake each other, and the fault "power" tears one of them. All nodes but one compress
//     each group that shrinks, but not before the finalize.
//
// # Features
//
// SIM_MENU gives all seeds the faults and features that it names. Without it:
//
//   - "clocks" is in a third of the seeds. The clocks of a minority step by up to 30 days, and stay
//     skewed across restarts.
//   - "old" is in a quarter of the seeds. Offsets begin just below 2^31 or 2^32, except in internal
//     topics, and the compacted topic has a gap as wide. The sessions of followers and the sequence of
//     a producer are about to wrap, and that producer shares its partition with 600 expired ones.
//   - "ordered" is in half of the seeds that begin at the newest level. The share group is an ordered queue. No
//     record may come after a later one with its key, or while a member has a lock on that key.
//   - "backup" is in half of the seeds. The bucket fails, hangs, answers late and flips bits. Every
//     consistent restore point must have what was acknowledged before its time and nothing later, and
//     two are restored to clusters of one to four nodes. Meanwhile topics are deleted and undeleted,
//     restore points are marked and copied from, clocks jump, and nodes are killed between their
//     requests to the bucket. In a third of these seeds ("no bucket"), one node may not use the bucket,
//     or only read it. Separately, 'go test -tags explore ./cluster/remote/backup' visits all states
//     of two small models: of the instant of a restore point, and of commits and sweeps.
//   - "mirror" is in a quarter of the seeds. A second cluster with its own faults mirrors all topics,
//     and ends with a cut-over or failover. Its source goes silent, throttles, denies and elects
//     uncleanly, and runs a pipeline whose input and output are both mirrored. A cut-over must have
//     every record, key and offset, and a failover may skip no input without a warning.
//   - "schemas" is in all seeds. Clients register and delete schemas, and write to a topic that
//     validates. No id may have two meanings, and every broker must serve what was acknowledged, also
//     after a cut-over and a restore.
//   - Timers are in all seeds. Those that are pending at a cut-over, or at the point from which the cluster
//     or their two topics are restored, must be delivered once. A failover may lose none that was copied.
//
// # Deployments
//
// 'just scenario sim-deployments' runs an ordered queue at its defaults, with one to four workers of franz-go on 6 to 24
// partitions, which are compacted in half of the seeds. Workers are replaced, pause and crash, a key fails, and brokers restart and crash.
// The keys must keep their order, and none may wait for 3 s without a cause that the manual names.
//
// # Histories
//
// 'just scenario sim-histories' starts clusters from stale snapshots, adopts their buckets, replaces the only
// replicas of partitions and recovers quorums, and compares every record. It also trims partitions
// before one node returns from a snapshot, removes first and middle segments, keeps transactions
// open across a replacement, and looks for deleted values in the write-ahead logs.
package simnodes
