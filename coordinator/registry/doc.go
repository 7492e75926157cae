// Package registry is the coordinator that keeps the schemas of the schema registry. Its state is the one
// partition of an internal topic, whose records FORMAT.md describes. It stores texts without parsing them;
// package cluster/registry has the rules.
//
// Callers work in transactions, on their own goroutines. [Coordinator.View] reads a snapshot of the store.
// [Coordinator.Update] does the same for one caller at a time, and commits its changes as one batch. No state is
// kept in memory, so a new leader has nothing to load, however many schemas there are.
//
// # Ids
//
// A leader takes new ids from blocks that the controller reserves in the metadata, and begins with a new block.
// So an id is not given again even if the log loses records, as after an unclean election. The log has the
// highest id too, for the case that the metadata loses changes.
//
// # What if
//
//   - a batch is not committed in time: Update returns [ErrUnknownOutcome]. The next one first commits a record
//     that changes nothing, after which the store shows whether that batch counts;
//   - another broker leads, and this one does not know it yet: nothing is committed, and a result without
//     changes is not confirmed;
//   - a batch is damaged on all replicas: its changes are missing, and the rest is served.
package registry
