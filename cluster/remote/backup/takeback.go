package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

func takenOverError(address, cluster string, newest bucket.PointName) error {
	return fmt.Errorf("cluster %s has taken over %s, so it cannot be adopted without --force. The newest point there is %d of %s. If that cluster is given up, "+
		"'kraftgo bucket adopt --force' stops its backup, and keeps its records for one retention window", cluster, address, newest.Number, newest.At().Format(time.RFC3339))
}

// serveTiers returns the tiers of the partitions that this broker leads.
func (l *leader) serveTiers() (response, error) {
	var rows []bucket.Row
	for _, p := range l.partitions.All() {
		if _, leads := p.LedEpoch(); !leads {
			continue
		}
		row, err := tierRow(p.ID, p.Log())
		if err != nil {
			return response{}, fmt.Errorf("%s: %w", p.Name, err)
		}
		rows = append(rows, row)
	}
	return response{Rows: bucket.AppendRows(nil, rows)}, nil
}

// checkTiersExist returns an error unless the bucket still has the tiered records of this cluster. The one that has
// taken it over may have deleted them. own has the rows of this cluster's last point, if that is kept.
func (c *controller) checkTiersExist(ctx context.Context, m *metadata.Image, own []bucket.Row) (err error) {
	if !control.HasTieredTopic(m) {
		return nil
	}
	tiers := c.askForTiers(ctx, m, own)
	isListed, err := c.bucket.Listed(ctx, bucket.PiecesFolder)
	if err != nil {
		return err
	}
	eachPartition(m, func(id wire.TopicIDPartition, p *metadata.PartitionInfo) {
		topic := m.TopicByID(id.Topic).Name
		chain, isKnown := tiers[id]
		if err != nil || !control.IsTiered(m, topic) {
			return
		}
		if !isKnown && own == nil {
			err = fmt.Errorf("nothing was changed, since no leader tells where the tier of %s:%d is. See 'kraftgo cluster health'", topic, id.Partition)
			return
		}
		err = c.checkPiecesExist(ctx, &chain, isListed)
		if lost := new(bucket.PieceError); bucket.IsLost(err) && errors.As(err, &lost) {
			err = fmt.Errorf("nothing was changed, since the bucket has lost records of %s:%d below offset %d (%w). Bring the objects back from the bucket's versions, "+
				"or give these records up with 'kraftgo topic trim'", topic, id.Partition, lost.To, err)
		}
	})
	return err
}

// askForTiers returns the chains that the leaders read from. For a partition whose leader does not answer, it has that of a row.
func (c *controller) askForTiers(ctx context.Context, m *metadata.Image, rows []bucket.Row) map[wire.TopicIDPartition]bucket.Chain {
	tiers := map[wire.TopicIDPartition]bucket.Chain{}
	add := func(rows []bucket.Row) {
		for _, r := range rows {
			tiers[r.Partition] = r.Chain
		}
	}
	add(rows)
	for _, a := range c.askAll(ctx, m, stepTiers) {
		answered, _ := bucket.DecodeRows(a.Rows) // an error counts as no answer
		add(answered)
	}
	return tiers
}

// checkPiecesExist returns a [bucket.PieceError] for the last piece of a chain that cannot be found.
func (c *controller) checkPiecesExist(ctx context.Context, chain *bucket.Chain, isListed map[string]bool) error {
	pieces, err := c.bucket.Pieces(ctx, chain)
	for i := len(pieces) - 1; i >= 0; i-- {
		if isListed[pieces[i].Name()] {
			continue
		}
		// That a listing lacks an object is no proof.
		if _, err := c.bucket.ReadIndex(ctx, pieces[i]); err != nil {
			return &bucket.PieceError{To: pieces[i].To, Err: err}
		}
	}
	return err
}
