// Package disk manages a broker's log directories. It stores which replicas a directory holds,
// opens their logs, runs the goroutines that sync the logs, and stores the offsets that the logs
// need after a restart.
//
// # Files
//
// A log directory has these files. storage/FORMAT.md describes them byte by byte:
//
//	kraftgo.lock                       locked while a process uses the directory
//	kraftgo.manifest                   the directory's uuid and its replicas
//	kraftgo.offsets                    by replica: offsets that a restart needs
//	kraftgo.wal.<n>                    the write-ahead log that the logs share (package wal)
//	kraftgo.clean                      exists after a clean shutdown
//	kraftgo.boot                       boot id of the kernel at the last Open
//	kraftgo.lossy                      exists until a possible loss of records was reported
//	kraftgo.fault                      exists after a disk error, until the next successful Open
//	kraftgo.scrub                      how far the check for damage has come
//	recovery-point-offset-checkpoint   by log: offset from which recovery reads; as Kafka's
//	log-start-offset-checkpoint        by log: its start; as Kafka's
//	<topic>-<partition>/               a log
//	<topic>-<partition>.<uuid>-delete/ a log that is being removed
//	<topic>-<partition>.<uuid>-aside/  a log that is kept, but not used any more ([Disk.SetAside])
//
// # Concurrency
//
// Any goroutine may call any exported function. Logs are synced by at most Options.Syncers
// goroutines, which are started when there is work. One goroutine writes checkpoints, applies
// retention and removes files. One frees the space of removed segments in small portions. A
// few write the write-ahead log. All these goroutines block, or do not run, until there is work. In
// a directory to which nothing is written, only retention, the removal of files and the check for
// damage ([Disk.SetScrubber]) cause work.
//
// # What if
//
//   - The disk returns an error to a log: the whole directory goes offline, and Options.OnOffline
//     is called once.
//   - Records are damaged on the disk: the check for damage finds them, or a reader finds them and
//     calls [Disk.CheckLog]. Their segment is replaced by the records of another replica
//     ([Options.CopyRecords]). As long as no other replica has these records, [Disk.Damages] lists
//     the damaged range.
//   - The manifest has a replica whose files are missing: its log opens empty and suspect (see
//     package storage).
//   - The directory contains a log that the manifest does not have: Open does not change it. Only
//     Delete removes a replica.
//   - The process dies after the manifest was written and before a replica's files were removed:
//     the next Open schedules their removal, after the usual delay.
//
// The lock and the manifest are kraftgo's own. In a directory that Apache Kafka wrote, Open finds
// no manifest, and so no replicas. The caller then adds each replica with [Disk.Add], which takes
// the recovery points from Kafka's checkpoint files.
//
// # Repair of corruption
//
// The scrubber verifies checksums, offsets, leader epochs and indexes. A segment is checked again
// before it is replaced or reported. An active segment is closed first, and replaced after the next
// checkpoint. If the other replica has removed tombstones that this one needs, the earlier segments
// are copied too, so that no deleted key reappears.
package disk
