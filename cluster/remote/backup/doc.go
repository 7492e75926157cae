// Package backup takes the points of a cluster's backup, deletes old ones, and restores a cluster or a
// topic from one. Package storage/bucket has their format.
//
// # Terms
//
//   - A point is a state of the cluster. Its table has a row for each partition.
//   - A chain is a copy of one log, in objects that are called pieces. A row names a chain.
//   - A pack has the newest batches of many partitions, which no piece has yet.
//   - A round is one broker's part in one try to take a point.
//   - The horizon is the oldest point that is kept. It follows the present at the distance of the window.
//   - A root is a point that names old objects which its parent does not.
//   - A tier is the part of a log that only pieces have. Its place names the last of them.
//   - A history is a run of points by one cluster. A start from old disks, a recovery and a take-over each begin another.
//   - An adoption lets a cluster write after the points of another history. A point is forgotten if a recovery has lost it.
//   - A check reads the descriptor, the newest point, its table, its metadata and a sample, which is one piece or pack.
//   - An audit compares all that a point names with a listing of the bucket.
//   - A sweep deletes the objects that no kept point needs.
//   - An object is lost if the bucket has its descriptor, and lacks the object or has other bytes. A denied read is no loss.
//   - A gap is a range of offsets whose records are lost.
//
// # Decisions
//
// These are pure functions: chooseBase says which chain a point continues, adoptedRows what is left of another
// history, chooseRegaining what a new leader takes from the bucket, and checkLeaving whether a backup ends.
// Package storage/bucket decides what a sweep deletes (garbage.go) and what a restore needs (need.go).
//
// # A point
//
// The controller takes a point in these steps, each a call of all brokers that lead partitions:
//
//  1. Prepare. A broker gets the rows of its partitions, proves that it reads the same bucket, and pins
//     the logs.
//  2. Hold. It stops its high watermarks, and notes them.
//  3. Release, when all have answered. It reads them again, and lets them go on.
//  4. Upload. It packs the batches up to the noted watermarks, and returns the new rows.
//
// A watermark never falls. If it is the same at the hold and at the release, it had that value when
// the last broker answered the hold. If that is so for all partitions, and no leader has changed, the
// cluster had all these watermarks at that instant, and the point is exact. The hold only makes this
// likely, so no clock and no timer can make a point wrong.
//
// The controller then writes the table, commits the point to the metadata, and writes the point's object.
// A deposed controller cannot commit. Before the next point, a controller lists the bucket, and writes
// the committed point if that is missing. If it finds one that it does not know, another cluster writes
// there, and this one stops writing and deleting. A second commit notes that the object is written, and
// only then the status shows the point.
//
// Between points, leaders upload pieces of the logs that have grown by 8 MiB, so that packs stay small.
//
// # A restore
//
// The founder commits all metadata but the topics, with a note about the restore. While that note exists,
// every node stays in its start, and is fenced. The controller places the replicas when enough nodes have
// joined, and each node fills its own from the bucket. When all have, the replicas become eligible, and the
// nodes go on as after a power cut. A node downloads in parallel even within one partition. A download has
// no deadline while bytes arrive, and one that is resumed does not disturb the others.
//
// A restore that is told to skip damage fills each gap with abort markers and batches without records. Each broker
// finds the gaps of its own replicas, and the controller ends the restore only if those of each partition agree.
//
// # A deleted topic
//
// A note is committed with the deletion. Each last leader keeps the end of its log open, and the next
// point takes it as a row that no topic of that point has. Until then the groups keep their positions in
// the topic, hidden from clients, so that this point has the last ones.
//
// # The restore of a topic
//
// A note reserves the name, and assigns the replicas. Each broker fills its own, of which the metadata
// knows nothing yet. The controller finds in the point's internal topics how open transactions end, and
// where groups were. It gives the groups their positions, and then creates the topic, with the filled
// replicas in sync. So no client sees a part of it, and elections and moves need not know of restores.
// The horizon waits for a restore, as it does for a mark. A schedule topic is created paused (schedules.go).
//
// # Tiered topics
//
// Their chains may have the only copy of records, so none is dropped for a loss, and a new one begins with the
// pieces of its leader's tier. A take-over and the restore of such a topic load only the last pieces.
//
// After an election that may lose records, the metadata lets a tiered partition wait. The controller asks its leader
// until that has taken from the bucket what continues its log, and then ends the wait with a new leader epoch.
// Before that, the coordinators abort the transactions that have the partition, since these may have lost records.
// The leader compares its log with the point by the checksums of the batches. Before it gives up a local file,
// it reads all records of that file from the bucket.
//
// # What if
//
//   - the bucket is slow or away: no request waits for it. Pins end after two minutes, and the limit on
//     the removal of tombstones after an hour;
//   - one broker cannot use the bucket: its status says so, and the controller demotes it while most others can;
//   - a log no longer continues its chain, after an unclean election or a long outage: a new chain begins.
//     Points are loose until that is complete;
//   - a sample finds an object lost: the next point drops the chains and packs that need it, so leaders upload
//     these logs again;
//   - the descriptor is lost: it is written again, if the newest point in the bucket is this cluster's;
//   - the bucket lacks a point that it once had: an audit comes before the next point;
//   - a node is killed during the restore of a cluster: it goes on from the ends of its logs;
//   - a broker is down at the end of a topic's restore: its replicas begin empty, and copy from the leaders.
//
// # Locks
//
// The order is round.mu or topicJobs.mu, and then leader.mu or topicJob.mu. None but round.mu is held while the bucket is called.
package backup
