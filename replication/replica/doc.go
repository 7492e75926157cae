// Package replica runs the replicas on this broker. It appends the records of producers, fetches
// from partition leaders on other brokers, completes produce requests when their records are
// acknowledged, and completes waiting fetches when there are new records to read.
//
//	Produce --> Partition.Append --> storage.Log            (one write)
//	                |                     | synced           (by a goroutine of storage/disk)
//	                v                     v
//	            ProduceWait <--- Partition.updateMarks ---> FetchWait (high watermark, log end)
//	                                      |
//	                                      v
//	fetch or report of a follower --> replication.Leader --> alterer --> the controller
//
//	fetcher --> Partition.NextFetch --> the leader --> Partition.HandleResponse --> storage.Log
//	                                                                                    | synced
//	                                    the leader <-- reporter <-----------------------+
//
// A follower's fetch reaches the replication.Leader through Partition.FollowerFetched, and a
// follower's report through Partition.FollowerSynced. NextFetch and HandleResponse ask a
// replication.Follower what to do. The types Leader and Follower of package replication only
// decide: they have no goroutines, clocks, files or connections.
//
// For each broker whose partitions this broker follows, there is one reporter, and one fetcher or
// more (num.replica.fetchers). Replicas that have to catch up have a separate fetcher, and so do
// replicas that a reassignment adds, and those of topics that replicate through a bucket.
// A fetcher sends its next fetch before the records of the last
// response are synced. The reporter sends the synced offsets on another connection, since a fetch
// may be waiting at the leader. The fetchers of in-sync replicas ask for a stream (package replication),
// unless they wait for a bucket. The response to a fetch may then be there before the fetch is sent.
//
// # Parking
//
// A fetch costs what has changed, and not what its session has. A partition that has nothing for the
// client is parked ([Session.Park]): fetches skip it until it wakes. One pure rule,
// [replication.View.MayPark], parks it, and is asked again after each change of what it looks at.
// No timer or sweep is involved. These are the changes, with the functions that they pass:
//
//   - records, the high watermark, the last stable offset, the ISR and all else that a leader knows:
//     Partition.updateMarksLocked;
//   - a role, a leader epoch, a deletion or a failed disk: Partition.Lead and Partition.changeRole;
//   - whatever a follower does with a response, and the topic's settings: Partition.noteChange;
//   - the log start, a tier, compaction, damage or a truncation: [storage.Log.OnChange];
//   - the client's position, which its request names: Session.put;
//   - ACLs, racks, the broker's conditions and the kind of fetch: the handler compares them before
//     each read, and calls [Session.SetClient].
//
// Throttles and quotas wake nothing, since a partition with records to hold back is not parked.
// When a follower's partition wakes, the leader learns when the session last fetched. So the follower
// has counted as caught up only while its fetches arrived.
//
// A fetcher likewise skips the partitions that have caught up, until one of these changes marks them.
//
// # Who may call what
//
// Any goroutine may call any exported function. Some callbacks run on the goroutine that moved a
// mark, such as the end of a log or the high watermark, with no lock held. These are the callbacks
// of each [ProduceWait], and of a [FetchWait] whose fetch reads only a few new records (see
// [NewFetchWait]). They must not block, since that goroutine may be one that syncs logs. For the
// same reason, [Links.ReportNow] must not block.
//
// # What if
//
//   - The partition is deleted, or its log closes after a disk error: all waiting requests are
//     completed with an error at once.
//   - Two requests wait for the same offset: one sync completes both.
//   - A fetch arrives just as the high watermark moves: the wait is registered first, and the
//     high watermark is checked again afterwards.
//   - A partition moves to another fetcher while the old fetcher waits for a response: two
//     responses to the same fetch may arrive, and the second is ignored.
//   - A report is lost, or the leader cannot count it yet: reports have no response, but the
//     follower is notified when the connection breaks or the leader rejects a report. It then
//     reports everything again.
//   - The partition stops leading, or leads in another epoch, while records are being written: the
//     change of the role waits for the write (Partition.roleLock), so that no goroutine writes in a
//     role that has ended.
//   - A fetcher gets a partition while its fetch waits at the leader: the fetcher asks the leader
//     to complete that fetch ([Links.Nudge]), and adds the partition to the next fetch.
//   - An old fetch reaches the leader after a newer one, and the leader then counts less than the
//     follower has synced: the follower repeats its report now and then (Partition.Reconsider). It
//     stops when it is in the ISR, and everything that it has synced is acknowledged.
//   - This broker registers again and gets another broker epoch: leaders drop what they know of its
//     replicas, which are then outside the ISRs. So this broker repeats its reports when the state
//     of a broker changes (Partition.Reconsider).
//   - The leader throttles all partitions of a fetch ([Throttle]): the fetch waits at the leader
//     until something may be sent, or until its time is up. A partition that the follower itself
//     throttles is left out of the fetch.
//   - The leader lacks records that a follower knows to be committed: the follower cuts its log only
//     with the controller's consent ([Cut]), and repeats its fetch until then.
//   - The controller does not respond: a proposed ISR is sent again until there is a response, or
//     until newer metadata has settled the proposal.
//
// Code behind a condition such as mutant.TruncateToWatermark.On() makes a known mistake, to prove
// that the tests find it (see package wire/mutant). In a normal build, the condition is false.
//
// # Locks
//
// The order of the locks is: Partition.roleLock, Partition.responseLock, then fetcherSet.mu or
// alterer.mu, then Partition.mu. While a goroutine holds Partition.mu, it neither writes to the log
// nor waits for anything but leaf locks. A leaf lock is one under which no other lock is taken,
// such as the locks of a log.
package replica
