package logcopy

import (
	"iter"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// RemovalOffset returns the RemovedBelow of a partition, for its leader. followers has the state of
// every other assigned replica, which is zero if the replica has not reported it.
//
// The result is never below what a replica has already, so it does not go back after an election.
// But it is taken from followers only up to the high watermark: a replica in the ISR must never
// have to begin again.
func RemovalOffset(leader Compaction, followers iter.Seq[Compaction], highWatermark wire.Offset) wire.Offset {
	cleanedByAll, known := leader.CleanedTo, leader.RemovedBelow
	for f := range followers {
		if !mutant.ContinueAfterRemoval.On() {
			cleanedByAll = min(cleanedByAll, f.CleanedTo)
		}
		known = max(known, min(f.RemovedBelow, highWatermark))
	}
	return max(cleanedByAll, known)
}
