// Package storage keeps the records of one partition on disk, in the file formats of Apache Kafka,
// and reads them by offset.
//
// A [Log] is a sequence of segments, each of which has its own files (package segment). Only the
// last one, the active segment, is written. The others are sealed. These offsets describe the log:
//
//	Start <= Durable <= End
//
// Start is the first offset that may be read, and End is the offset that the next record gets.
// Records below Durable survive a power cut. Records at or above Durable may be lost. A power cut
// removes records only from the end of the log: [Open] never leaves a gap in the middle. Another
// goroutine can see the three offsets in another order only while records are cut off or deleted.
//
// # Files
//
// FORMAT.md describes each file byte by byte. The partition's directory is created by the first
// append, or when the replica is marked suspect. It has these files:
//
//	00000000000000001000.log         record batches as on the wire
//	00000000000000001000.index       sparse offset index: a cache, rebuilt when missing or bad
//	00000000000000001000.timeindex   sparse time index: a cache too
//	00000000000000001000.txnindex    aborted transactions whose marker is in the segment
//	00000000000000001000.snapshot    state of the producers after all records below offset 1000
//	leader-epoch-checkpoint          the offset at which each leader epoch starts
//	partition.metadata               the topic's id
//	suspect                          the reason, if the replica is suspect; otherwise absent
//	cleaned-offset                   the offset below which the log was compacted
//	removed-offset                   the offset below which tombstones and markers may be gone
//	tier, tier.copy                  where a bucket has the records before the first segment
//
// # Suspect replicas
//
// A replica is suspect if its log may lack records that were acknowledged. Such a replica must not
// become leader before its records were replaced by those of another replica. [Log.Suspect] returns
// the reason.
//
// # Two ways to make records durable
//
// An appended batch is durable once the log's own file is synced. A batch can be durable
// earlier: the log also adds it to the write-ahead log, which all logs of a log directory share
// (package wal, [Config.WAL]), and syncs its own file later. That writes the batch twice, so a log
// does not do it while many bytes wait for the disk.
//
// A checkpoint ([Log.Checkpoint]) syncs the log's own files, and writes its indexes. The recovery
// point is the End of the log when the checkpoint began. After a crash, Open verifies only the
// records from the recovery point on.
//
// # Cold reads
//
// A sync waits for the reads that the disk got before it. So while a disk is written to, a [Slice] that is not in
// the page cache is loaded in pieces, within one window for the disk ([vfs.AwaitTurn]). Reading ahead shares this
// window. A piece is asked for by a hint, which reads nothing else, but costs much CPU time. If the disk is fast
// enough for what the kernel reads ahead by itself, some logs get real reads instead. The cleaner and the scrubber
// have one read in flight each, and rates of their own.
//
// # Compaction
//
// [Log.Clean] removes a record from a compacted log if the log has a newer record with the same
// key. It writes segments anew, and each new segment replaces one or more old ones atomically:
// readers, and a start after a crash, find either the old segments or the new one.
//
// # Copies
//
// A follower and a move to another directory read a log through a [Source], and write its copy
// through a [Receiver]. [Log.Repair] replaces a segment by what the Source of another replica has
// read. All three follow the rule in package storage/logcopy.
//
// The backup reads through a [Pin], which keeps deleted records readable and holds the cleaner back.
//
// # Tiers
//
// [Tiers.MoveToTier] deletes the oldest segments, and keeps their records as a [Tier] that a [Remote] reads. Start
// stays, and [Log.LocalStart] rises. Only [Tiers.ReadAny] and the look-ups by time reach the tier. A copy of
// such a log begins with a [Seed].
//
// # Concurrency
//
// All methods may be called by any goroutine. Appends, truncations and deletions run one at a time,
// under one mutex. [Log.Read] and [Log.AbortedTransactions] never wait for that mutex, nor for a
// sync. A sync does not hold the mutex while the disk works, unless it is part of a truncation or
// deletion.
//
// A Log has parts with a state of their own, and each says which lock guards its fields: syncer
// syncs the log's own files, walWriter adds records to the write-ahead log, snapshotFiles keeps the
// snapshots of the producers, and suspectMark keeps the suspect file. The types opener and recovery
// exist only while Open runs.
//
// # What if
//
//   - the disk is full: the append fails, the part of the batch that was written is cut off again,
//     no reader sees any of it, and the log stays open. The same holds if there is no room for the
//     file of a new segment. A checkpoint fails until there is room. But two steps create files
//     that the log cannot do without: the first sync of a new log, and the first sync after a
//     segment was sealed. If there is no room for such a file, the log closes for good;
//   - a write fails for another reason, or a sync fails for any reason: the log closes for good
//     ([ErrClosed], [Log.Err]), since the kernel may have dropped the pages;
//   - the process is killed: Open reads the records from the recovery point on, cuts off a torn
//     tail, and rebuilds indexes, epochs and producers from these records;
//   - bytes are damaged below the recovery point, or Open must cut off records that were noted as
//     durable ([CheckpointStore.Note]), or a valid batch follows damage that is no hole: the replica is suspect
//     ([OpenReport.Suspect]). Open cuts nothing below the recovery point. The replica stays suspect
//     across restarts, until [Log.ClearSuspect];
//   - bytes below the recovery point are damaged while the log is open: a reader of these bytes
//     gets an error from [Slice.Verify], and the log stays open.
//     [Log.VerifySegment] finds the damage, and [Log.Repair]
//     replaces the segment by the records of another replica. If retention cannot read the age of
//     the damaged segment, it calls [Config.OnDamage], and uses the modification time of the file.
//     Producers, transactions and the place of a cut are derived only from batches that were
//     verified. So a truncation or a start that has to read the damaged bytes makes the replica
//     suspect;
//   - the files of old segments are lost: the log keeps its start, a reader of these records gets
//     [ErrMissing], and [Log.Refill] copies them from another replica;
//   - a segment is deleted while a reader has a [Slice] of it: the file stays open until the slice
//     is released. If the range of the slice is truncated instead, the reader gets an error.
//
// This package does not know which replica is the leader, nor the high watermark. The caller
// chooses between [Log.AppendAsLeader] and [Log.AppendAsFollower], and passes the high watermark as
// an argument.
package storage
