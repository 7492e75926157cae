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
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// tiered is a replica that is tiered or has a tier.
type tiered struct {
	*replica.Partition
	rules    *topicRules
	bytes    int64 // of its files, when the pass began
	retryAt  time.Time
	yieldAt  time.Time // when the present step leaves its turn to other replicas
	laggards laggards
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

func (s *Service) stateOf(t *tiered) replicaState {
	log := t.Log()
	return replicaState{
		localStart: log.LocalStart(), stable: t.LastStableOffset(), highWatermark: t.HighWatermark(), end: log.End(),
		bytes:    log.Size(),
		epochAt:  log.EpochAt,
		isSound:  t.CheckServesReads(wire.NoLeaderEpoch) == wire.ErrNone && log.Suspect() == "",
		follows:  t.CheckLeads(wire.NoLeaderEpoch) != wire.ErrNone,
		pressure: s.diskOf(t).pressure(),
	}
}

// dueFiles returns the ends of the segments that the local retention or the disk does not want.
func (t *tiered) dueFiles(r replicaState) ([]wire.Offset, error) {
	if !t.rules.moves {
		return nil, nil
	}
	ends, err := t.Log().Tiers().Surplus(t.rules.local, r.pressure != relaxed)
	if err != nil || len(ends) > 0 {
		return ends, err
	}
	switch judgeActive(r) {
	case sealActive:
		return nil, t.Log().Roll()
	case giveUpActive:
		return []wire.Offset{r.end}, nil
	}
	return nil, nil
}

// noteRoomOf notes what the replica can do for a disk that needs room, its own or that of a follower.
func (s *Service) noteRoomOf(t *tiered, due []wire.Offset, row *bucket.Row, r replicaState) {
	t.Tiering().MustCopy.Store(mustCopyToMakeRoom(due, r, s.bucket != nil))
	t.laggards.note(time.Now(), t.rules.moves && !r.follows && hasLaggard(s.image, t.ID), r.highWatermark)
	yielding := wire.Offset(0)
	if t.rules.moves && row.IsTiered && t.failure.Load() == nil {
		yielding = min(row.End.Offset, r.stable)
	}
	t.Tiering().Yielding.Store(int64(yielding))
}

// giveUpFiles moves the segments that are due to the tier.
func (s *Service) giveUpFiles(ctx context.Context, t *tiered) error {
	log, disk := t.Log(), s.diskOf(t)
	state := s.stateOf(t)
	ends, err := t.dueFiles(state)
	if err != nil {
		return err
	}
	var row bucket.Row
	if s.bucket != nil {
		row = s.rows[t.ID]
	}
	s.noteRoomOf(t, ends, &row, state)
	// The others do not wait for the bucket.
	ends = slices.DeleteFunc(ends, func(end wire.Offset) bool { return judgeFile(end, &row, state) == notStable })
	defer t.noteDue(ends, state.localStart)
	c := &row.Chain
	match := matchChain(c, state)
	if !match.isUsable() {
		return nil
	}
	t.Tiering().Uploaded.Store(int64(c.End.Offset))
	if c.Start > log.Start() { // an earlier leader has deleted these records, and a follower learns that from this one
		if match == isAhead {
			return nil
		}
		return t.RaiseStart(c.Start, storage.DeletedAtLeader)
	}
	if tier := log.Tiers().Remote(); tier != nil && match == agrees {
		if place, err := bucket.DecodePlace(tier.Place); err != nil || place.Chain != c.ID {
			if err := s.moveUpTo(ctx, t, c, match, tier.End, place.Index); err != nil {
				return err
			}
		}
	}
	for _, end := range ends {
		if judgeFile(end, &row, state) != mayGo || time.Now().After(t.yieldAt) {
			return nil
		}
		before := log.Size()
		if err := s.moveUpTo(ctx, t, c, match, end, s.image.Index()); err != nil {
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
	t.Tiering().Awaited.Store(int64(max(awaited, t.laggards.awaited)))
	switch {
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
func (s *Service) moveUpTo(ctx context.Context, t *tiered, c *bucket.Chain, m match, end wire.Offset, index wire.Index) error {
	log := t.Log()
	local, to := log.LocalStart(), logcopy.Position{Offset: end, LastEpoch: log.EpochAt(end - 1)}
	if m == agrees && log.EpochAt(c.End.Offset-1) != c.End.LastEpoch { // the log was cut before to was read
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
					s.worker.Progress()
				}
				if failure == nil && p.To < end && time.Now().After(t.yieldAt) {
					failure = errTurnOver
				}
			} else {
				_, failure = s.bucket.ReadIndex(ctx, p)
			}
			return failure == nil && p.To < end
		},
	}
	if err := errors.Join(search.Run(c, min(local, end-1)), failure); err != nil {
		if bucket.IsLost(err) && end > local {
			s.opts.Backup.NoteLost(t.ID, c.ID)
		}
		return err
	}
	if last.To < end && !mutant.DeleteBeforeCommit.On() {
		return fmt.Errorf("%w: no piece has offset %d", bucket.ErrMissing, end-1)
	}
	if m == isAhead {
		if err := s.checkAgreement(ctx, last, to); err != nil {
			return err
		}
	}
	return log.Tiers().MoveToTier(c.Start, to, c.PlaceAt(end, last, index).Encode())
}

// errTurnOver ends a step that has made progress, and has more to do.
var errTurnOver = errors.New("the next step goes on")

// checkAgreement returns an error unless a piece has the same leader epoch before a position as the log.
func (s *Service) checkAgreement(ctx context.Context, p bucket.Piece, at logcopy.Position) error {
	return s.bucket.ReadPiece(ctx, p, func(x *bucket.Index, batches []byte) error {
		epoch := x.EpochBefore
		for len(batches) > 0 {
			h, rest, err := batch.Next(batches)
			if err != nil {
				return err
			}
			if h.BaseOffset() >= at.Offset {
				break
			}
			epoch, batches = h.LeaderEpoch(), rest
		}
		if epoch != at.LastEpoch {
			return fmt.Errorf("%s has other records before offset %d than this replica, whose files stay until the leader has uploaded its own", p.Name(), at.Offset)
		}
		return nil
	})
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
