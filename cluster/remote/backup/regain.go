package backup

import (
	"context"
	"errors"
	"log/slog"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
)

var errOtherRecords = errors.New("the log has other records than the bucket")

// regainer takes from the bucket what the log of an elected leader lacks. Each step leaves a log from
// which a later try can go on.
type regainer struct {
	offer
	bucket *bucket.Bucket
	wait   *replica.TierWait
	log    *storage.Log
	room   *room.Guard
	logger *slog.Logger

	leavesRecords bool // the row has records that the log has not taken
}

// run returns nil when the log may lead.
func (r *regainer) run(ctx context.Context) error {
	before := r.describeLog()
	r.row.Chain.Start = max(r.row.Chain.Start, before.start)
	if r.row.Chain.ID == 0 { // all records were deleted
		r.row.Chain.Start = r.row.End.Offset
	}
	if err := r.take(ctx); err != nil && !errors.Is(err, errOtherRecords) {
		return err
	}
	if r.restore != nil {
		if err := r.endRestoredTransactions(ctx); err != nil {
			return err
		}
	}
	r.leavesRecords = r.row.Offsets() > 0 && (r.log.Start() > r.row.Chain.Start || r.log.End() < r.row.End.Offset)
	if r.leavesRecords {
		r.logger.Error("nothing proves that the bucket continues the log of the new leader, which keeps its own records; 'kraftgo topic restore' has the others for the backup's retention window",
			"point", r.point.Name.Number, "end", before.end, "end_in_bucket", r.row.End.Offset)
	}
	if r.log.Start() < before.first || r.log.End() > before.end {
		r.logger.Warn("the new leader has taken records from the bucket", "point", r.point.Name.Number, "start", r.log.Start(), "end", r.log.End(), "former_end", before.end)
	}
	return r.wait.Write(func(log *storage.Log) error {
		// The pieces below the row's start may be gone, so no new chain must name them.
		if start := r.row.Chain.Start; !r.isForgotten && !before.isNewer && start > log.Start() {
			if _, err := (storage.Deleter{Log: log, Reason: storage.DeletedAtSource}).SetLogStart(start); err != nil {
				return err
			}
		}
		return log.Sync()
	})
}

func (r *regainer) describeLog() electedLog {
	log := electedLog{start: r.log.Start(), first: r.log.Start(), end: r.log.End()}
	if start, isLost := r.log.Tiers().Lost(); isLost {
		log.start = min(start, log.first)
	}
	log.isNewer = storage.Receiver{Log: r.log}.Position().LastEpoch > r.row.Epoch
	return log
}

func (r *regainer) take(ctx context.Context) error {
	offered := offeredRow{start: r.row.Chain.Start, piecesEnd: r.row.Chain.End.Offset, end: r.row.End.Offset, isForgotten: r.isForgotten}
	choice := chooseRegaining(r.describeLog(), offered)
	if choice == takeBridge {
		if err := r.takeBridge(ctx); err != nil {
			return err
		}
		choice = chooseRegaining(r.describeLog(), offered)
	}
	if choice == takeTier {
		if err := r.takeTier(ctx); err != nil {
			return err
		}
		choice = chooseRegaining(r.describeLog(), offered)
	}
	if choice == takeNothing {
		return nil
	}
	seed, err := seedOf(ctx, r.bucket, &r.row)
	if err != nil {
		return err
	}
	// A replica that was away for long may lack more than its disk can hold.
	beginsAgain := choice == takeAll || seed != nil && seed.End > r.log.End()
	if choice == takeEnd {
		if err := r.checkIsPrefix(ctx, beginsAgain || r.isForgotten); err != nil {
			return err
		}
	}
	if beginsAgain {
		if err := r.beginAgain(seed); err != nil {
			return err
		}
	}
	return r.appendRest(ctx)
}

// takeTier puts the pieces before the files of a log that has lost its tier.
func (r *regainer) takeTier(ctx context.Context) error {
	chain, end := &r.row.Chain, r.log.LocalStart()
	if end < r.row.End.Offset {
		if err := r.checkFiles(ctx, end, end+1); err != nil {
			return err
		}
	}
	var last bucket.Piece
	search := bucket.Search{
		Index: func(p bucket.Piece) (*bucket.Index, error) { return r.bucket.ReadIndex(ctx, p) },
		Visit: func(p bucket.Piece) bool { last = p; return false },
	}
	if err := search.Run(chain, end-1); err != nil {
		return err
	}
	tiered, err := digestOfRow(ctx, r.bucket, r.point, r.row, last.From, end)
	if err != nil {
		return err
	}
	return r.wait.Write(func(log *storage.Log) error {
		to := logcopy.Position{Offset: end, LastEpoch: tiered.end.LastEpoch}
		return log.Tiers().Regain(chain.Start, to, chain.PlaceAt(end, last, 0).Encode())
	})
}

// checkIsPrefix returns errOtherRecords unless the row continues the log. Within one history the last batch
// proves that. All files are compared if they are to go, or if the row may be of another history.
func (r *regainer) checkIsPrefix(ctx context.Context, comparesAll bool) error {
	local, end := r.log.LocalStart(), r.log.End()
	switch {
	case local < end && comparesAll:
		return r.checkFiles(ctx, max(local, r.row.Chain.Start), end)
	case local < end:
		return r.checkFiles(ctx, end-1, end)
	}
	tier, err := tierRow(r.row.Partition, r.log)
	if err != nil {
		return err
	}
	own, err := digestOfRow(ctx, r.bucket, r.point, tier, end-1, end)
	if errors.Is(err, bucket.ErrMissing) {
		return r.checkLastEpoch(ctx)
	} else if err != nil {
		return err
	}
	return r.checkRow(ctx, own, end-1)
}

// checkLastEpoch is checkIsPrefix for a log without files whose last piece is gone. That happens when a
// chain is replaced while the replica is away. Only the leader epoch is left to compare.
func (r *regainer) checkLastEpoch(ctx context.Context) error {
	own := storage.Receiver{Log: r.log}.Position()
	theirs, err := digestOfRow(ctx, r.bucket, r.point, r.row, own.Offset-1, own.Offset)
	if err == nil && theirs.end != own {
		return errOtherRecords
	}
	return err
}

func (r *regainer) checkFiles(ctx context.Context, from, to wire.Offset) error {
	if r.restore != nil {
		return nil // every log of the topic has begun as a copy of this row, with other leader epochs
	}
	own, err := digestOfFiles(ctx, r.log, from, to)
	if err != nil {
		return err
	}
	return r.checkRow(ctx, own, from)
}

func (r *regainer) checkRow(ctx context.Context, own *digest, from wire.Offset) error {
	theirs, err := digestOfRow(ctx, r.bucket, r.point, r.row, from, own.end.Offset)
	if err == nil && !own.matches(theirs) {
		return errOtherRecords
	}
	return err
}

func (r *regainer) beginAgain(seed *storage.Seed) error {
	return r.wait.Write(func(log *storage.Log) error {
		if seed != nil {
			return storage.Receiver{Log: log}.BeginWith(seed)
		}
		return log.TruncateFullyAndStartAt(r.row.Chain.Start)
	})
}

func (r *regainer) appendRest(ctx context.Context) error {
	isComplete := false
	visit := func(batches []byte) error {
		if !r.room.Fits(int64(len(batches))) {
			return room.ErrReserved
		}
		if r.restore != nil {
			setLeaderEpochs(batches, r.restore.note.CopyEpoch)
		}
		return r.wait.Write(func(log *storage.Log) error {
			if err := Receive(log, &r.row, batches); err != nil {
				return err
			}
			if log.End() < r.row.End.Offset {
				return nil
			}
			// The reading may still fail at a later pack, and the next try would find nothing to take.
			isComplete = true
			return Complete(log, &r.row)
		})
	}
	// Without Skip, a lost pack is an error only if it had records of this log.
	_, err := r.bucket.ReadAround(ctx, r.point, []bucket.Log{{Row: &r.row, From: r.log.End(), Visit: visit}}, nil)
	if err != nil || isComplete {
		return err
	}
	return r.wait.Write(func(log *storage.Log) error { return Complete(log, &r.row) })
}
