package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// tiered is a replica that is tiered or has a tier.
type tiered struct {
	*replica.Partition
	rules   *topicRules
	bytes   int64 // of its files, when the pass began
	retryAt time.Time
	// first is the first piece of the tier firstOf.
	first   bucket.Piece
	firstOf *storage.Tier
	// Each piece of the chain checkedChain that ends in (LocalStart, checkedTo] was read back, since its LostTo was lostTo.
	checkedChain      uint64
	checkedTo, lostTo wire.Offset

	// These are for reports.
	part        string // its name on the board of duties
	failure     atomic.Pointer[error]
	remoteBytes atomic.Int64 // of a leader's tier
	lateBytes   atomic.Int64 // of the files that are due to go
	lateSince   atomic.Int64 // when a file last went, or became due, in Unix milliseconds; 0: none is due
}

func (t *tiered) leads() bool { return t.HasSettledWatermark() }

// step does what is due for a replica.
func (s *Service) step(ctx context.Context, t *tiered) error {
	log := t.Log()
	if tier := log.Tiers().Remote(); tier != nil && t.rules.drops {
		if place, err := bucket.DecodePlace(tier.Place); err != nil || place.Index >= s.image.Index() {
			return err
		}
		s.opts.Log.Info("deleting the tiered records, since tiering was switched off", "partition", t.Name, "from", tier.Start, "to", tier.End)
		if t.leads() {
			return t.RaiseStart(tier.End, storage.DeletedWithTiering)
		}
		_, err := storage.Deleter{Log: log, Reason: storage.DeletedWithTiering}.SetLogStart(tier.End)
		return err
	}
	return errors.Join(s.giveUpFiles(ctx, t), s.retain(t))
}

// chainOf returns the chain of the newest point if that has the replica's records, and otherwise nil.
func (s *Service) chainOf(t *tiered) *bucket.Chain {
	row, log := s.rows[t.ID], t.Log()
	c, end := &row.Chain, row.Chain.End.Offset
	if s.bucket == nil || !c.HasPieces() || c.IsOfCompacted || end < log.LocalStart() || end > t.HighWatermark() || log.EpochAt(end-1) != c.End.LastEpoch ||
		t.CheckServesReads(wire.NoLeaderEpoch) != wire.ErrNone || log.Suspect() != "" {
		return nil
	}
	return c
}

// giveUpFiles moves the segments that are due to the tier.
func (s *Service) giveUpFiles(ctx context.Context, t *tiered) error {
	log, disk := t.Log(), s.diskOf(t)
	var ends []wire.Offset
	if t.rules.moves {
		var err error
		if ends, err = log.Tiers().Surplus(t.rules.local, disk.wantedBytes.Load() > 0); err != nil {
			return err
		}
		stable := t.LastStableOffset()
		ends = slices.DeleteFunc(ends, func(end wire.Offset) bool { return end > stable })
	}
	defer t.noteDue(ends, log.LocalStart())
	c := s.chainOf(t)
	if c == nil {
		return nil
	}
	t.Tiering().Uploaded.Store(int64(c.End.Offset))
	if c.Start > log.Start() { // an earlier leader has deleted these records, and a follower learns that from this one
		return t.RaiseStart(c.Start, storage.DeletedAtLeader)
	}
	if tier := log.Tiers().Remote(); tier != nil {
		if place, err := bucket.DecodePlace(tier.Place); err != nil || place.Chain != c.ID {
			if err := s.moveUpTo(ctx, t, c, tier.End, place.Index); err != nil {
				return err
			}
		}
	}
	for _, end := range ends {
		if !s.rows[t.ID].IsTiered || end > c.End.Offset && !mutant.DeleteBeforeCommit.On() {
			return nil
		}
		before := log.Size()
		if err := s.moveUpTo(ctx, t, c, end, s.image.Index()); err != nil {
			return err
		}
		disk.wantedBytes.Add(min(log.Size()-before, 0))
		if _, err := log.EmptyTrash(); err != nil {
			return err
		}
	}
	return nil
}

// noteDue notes which of the segments with these ends are still there. The log's files have begun at an offset before.
func (t *tiered) noteDue(ends []wire.Offset, before wire.Offset) {
	log, awaited := t.Log(), wire.Offset(0)
	if len(ends) > 0 && ends[len(ends)-1] > log.LocalStart() {
		awaited = ends[len(ends)-1]
	}
	switch t.Tiering().Awaited.Store(int64(awaited)); {
	case awaited == 0:
		t.lateSince.Store(0)
		t.lateBytes.Store(0)
		return
	case t.lateSince.Load() == 0 || log.LocalStart() > before:
		t.lateSince.Store(time.Now().UnixMilli())
	}
	t.lateBytes.Store(max(0, log.Size()-log.BytesFrom(awaited)))
}

// moveUpTo makes the tier end at an offset, in a chain. It first reads back the pieces that have records of the log's files.
func (s *Service) moveUpTo(ctx context.Context, t *tiered, c *bucket.Chain, end wire.Offset, index wire.Index) error {
	log := t.Log()
	local, to := log.LocalStart(), logcopy.Position{Offset: end, LastEpoch: log.EpochAt(end - 1)}
	if log.EpochAt(c.End.Offset-1) != c.End.LastEpoch { // the log was cut before to was read
		return storage.ErrLogChanged
	}
	if t.checkedChain != c.ID || t.checkedTo < local || t.lostTo != c.LostTo {
		t.checkedChain, t.checkedTo, t.lostTo = c.ID, local, c.LostTo
	}
	var last bucket.Piece
	var failure error
	search := bucket.Search{
		Index: func(p bucket.Piece) (*bucket.Index, error) { return s.bucket.ReadIndex(ctx, p) },
		Visit: func(p bucket.Piece) bool {
			if last = p; p.To > t.checkedTo && p.From < max(c.UncheckedTo, c.LostTo) { // a lost piece may be back
				if failure = s.bucket.ReadPiece(ctx, p, func(*bucket.Index, []byte) error { return nil }); failure == nil {
					t.checkedTo = p.To // a large segment may need several steps
				}
			} else {
				_, failure = s.bucket.ReadIndex(ctx, p)
			}
			return failure == nil && p.To < end
		},
	}
	if err := errors.Join(search.Run(c, min(local, end-1)), failure); err != nil {
		if bucket.IsLost(err) && end > local && t.failure.Load() != nil { // not at the first failure, which the network can cause
			s.opts.Backup.NoteLost(t.ID, c.ID)
		}
		return err
	}
	if last.To < end && !mutant.DeleteBeforeCommit.On() {
		return fmt.Errorf("%w: no piece has offset %d", bucket.ErrMissing, end-1)
	}
	return log.Tiers().MoveToTier(c.Start, to, c.PlaceAt(end, last, index).Encode())
}

// retain applies the retention to the tier of a leader. It deletes whole pieces, and only those whose sizes and times it knows.
func (s *Service) retain(t *tiered) error {
	log := t.Log()
	tier := log.Tiers().Remote()
	if tier == nil || !t.leads() {
		t.remoteBytes.Store(0)
		return nil
	}
	place, err := bucket.DecodePlace(tier.Place)
	if err != nil {
		return err
	}
	now, isAgreed := storage.AgreedTime(log)
	total, r := place.Bytes+log.Size(), t.rules
	isExpired := func(p bucket.Piece) bool {
		rest := total - min(p.BytesTo, place.Bytes) // the last piece may go on in the files
		return isAgreed && r.wholeMs >= 0 && now.UnixMilli()-int64(p.AgesFrom) > r.wholeMs || r.wholeBytes >= 0 && rest >= max(r.wholeBytes, 1)
	}
	if t.firstOf == nil || t.firstOf.Start != tier.Start || t.first.To >= t.firstOf.End && t.firstOf != tier || isExpired(t.first) {
		first, ok, err := s.opts.Reader.First(tier, isExpired)
		if err != nil {
			return err
		}
		if !ok {
			return t.RaiseStart(tier.End, storage.DeletedFromTier)
		}
		if t.first, t.firstOf = first, tier; first.From > tier.Start {
			return t.RaiseStart(first.From, storage.DeletedFromTier)
		}
	}
	t.remoteBytes.Store(max(0, place.Bytes-t.first.BytesFrom))
	return nil
}
