package control

import (
	"cmp"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// logOrder ranks the replicas of a partition for an election. Among otherwise equal logs the higher
// start wins, since a replica from a stale snapshot would bring trimmed records back.
type logOrder struct {
	hidesLostTiers bool // a replica may have lost its tier without reporting that
}

func (e *electionRules) logOrderOf(t *metadata.Topic) logOrder {
	return logOrder{hidesLostTiers: IsTiered(e.m, t.Name) && e.m.Level() < metadata.LevelOfComparedStarts}
}

// trimmedTo returns the offset below which records were deleted on purpose. It returns -1 if the
// start may come from a loss, which the followers of such a leader would repeat.
func (o logOrder) trimmedTo(s ReplicaState) wire.Offset {
	if s.Suspect || s.HasLostTier || o.hidesLostTiers {
		return -1
	}
	return s.Start
}

// trimsAllOf reports whether s has deleted the records of other, and has no later ones. Such an empty
// log has no leader epoch by which the two could be compared.
func (o logOrder) trimsAllOf(s, other ReplicaState) bool {
	return s.End == other.End && o.trimmedTo(s) == s.End && other.Start < s.Start
}

// compare returns a positive number if a is the better leader, and a negative one if b is.
func (o logOrder) compare(a, b ReplicaState) int {
	switch {
	case o.trimsAllOf(a, b):
		return 1
	case o.trimsAllOf(b, a):
		return -1
	}
	return cmp.Or(a.compare(b), cmp.Compare(o.trimmedTo(a), o.trimmedTo(b)))
}
