// Package wal is the write-ahead log that all logs of a directory share. A record of any partition
// is durable after one write to one file.
//
// Without the write-ahead log, each log would have to call fdatasync for its own file after each
// append. Each of these calls writes not only the records to disk, but also the new length of the
// file, through the journal of the file system. The write-ahead log makes these calls unnecessary.
// It collects all bytes that are appended while a write is in progress, and writes them with the
// next write, past the page cache, into files whose blocks already exist. Compared with a sync of
// each log's own file, a record is durable in half the time at a low rate, and a high rate needs a
// fraction of the syncs. The logs' own files are written as usual, and synced later: by a
// checkpoint, or when the write-ahead log needs its space again.
//
// # How it is used
//
// A log has a [Client]. After the log has written bytes into a segment at some position, it passes
// them to [Client.Add], unless [Client.ShouldBypass] says that a sync of its own file is better.
//
//   - If Add returns true, the client's durable function is called once the bytes are on disk in
//     the write-ahead log.
//   - If Add returns false, it has not added the bytes, for example because no file is ready or has
//     room. The log then syncs its own file.
//
// After a sync of its own file, the log calls [Client.Synced], so that the write-ahead log can
// reuse the space.
//
// A goroutine that would only wait for the write can make the write itself. It calls [Client.Stage]
// in place of Add, and then [Client.Write] with the parameter inline set. Then it is not necessary
// to wake another goroutine. Write returns after the durable functions for the staged bytes have
// returned, unless another goroutine writes these bytes.
//
// ShouldBypass decides by the bytes that wait to become durable: those of the log, and those of the whole directory.
// If the logs have enough for a sync each on average, all of them bypass, except for small appends.
//
// # What a log must ensure
//
// After a crash, [Replay] returns the bytes that were added. The log directory writes them into
// the segments again, at the same positions, before it opens the logs. So:
//
//   - when a log calls Add, all bytes at lower positions in the segment's file must be durable, or
//     must have been passed to earlier calls of Add;
//   - the file's name must be durable;
//   - before a log cuts a segment, or writes other bytes at those positions, it must sync its
//     files and call [Client.Void]. That adds a void: Replay does not return what the log added
//     before it.
//
// A durable function is called by the goroutine that wrote the bytes. Until the function returns,
// another goroutine can make the next write. So the function may wait for the lock of a log that is
// waiting in Void, because that other goroutine writes the void. But the function must not wait for
// Close of the write-ahead log, because Close waits until the durable functions have returned.
//
// On a slow disk, up to three groups are in flight. They become durable in
// their order, whichever the disk completes first.
//
// While writes wait for the disk's bandwidth, groups are compressed, if [Options.MayCompress] allows
// it. Compressed batches are left out, and so are for a while the logs whose bytes have not shrunk.
// The better groups shrink, the more bytes a log needs to bypass.
//
// Files are filled one after the other. A file is reused when all bytes that it has are also synced
// in the logs' own files. Old groups are overwritten with zeros, so that a deleted record does not stay
// readable: after half a minute with little traffic, and after ten minutes at the latest.
// FORMAT.md of package storage describes the files.
package wal
