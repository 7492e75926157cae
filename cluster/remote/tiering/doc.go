// Package tiering removes the local files of tiered topics when the bucket has their records. The backup
// uploads them (package cluster/remote/backup), and package storage/tier reads them back.
//
// Each replica decides alone, by the rules in decide.go. It gives up a segment when:
//
//  1. its local retention has passed, or the disk is above its limit;
//  2. the table of a committed point, which this broker has read itself, has a tiered chain that agrees
//     with the log up to the chain's end, or for a follower that is behind, up to the segment's;
//  3. the pieces were read back: whole by their writer or now, and the beginning of each now.
//
// The log then stores the piece with its last tiered record, whose list leads to all earlier ones. So
// reading needs no point and no controller. A new replica gets that place from its leader, and copies
// only the local records.
//
// Only the leader deletes tiered records, by raising the log's start. Their objects go when no kept point
// names them.
//
// # What if
//
//   - the bucket is away: no file goes. When a disk is nearly full, its tiered partitions take no records;
//   - a disk is full of active segments: these go too;
//   - an open transaction has filled a follower's disk: it copies into the headroom, to reach the marker;
//   - a piece is lost before its files go: they stay, and the leader uploads them again;
//   - the log no longer continues its chain, as after an unclean election: the leader begins a new chain with the
//     pieces of its own tier. The other replicas then take their places from that one;
//   - a replica lacks the newest metadata: it deletes a tier that was switched off only if its metadata is
//     newer than that in which the tier was made.
package tiering
