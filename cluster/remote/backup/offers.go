package backup

import (
	"context"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// offer is the newest state of a tiered partition that the bucket has.
type offer struct {
	point       *bucket.Point
	row         bucket.Row
	isForgotten bool      // see [offeredRow]
	restore     *topicJob // nil unless the row is that of a restored topic's source
}

// offers is what the bucket has for the leaders that await their tiers.
type offers struct {
	bucket *bucket.Bucket
	own    map[wire.TopicIDPartition]offer
	loans  map[wire.TopicID]loan
}

// of returns the offer for a partition. It has no point if the bucket has nothing.
func (o offers) of(id wire.TopicIDPartition) (offer, error) {
	read := o.loans[id.Topic]
	if read == nil {
		return o.own[id], nil
	}
	borrowed, err := read()
	if err != nil {
		return offer{}, err
	}
	if int(id.Partition) >= len(borrowed) { // it was added after the restore
		return o.own[id], nil
	}
	return furtherOf(o.own[id], borrowed[id.Partition]), nil
}

// isRecoveredSince reports whether the metadata was recovered after a point. The points after that one are then
// the cluster's own past. Without a recovery they are a history that an operator has left on purpose.
func isRecoveredSince(m *metadata.Image, last committed) bool {
	return int64(m.HistoryID().Generation) > last.Recoveries
}

func (s *Service) readOffers(ctx context.Context) (offers, error) {
	m := s.Controller.Image()
	noted, err := readState(m)
	if err != nil {
		return offers{}, err
	}
	last := noted.last
	if noted.takeOver.Point != nil {
		last = noted.takeOver
	}
	if last.Point == nil {
		return offers{}, nil // no replica gives up a file before the first point
	}
	b, err := s.openBucket()
	if err != nil {
		return offers{}, err
	}
	bounded, cancel := context.WithTimeout(ctx, pinLimit)
	defer cancel()
	forgotten, err := forgottenPoint(bounded, b, m, last)
	if err != nil {
		return offers{}, err
	}
	var points []*bucket.Point
	if forgotten == nil || isKept(last.Point, forgotten) {
		points = append(points, last.Point)
	}
	if forgotten != nil {
		points = append(points, forgotten)
	}
	own := map[wire.TopicIDPartition]offer{}
	for _, p := range points {
		rows, err := b.Table(bounded, p)
		if err != nil {
			return offers{}, err
		}
		for _, row := range rows {
			// A leader after the recovery has a higher epoch than all forgotten ones.
			if row.IsTiered && row.Epoch >= own[row.Partition].row.Epoch {
				own[row.Partition] = offer{point: p, row: furthestOf(row), isForgotten: p == forgotten}
			}
		}
	}
	// Recovered metadata may still have a loan that was settled and swept long ago.
	loans, err := s.findLoans(ctx, m, points[len(points)-1].Horizon)
	return offers{bucket: b, own: own, loans: loans}, err
}

// furthestOf returns a row with the chain that reaches furthest. While a leader catches up, as after an adoption, only
// its next chain may name its tier. A parked chain may be of another history.
func furthestOf(r bucket.Row) bucket.Row {
	if !r.Next.HasPieces() || r.Next.End.LastEpoch == parkedEpoch || r.Next.End.Offset <= r.End.Offset {
		return r
	}
	r.Chain, r.Next = r.Next, bucket.Chain{}
	return withoutPacks(r)
}

// isKept reports whether no sweep can have passed a point by the time of another one.
func isKept(p, by *bucket.Point) bool { return p.Name.Number >= by.Horizon.Number }

// forgottenPoint returns the newest point that a recovery has made the cluster forget, or nil.
func forgottenPoint(ctx context.Context, b *bucket.Bucket, m *metadata.Image, last committed) (*bucket.Point, error) {
	if isRecoveredSince(m, last) {
		d, err := b.Descriptor(ctx)
		if err != nil {
			return nil, err
		}
		names, err := b.ListPoints(ctx, last.Point.Name.Number, 0)
		if err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(names, func(n bucket.PointName) bool { return n == last.Point.Name })
		if len(names) > 0 && d.Cluster == m.ClusterID() {
			return b.Point(ctx, names[len(names)-1])
		}
	}
	if last.Forgotten.Number == 0 {
		return nil, nil
	}
	return b.Point(ctx, last.Forgotten)
}
