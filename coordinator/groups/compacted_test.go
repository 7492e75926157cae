package groups

import (
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// A store has an offset. While its broker is away, the offset is deleted, and the log then loses
// both the record and its tombstone. The broker copies that log anew, and must not keep the offset.
func TestAStoreThatMissedRemovedTombstonesIsBuiltAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, r := openStore(t), &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(store)
		r.mustCommit("deleted", 0, 7)
		r.c.Close()
		r.leadInEpoch1(openStore(t))
		r.mustCommit("deleted", 0, 8) // stands for the tombstone
		r.mustCommit("kept", 0, 9)
		r.c.Close()
		r.log.Batches, r.log.Compaction = r.log.Batches[2:], logcopy.Compaction{CleanedTo: 2, RemovedBelow: 2}

		r.lead(store, offsetsTopicID, 2)
		defer r.c.Close()
		if deleted, kept := r.fetch("deleted", 0), r.fetch("kept", 0); deleted != -1 || kept != 9 {
			t.Errorf("the groups have the offsets %d and %d, want none and 9", deleted, kept)
		}
	})
}

// The marker of a committed transaction may be gone from the cleaned part of a log. Its offsets must
// not wait for it.
func TestOffsetsInTheCleanedPartAreCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		r.commitIn(wire.ProducerID(1), 0, 7)
		r.c.Close()
		r.log.Compaction = logcopy.Compaction{CleanedTo: r.log.End}

		r.lead(openStore(t), offsetsTopicID, 2)
		defer r.c.Close()
		if got := r.fetch("g", 0); got != 7 {
			t.Errorf("the group has the offset %d, want 7", got)
		}
	})
}
