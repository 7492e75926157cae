// Package placement keeps the partitions of this broker in line with the metadata. For every new
// image of the metadata it opens the replicas that are assigned to this broker, removes the
// replicas that are not assigned to it any more, and applies changed settings.
//
// [New] makes a [Placement] for a broker that has registered. The caller passes every image to
// [Placement.Apply], in order, and calls [Placement.Begin] once. Apply ignores the images that come
// before this call, because Begin applies the newest image as a whole. Of a later image, Apply
// applies only the changes: the metadata records between the last image and this one.
//
// # What if
//
//   - this broker got an image as a snapshot, and does not have the records before it: the whole
//     image is compared with the last one;
//   - a replica cannot be opened, for example because the disk is full: it is tried again every
//     second;
//   - a replica is elected although it is suspect, that is, its log may lack acknowledged records:
//     if the controller knew that the replica was suspect, the replica leads with the records that
//     it has. Otherwise the node stops;
//   - the metadata was recovered from a single node, or comes from a stale snapshot of a voter, and
//     may not have known all topics: replicas that it does not know are kept under another name.
//
// # Proof for the deletion of an unassigned replica
//
// Each log directory stores a position in the metadata's history, which the cluster's history must
// include. If it has none yet, the node must receive the change that deleted or moved the replica.
// Without that proof, the replica is quarantined.
package placement
