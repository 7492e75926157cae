// Package bucket has the format of a cluster's backup: what its objects are, how they are named and
// encrypted, how a point is read, and which objects may be deleted. FORMAT.md has the bytes.
//
// A [Point] is a state of the whole cluster. It names a table, with a [Row] for each partition, and the
// metadata. The batches of a partition are in a [Chain] of pieces, and the newest ones in packs, which
// all partitions of a broker share. So a point takes a few requests, however many partitions there are.
//
// No object is ever changed, and its name has the number of the point for which it was written. A
// point names only what its parent names, and objects with at least its parent's number, unless it is a root. The
// rule for deletion follows from that: see [Sweep].
//
// # What if
//
//   - an object has another name than it was written with, or a bit of it has changed: reading it
//     fails with [ErrDamaged], since its key is derived from its name;
//   - the store answers "not found" for all objects, as an empty mount point does: reads and uploads
//     fail with [ErrNoBackup], and nothing counts as lost;
//   - an upload fails, or a deposed leader makes one: no point names the object, and a sweep deletes it.
package bucket
