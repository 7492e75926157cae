// Package replication decides what the leader and the followers of a partition do: which records a
// follower fetches and where it truncates its log, which value the high watermark has, and which
// ISR the leader proposes. It has no goroutines, clocks, files or connections: the caller passes in
// what happened, and carries out what a method returns. The caller is the package
// replication/replica.
//
//	Follower -- fetch at an offset, in a leader epoch --> log -- FollowerFetched --> Leader
//	Follower <-- records, or where the logs diverge ----- log
//	Follower -- synced offset, once the logs agree ------------- FollowerSynced ---> Leader
//
//	Leader --> high watermark
//	Leader --> Proposal
//
// The log in this figure is the leader's. FollowerFetched and FollowerSynced are methods of Leader.
//
// # The offsets of a partition
//
//	start <= high watermark <= durable end <= end      (durability=fsync)
//	start <= high watermark <= end                     (durability=replicated)
//
// Records below the high watermark are acknowledged, and consumers can read them. The high
// watermark depends on how far each replica in the ISR is. With durability=fsync, this is the end
// of what the replica has synced, the durable end. With durability=replicated, it is the end of
// what the replica has appended. In the code, these two ends are called the marks of a replica. The
// one that the durability selects is called the counted mark.
//
// # Streams
//
// With one fetch in flight, a record that just misses a response waits for the next fetch, and takes up
// to two round trips. So the leader answers the fetches of in-sync replicas before they arrive. The
// follower still sends one fetch after each response, and only fetches and reports move its marks.
//
//	leader     R1 -->   R2 -->   R3 -->       <-- F2   R4 -->   <-- F3
//	           sent offset rises (Cursor)         confirmed offset rises (FollowerFetched)
//
// A [Window] bounds the responses and bytes in flight, and makes records linger for a small part of a
// round trip, and large batches for some milliseconds. The responses for one partition form a [Run].
// After an error, a truncation, another leader epoch or any other change of its log, the follower begins
// a new run, and drops what is left of the old.
//
// Code behind a condition such as mutant.PlainEpochLookup.On() makes a known mistake, to prove that
// the tests find it (see package wire/mutant). In a normal build, such a condition is always false.
//
// # What if
//
//   - The ISR is smaller than min.insync.replicas: the high watermark stands still (KIP-966).
//   - The durability changes while the partition is in use: the high watermark never falls. It
//     stays where it is until the counted marks of all replicas in the ISR have reached it.
//   - The leader proposed an ISR and the response got lost: the high watermark waits for the
//     members of the proposed ISR and of the present one, until the metadata shows which is in
//     force (the maximal ISR, KIP-497).
//   - A replica is throttled (KIP-73): a quota (package storage/pace/tokenbucket) limits how fast it is
//     copied, unless the high watermark waits for it.
//   - A reassignment adds a replica: the follower pauses between the pieces that it copies, so that
//     producers are not delayed. [Pacing] makes sure that the copy still ends.
//   - A follower outside the ISR has caught up, and the durability is replicated: it syncs its copy
//     before it lets the leader know, since its joining may end a move and delete a durable copy.
//   - A follower's broker was restarted: the replica cannot join the ISR until it has fetched with
//     its new broker epoch (KIP-903).
//   - The controller has set a follower's broker aside as a slow one: the leader proposes an ISR
//     without it, as long as two others are in sync, and at least the minimum (slow.go).
//   - The controller plans another leader: acks=1 also waits for that broker, and the leader confirms
//     with a proposal that it has every acknowledged record (transfer.go).
//   - Nothing is written to a partition: fetches skip it, for as long as [View.MayPark] says that they
//     would change nothing.
//   - A follower's disk hangs: records arrive there and are not synced, so the follower lags and
//     leaves the ISR.
//   - A follower has records that the new leader does not have: the follower truncates its log. It
//     finds the offset by comparing the leader epochs of the two logs: from this offset on, the
//     epochs differ. It never truncates to a high watermark (KIP-101, KIP-279). Until the logs
//     agree, the follower neither adopts the leader's high watermark and log start, nor reports
//     what it has synced.
//   - Recovery found a follower's log suspect, which means that it may lack acknowledged records
//     (see package storage): the follower empties the log once a leader has responded, and fetches
//     everything again.
//   - The leader has lost its oldest files: it keeps its log start, so no follower deletes these
//     records, and copies them back (see package storage). A follower that has some of them waits for
//     that. An empty one begins at the leader's first file, and copies the older records in the same way.
//   - The leader has removed tombstones or markers that a follower lacks and needs: the follower
//     empties its log too. Package logcopy has this rule, and decides where a follower truncates.
package replication
