package replication

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// SetFollowerCompaction sets how far the log of a follower is compacted. It is ignored if the
// follower has not fetched with this broker epoch.
func (l *Leader) SetFollowerCompaction(id wire.BrokerID, epoch wire.BrokerEpoch, c logcopy.Compaction) {
	if f := l.followers[id]; f != nil && f.fetched && f.brokerEpoch == epoch {
		// Only the records below its fetch offset are known to be those of this leader.
		c.RemovedBelow = min(c.RemovedBelow, f.marks.End)
		f.compaction = c
	}
}

// RemovalOffset returns the offset below which the replicas may remove tombstones and markers. own
// is the state of the leader's log. See [logcopy.RemovalOffset].
func (l *Leader) RemovalOffset(own logcopy.Compaction) wire.Offset {
	return logcopy.RemovalOffset(own, func(yield func(logcopy.Compaction) bool) {
		for _, f := range l.followers {
			if !yield(f.compaction) {
				return
			}
		}
	}, l.highWatermark)
}

// NotCleanedTo returns the followers that are not known to have cleaned their logs up to an offset,
// sorted by broker.
func (l *Leader) NotCleanedTo(offset wire.Offset) (behind []wire.BrokerID) {
	for id, f := range l.followers {
		if f.compaction.CleanedTo < offset {
			behind = append(behind, id)
		}
	}
	slices.Sort(behind)
	return behind
}
