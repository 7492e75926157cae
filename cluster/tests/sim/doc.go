// Package sim simulates the brokers, the controller and the clients of a cluster in one goroutine.
// The seed decides everything that happens: two runs with the same seed have the same trace, byte
// for byte.
//
// The simulation runs the real code for decisions and for files: the partitions of
// replication/replica with their pure leader and follower states, the log directories of
// storage/disk on a file system in memory that can crash, and the functions of metadata/control
// that plan changes of the metadata. These parts are simulated: time, the network, the time at
// which each log is synced, the loops of a broker, and the clients. The simulated controller never
// fails. Package cluster has another simulation for raft and the rest of the metadata plane.
//
//	world.go       seed, clock, events, trace
//	network.go     messages that are late, lost or repeated; links that are cut in one direction
//	controller.go  metadata, sessions, fencing, elections, preferred leaders
//	broker.go      a broker's process: start, registration, metadata, heartbeats, end
//	replicas.go    how a broker opens, changes and deletes its replicas when the metadata changes
//	follow.go      fetches, reports of synced offsets, proposals of ISRs
//	client.go      producers and consumers
//	faults.go      the faults; damage.go has those of disks
//	operate.go     shutdowns and reassignments, which an operator would request
//	check.go       the rules, which are checked after every event
//	end.go         the checks at the end, some time after the last fault
//
// # The rules
//
// [Result.Broken] begins with the name of the rule that was broken. In the list below, each name
// says what is wrong, and the text after it says what must hold. Any other name, such as "metadata"
// or "batch", means that a function returned an unexpected error or result. A record counts as
// acknowledged as soon as it is below a leader's high watermark, even if no producer got a response
// yet.
//
//   - two leaders: at most one broker leads a partition in a leader epoch;
//   - leader lacks records: a new leader has all acknowledged records;
//   - prefix differs: every replica has the acknowledged records below its own high watermark;
//   - two values: a consumer reads the acknowledged record at each offset;
//   - watermark: the high watermark of a replica is never above the end of its log;
//   - watermark falls: the high watermark of a leader never falls. No client gets a lower high
//     watermark than any client got before in the same leader epoch or in an earlier one;
//   - acknowledged too soon: when a producer gets the response to a batch that it sent with
//     acks=all, all records of this batch are below the high watermark;
//   - too few synced: with durability=fsync, at least min.insync.replicas replicas have synced the
//     acknowledged records;
//   - in-sync replica lacks records: every running member of the ISR has all acknowledged records;
//   - written twice: a record of an idempotent producer is acknowledged at one offset only;
//   - sequence lost: if a producer's last batch was acknowledged, no leader refuses the next
//     sequence number as out of order;
//   - broken follower: a follower can always apply the leader's response to its fetch, unless its
//     disk is faulty;
//   - worse replica elected: if all replicas may have lost acknowledged records, the live replica
//     that has the most of them is elected;
//   - deleted records are back: a new leader has no records whose deletion was acknowledged;
//   - not healed: at the end all brokers serve, all replicas are in sync, and all clients have
//     finished;
//   - replicas differ: at the end all replicas of a partition have the same bytes;
//   - lost: at the end every replica has the acknowledged records.
//
// # What is not simulated
//
// Requests are not encoded, and a fetch is for one partition. All code runs in one goroutine, so
// the simulation cannot find a missing lock. The race detector and the end-to-end tests can.
//
// Some faults happen only in runs that ask for them by name: those of TestSimulateOptInFaults, and
// those for which the environment variable SIM_MENU names them. The variable optInFaults in
// faults.go lists these faults.
//
// # A seed that fails
//
//	just scenario sim-seed SEED=4711    prints its trace, and the rule that was broken
//	just scenario sim-twice SEED=4711   checks that two runs of this seed have the same trace
package sim
