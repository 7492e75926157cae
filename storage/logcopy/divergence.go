package logcopy

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Position is the position from which a follower fetches: the end of its log, and the epoch of the
// last record.
type Position struct {
	Offset    wire.Offset
	LastEpoch wire.LeaderEpoch // NoLeaderEpoch: the log is empty
}

// EpochEnds looks up an epoch in a log. It returns the largest epoch in the log that is not above
// the given one, and the offset where this epoch ends. If the given epoch is above all epochs in
// the log, EpochEnds returns NoLeaderEpoch. If it is below all of them, EpochEnds returns either
// NoLeaderEpoch or the given epoch with the start of the log's first epoch.
type EpochEnds func(wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset)

// Comparison is the result of comparing a follower's position with the leader's log. The zero value
// means that the two logs agree up to the position.
type Comparison struct {
	Unknown  bool // LastEpoch of the position is above all epochs in the leader's log
	Diverges bool // the logs differ before the position
	// If the logs diverge, Epoch is the largest epoch in the leader's log that is not above
	// LastEpoch of the position, and End is where this epoch ends in the leader's log.
	Epoch wire.LeaderEpoch
	End   wire.Offset
}

// Compare compares a follower's log, which ends at position p, with the leader's log, as KIP-595
// does for fetches. The logs agree up to p if the leader's log has the epoch p.LastEpoch, and if
// this epoch ends at p.Offset or later there. If the follower's log is empty, the logs always
// agree.
//
// The parameter ends looks up p.LastEpoch in the leader's log. If this log does not have the epoch,
// the function returns the next lower epoch of the log. If all epochs of the log are lower, it
// returns NoLeaderEpoch (see [EpochEnds]).
func Compare(p Position, ends EpochEnds) Comparison {
	if p.LastEpoch == wire.NoLeaderEpoch {
		return Comparison{}
	}
	epoch, end := ends(p.LastEpoch)
	switch {
	case epoch == wire.NoLeaderEpoch:
		return Comparison{Unknown: true}
	case epoch < p.LastEpoch && !mutant.PlainEpochLookup.On(), end < p.Offset:
		return Comparison{Diverges: true, Epoch: epoch, End: end}
	}
	return Comparison{}
}
