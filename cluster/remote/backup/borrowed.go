package backup

import (
	"context"
	"fmt"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// Until a restored topic has an exact point, the bucket has its records only in the rows of its source. A leader
// that awaits its tier then repeats the restore for its partition.

// loan reads the offers for the partitions of a restored topic, at its first call.
type loan func() ([]offer, error)

// findLoans returns the topics that still borrow from a point which is not below a horizon.
func (s *Service) findLoans(ctx context.Context, m *metadata.Image, horizon bucket.PointName) (map[wire.TopicID]loan, error) {
	restores, err := readRestores(m)
	if err != nil {
		return nil, err
	}
	loans := map[wire.TopicID]loan{}
	for _, r := range restores {
		if r.Borrows && r.Point.Number >= horizon.Number {
			job := &topicJob{Service: s, note: r}
			loans[r.ID] = sync.OnceValues(func() ([]offer, error) { return job.readSourceOffers(ctx) })
		}
	}
	return loans, nil
}

func (j *topicJob) readSourceOffers(ctx context.Context) ([]offer, error) {
	ctx, cancel := context.WithTimeout(ctx, pinLimit)
	defer cancel()
	b, p, err := j.openPoint(ctx, j.note.Point)
	if err != nil {
		return nil, fmt.Errorf("read point %d, from which the topic was restored: %w", j.note.Point.Number, err)
	}
	rows, err := j.note.readRows(ctx, b, p)
	if err != nil {
		return nil, err
	}
	offers := make([]offer, len(rows))
	for i, row := range rows {
		offers[i] = offer{point: p, row: j.note.rowToCopy(row), restore: j}
		offers[i].row.Epoch = j.note.CopyEpoch
	}
	return offers, nil
}

// furtherOf chooses between the partition's own offer, which may be zero, and that of its source.
func furtherOf(own, borrowed offer) offer {
	if own.row.End.Offset > borrowed.row.End.Offset {
		return own
	}
	// A trim of the restored topic stays in force.
	borrowed.row.Chain.Start = max(borrowed.row.Chain.Start, own.row.Chain.Start)
	return borrowed
}

// endRestoredTransactions appends those markers of the restore that the log lacks.
func (r *regainer) endRestoredTransactions(ctx context.Context) error {
	if r.describeLog().isNewer {
		return nil // its open transactions began after the restore
	}
	partition := r.row.Partition.Partition
	var open []backupstatus.Transaction
	for _, p := range r.log.OpenTransactions() {
		open = append(open, describeTransaction(partition, p))
	}
	if open == nil {
		return nil
	}
	commits, _, err := r.restore.readDecisions(ctx, open)
	if err != nil {
		return err
	}
	return r.wait.Write(func(log *storage.Log) error { return r.restore.note.appendMarkers(log, partition, commits) })
}
