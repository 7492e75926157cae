// Package room keeps the disk of a log directory from running full.
//
// A [Guard] keeps a reserve on the disk. When no more than that is left, the disk counts as full, and
// those who bring new records must stop. A part of the reserve is held in files, so that another
// program cannot take it. Writers differ in what they get:
//
//   - Producers and mirrors stop at [Guard.IsFull].
//   - Moves, restores and the write-ahead log ask [Guard.Fits]. So they do not make a disk full.
//   - Compaction and repairs may also use what is free on a full disk, since they give it back.
//   - Followers get a limited part of the reserve ([Guard.MayCopy]).
//   - Checkpoints stop while some of it is left ([Guard.CheckCheckpoint]).
//   - Coordinators and markers stop only at [Guard.IsExhausted].
//   - All other writes get what they need: deletions, the metadata, a restart.
//
// Before a disk is full, it is low on space ([Guard.IsLow]): deleted records are then freed at once.
//
// A write costs one atomic addition. The disk is measured when a share of its room has been written,
// and by [Guard.Tend]. A nil Guard stands for a disk that always has room.
package room
