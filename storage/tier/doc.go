// Package tier reads the records that logs have given up to the bucket. [Reader] is the [storage.Remote]
// of all logs of a node.
//
// A read finds its piece through the indexes of the chain, which are kept in memory, and gets the whole
// piece. Its batches go into a file without a name, so they are sent like those of a segment, and no
// start has to clean up. Each object has one download, which no client can cancel.
//
// # What if
//
//   - an object is missing or damaged, or the bucket fails: all reads that need it fail for a second, and
//     then it is tried again. A read never skips it;
//   - the cache is full of pieces that are being read: further reads wait for room, so none is downloaded in vain;
//   - a consumer reads thousands of partitions: each keeps only its route, the names of its next
//     pieces, while it waits for room. So no index is read again for a fetch that gets nothing;
//   - the disk is short of room: the cache gives it up, and keeps a few pieces in memory.
package tier
