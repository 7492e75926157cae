package backup

import (
	"context"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/room"
)

// takeBridge gives a log that has lost its first files the records between the pieces and its other files.
func (r *regainer) takeBridge(ctx context.Context) error {
	first := r.log.LocalStart()
	lastEpoch := max(r.row.End.LastEpoch, 0)
	if r.restore != nil {
		lastEpoch = r.restore.note.CopyEpoch
	}
	switch {
	case first < r.row.End.Offset:
		if err := r.checkFiles(ctx, first, first+1); err != nil {
			return err
		}
	case r.isForgotten, lastEpoch > r.log.EpochAt(first):
		// No record is left to compare, and the row may be of another history.
		return errOtherRecords
	}
	bridge := r.log.Tiers().NewBridge(max(r.row.Chain.Start, r.row.Chain.End.Offset))
	defer bridge.Close()
	wanted := bucket.Log{Row: &r.row, Visit: func(batches []byte) error {
		if !r.room.Fits(int64(len(batches))) {
			return room.ErrReserved
		}
		if r.restore != nil {
			setLeaderEpochs(batches, lastEpoch)
		}
		return bridge.Add(batches)
	}}
	seed, err := seedOf(ctx, r.bucket, &r.row)
	if err != nil {
		return err
	}
	if seed != nil { // the pieces after it have all transactions that are open at the bridge
		wanted.From = seed.End
	}
	if _, err := r.bucket.ReadAround(ctx, r.point, []bucket.Log{wanted}, nil); err != nil {
		return err
	}
	if end := r.row.End.Offset; end < first {
		r.logger.Error("records were lost with their segment before the bucket had them; all others keep their offsets", "first_offset", end, "last_offset", first-1)
		if err := bridge.FillGap(lastEpoch); err != nil {
			return err
		}
	}
	return r.wait.Write(func(*storage.Log) error { return bridge.Attach() })
}
