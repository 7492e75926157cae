// Package mirror keeps topics as copies of those of another cluster, the source, with the same offsets.
//
//	source cluster                 this cluster
//	  metadata, settings,  <----   steward (on the controller): creates topics, follows settings, offsets,
//	  offsets, ACLs                   |                         ACLs and quotas; serves requests
//	                                  | calls
//	  partition leaders    <----   follower (on each broker): a puller for each broker of the source,
//	                               a partitionCopy for each partition that this broker leads
//
// A mirror's definition and a note about each of its topics are metadata (metadata/FORMAT.md). All else is
// found out again after a change of leader or controller. The mirror only reads from the source.
//
// # Leader epochs and producer ids
//
// A copied batch gets the epoch of the leader here, and is unchanged otherwise. So the replicas of a mirrored
// partition follow package logcopy like any others. These epochs lie in a range of their own, above those of
// the source (see [wire.LeaderEpoch.IsMirrored]). A client that comes from the source finds newer metadata,
// and its epoch ends where the copy ends (storage.Log.EpochEndForClients). A log forgets a copied producer as
// soon as its id is used here, and the first mirror moves this cluster's ids to a random range.
//
// # Do the two logs fit?
//
// The source is asked only in a leader epoch that is known. After an election on either side, and after each
// error, the partition fetches its last batch again and compares it (fit.go). A mirror never truncates: if the
// logs do not fit, the partition stops and says why. Where compaction has removed that batch, the source's leader
// epoch shows it (divergence.go). A response without records proves nothing: only a later batch shows a gap.
// No checksum covers offsets, so a batch behind a gap needs a successor or a second fetch (confirmPlace).
//
// The source does not say which tombstones it has removed. It keeps each for delete.retention.ms. So a gap in
// the offsets is harmless if the partition had all records of the source's present leader a short time ago.
// Before any other gap is appended, the controller notes that the partition needs an audit. When the partition
// has caught up, its leader checks that both sides have the same live keys (audit.go, keys.go).
//
// The offsets of groups are copied only after the records that the source had when they were read (snapshot.go).
//
// The controller has the coordinators commit these offsets, up to the high watermarks here.
//
// # Cut-over and failover
//
//	following --> frozen --> writable (cut-over)
//	                 +-----> aborting --> writable (failed-over)
//
// Nothing is copied to a frozen topic. When its replicas have all that their leaders have, its ends are
// fixed. A cut-over then compares them with the source once more. A failover notes the open transactions,
// and then has them aborted. The change that makes a topic writable also moves its leader epochs to the next
// range, so no leader appends a copied batch after it.
//
// # Schedule topics
//
// One is copied only with its target (schedules.go), and both become writable in one change (scheduleswitch.go).
// Until then the copy delivers nothing, and it never confirms a delivery that the target's copy lacks (steps.go).
//
// # What if
//
//   - the controller fails during a cut-over: the topics stay frozen, and the repeated request goes on;
//   - a broker of the source hangs: its fetch times out, and the partitions look for their leaders again;
//   - the source's address leads to another cluster, perhaps this one: nothing is read from it;
//   - the replicas here are slower than the source: a partition waits for its high watermark, like a producer;
//   - a default here deletes more than the source's: the topic gets an override, and that is reported (defaults.go);
//   - a topic is deleted here: it is copied again, unless it was writable;
//   - a recovery of the quorum loses a change of range: the next election moves the epoch above those in the logs.
//
// # Locks
//
// The order is steward.turn, Service.reconciling, follower.mu, partitionCopy.mu. Service.mu and steward.mu are
// leaves. partitionCopy.mu is held during an append.
package mirror
