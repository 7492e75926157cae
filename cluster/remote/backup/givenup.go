package backup

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
)

// maxGivenUp bounds the list of partitions in the note of a point.
const maxGivenUp = 100

// lacksPieces reports whether the pieces of a chain have records that the log lacks, and has not deleted.
func (s source) lacksPieces(c *bucket.Chain) bool {
	if !c.HasPieces() || c.End.Offset <= s.log.Start() {
		return false
	}
	return logcopy.Compare(c.End.Position, s.log.EpochEndOffset) != logcopy.Comparison{}
}

func describeGivenUp(p *replica.Partition, point int64) backupstatus.GivenUp {
	return backupstatus.GivenUp{Topic: p.Name.Topic, Partition: int32(p.Name.Partition), Point: point}
}

// noteUntaken notes that a new leader serves without records of a point. A forgotten point is in no row that the
// leader gets later, so only this note tells of it.
func (l *leader) noteUntaken(p *replica.Partition, point int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.untaken = append(l.untaken[max(0, len(l.untaken)-maxGivenUp):], describeGivenUp(p, point))
}

// givenUp returns the tiered partitions that have gone on without records which a kept point has.
func (a *attempt) givenUp(list []backupstatus.GivenUp, p *bucket.Point) []backupstatus.GivenUp {
	for _, b := range a.brokers {
		list = append(list, b.answer.GivenUp...)
	}
	var kept []backupstatus.GivenUp
	for _, g := range list {
		// A leader repeats its report until its new chain is complete. The first one stays, since it ends first.
		isRepeated := slices.ContainsFunc(kept, func(k backupstatus.GivenUp) bool { return k.Topic == g.Topic && k.Partition == g.Partition })
		if !isRepeated && g.Point >= p.Horizon.Number && g.Point < p.Name.Number && len(kept) < maxGivenUp {
			kept = append(kept, g)
		}
	}
	return kept
}

// pointOfParked returns a kept point from which the records of the row's parked chain can be restored.
func (o offer) pointOfParked() (number int64, ok bool) {
	parked := o.row.Next
	if parked.End.LastEpoch != parkedEpoch {
		return 0, false
	}
	for _, root := range o.point.Roots { // one of them has parked the chain
		if root.Number > parked.Head.Number {
			return root.Number - 1, true
		}
	}
	return 0, false
}
