// Package clean decides which records of a compacted log stay, by the rules of Apache Kafka. It
// computes only: batches go in, and batches come out. The caller reads and writes the files.
//
// # A cleaning
//
// A cleaning reads the log twice. The first pass finds the newest offset of each key among the
// records that were written since the last cleaning. The second pass removes the older records with
// these keys from the whole log.
//
//  1. A [Scanner] gets the batches from the first dirty offset on, and fills an [OffsetMap]. It
//     stops when the map is full. [Scanner.End] is the end of the cleaned range. The next cleaning
//     starts there.
//  2. A [Filter] gets the batches from the start of the log on, and returns for each batch what
//     stays of it. If the cleaned range ends in the middle of a segment, the Filter also gets the
//     later batches of that segment, and returns them unchanged. The caller may leave out a
//     batch of which nothing stays: the Scanner has read all of it, it has none of the offsets in
//     [OffsetMap.Offsets], it belongs to no transaction, and it need not stay as an empty batch.
//
// Both must know an aborted transaction before they get its first batch.
//
// # What stays
//
//   - Of the records with the same key, the newest stays. Records without a key are removed.
//   - A tombstone (a record without a value) first removes the older records with its key. From
//     then on it stays for delete.retention.ms, so that consumers who have read such a record also
//     see the tombstone. The end of that time, the delete horizon, is in the batch's header.
//   - Records of aborted transactions are removed. A transaction's marker stays as long as any
//     batch of its transaction does, and then until a delete horizon.
//   - Tombstones and markers stay beyond their delete horizon while another replica may need them
//     ([Options.KeepExpired]). Kafka has no such rule.
//   - The last batch of an active producer stays, if need be without records, since a broker finds
//     the producer's sequence number in it. So does the batch that ends at the high watermark.
//   - Records and batches keep their offsets. All records at or past the end of the cleaned range
//     stay.
//
// # What if
//
//   - a batch is damaged: ScanBatch and FilterBatch return an error that names its offset. The
//     caller must not clean this log until the batch is repaired;
//   - a batch expands to more bytes than allowed: the same, and the error wraps
//     compress.ErrTooLarge;
//   - a cleaning is interrupted: nothing is lost, since each cleaning starts anew with both passes.
//
// A [Scanner], a [Filter] and an [OffsetMap] belong to one goroutine.
package clean
