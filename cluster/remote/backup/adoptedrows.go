package backup

import (
	"math"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// parkedEpoch is the last leader epoch of a chain that is kept only for its objects. No log has that epoch,
// so no leader continues the chain, of whichever release it is.
const parkedEpoch = wire.LeaderEpoch(math.MaxInt32)

// adoptedRows returns the rows from which a cluster goes on if the parent of its next point does not have them.
// own are of an earlier point of its own history, and may be nil. foreign may be of another history.
//
// Two histories can have other records at the same offset, in the same leader epoch. So no foreign chain is
// continued or restored, and its start deletes nothing. Leaders upload what they have instead.
func adoptedRows(own, foreign []bucket.Row, newID func() uint64) []bucket.Row {
	rows := make([]bucket.Row, 0, len(own))
	indexes := make(map[wire.TopicIDPartition]int, len(own))
	for _, r := range own {
		r = withoutPacks(r) // they are found through the parents of a point
		if r.IsTiered {
			// Replicas may have places in later pieces of these chains, which no point will name. With other
			// ids they take new places.
			for _, c := range []*bucket.Chain{&r.Chain, &r.Next} {
				if c.ID != 0 {
					c.ID, c.IsGrafted = newID(), true
				}
			}
		}
		indexes[r.Partition] = len(rows)
		rows = append(rows, r)
	}
	for _, f := range foreign {
		parked := f.Chain
		if !parked.HasPieces() || f.Next.End.LastEpoch == parkedEpoch {
			parked = f.Next
		}
		if !f.IsTiered || !parked.HasPieces() {
			continue
		}
		// A partition without a leader cannot tell where its tier is. Until it can, no sweep may take these pieces.
		parked.ID, parked.End.LastEpoch = newID(), parkedEpoch
		i, ok := indexes[f.Partition]
		if !ok {
			i = len(rows)
			rows = append(rows, bucket.Row{Partition: f.Partition, End: bucket.EmptyAt(0)})
		}
		rows[i].Next, rows[i].IsTiered = parked, true
	}
	return rows
}
