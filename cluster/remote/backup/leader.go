package backup

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/pace"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// requestLimit bounds a request to the bucket for a small object.
	requestLimit = 10 * time.Second
	// pinLimit bounds the time from the preparation of a point to the end of its upload.
	pinLimit = 2 * time.Minute
	// maxPackedTime is the age at which a chain gets a piece, however small, so that old packs can go.
	maxPackedTime = 24 * time.Hour
)

// leader is the part of the backup that copies the partitions which this broker leads.
type leader struct {
	*Service
	partitions *replica.Manager
	round      atomic.Pointer[round] // the last one that was prepared
	tieredRate pace.Limiter
	mustRegain chan struct{} // has a token when the controller has asked for the tiers of new leaders

	mu         sync.Mutex // is not held while the bucket is called
	logs       map[wire.TopicIDPartition]*ledLog
	bucket     *bucket.Bucket // nil: no point was prepared lately
	number     int64          // of the point that was prepared last
	preparedAt time.Time
	advancedAt time.Time              // when number last changed, since a point was committed
	untaken    []backupstatus.GivenUp // see noteUntaken

	tails     map[wire.TopicIDPartition]*tail
	tailFiles int
	hasTails  atomic.Bool
}

// ledLog is what a leader knows of the copy of one log.
type ledLog struct {
	row       bucket.Row // of the newest point
	isKeptOut bool
	isTiered  bool
	// awaited is the offset up to which the tiering wants pieces. catchUpTo is that after the chain was replaced, since
	// other replicas may have given up more than this one.
	awaited, catchUpTo wire.Offset
	steps              []extension // the pieces that this broker has written since, in their order
	isBusy             bool        // a piece is being written
	// isLost has the id of a chain whose newest piece cannot be read.
	isLost uint64
	// The log had the size seenBytes at the last look, and at most grownBytes that no piece has.
	seenBytes, grownBytes int64
	lookedFor             int64 // the number of the point in whose time it was last a candidate for a piece
	pointsAhead           int64 // see nextPointsAhead
}

// extension is a chain after it has got a piece.
type extension struct {
	before  bucket.Ref // the newest piece before
	chain   bucket.Chain
	isFirst bool // the chain is new
}

// chains returns the chains of the row with the pieces that were written since.
func (l *ledLog) chains() (current, next bucket.Chain) {
	current, next = l.row.Chain, l.row.Next
	for _, s := range l.steps {
		switch id := s.chain.ID; {
		case id == current.ID && s.before == current.Head:
			s.chain.Start, s.chain.LostTo = max(s.chain.Start, current.Start), current.LostTo
			current = s.chain
		case id == next.ID && s.before == next.Head:
			s.chain.Start, s.chain.LostTo = max(s.chain.Start, next.Start), next.LostTo
			next = s.chain
		case id != current.ID && id != next.ID && s.isFirst:
			next = s.chain
		}
	}
	return current, next
}

// adopt takes the row of the newest point, before the point with a number. It forgets the pieces that
// the row has, and those that are too old for a point to name them first: a sweep may have deleted them.
func (l *ledLog) adopt(row bucket.Row, number int64) {
	l.row = row
	l.steps = slices.DeleteFunc(l.steps, func(s extension) bool {
		has := func(c *bucket.Chain) bool { return c.ID == s.chain.ID && c.End.Offset >= s.chain.End.Offset }
		return s.chain.Head.Number < number-1 || has(&row.Chain) || has(&row.Next)
	})
}

// noteTiering notes what a new row means for a log that may be tiered. It is called before adopt.
func (l *ledLog) noteTiering(p *replica.Partition, row *bucket.Row) {
	log := p.Log()
	if l.isTiered = p.Settings().IsTiered || log.Tiers().Remote() != nil; l.isTiered {
		l.isKeptOut = false
		if row.Chain.ID != l.row.Chain.ID && (l.row.Chain.ID != 0 || row.Chain.IsGrafted) {
			l.catchUpTo = p.HighWatermark()
		}
	}
	// Below the local start, a new chain would name the same objects.
	if row.Chain.LostTo > log.LocalStart() {
		l.isLost = row.Chain.ID
	}
	if row.Next.LostTo > log.LocalStart() {
		row.Next = bucket.Chain{}
	}
}

func (l *leader) targetBytes() int64 { return int64(l.bucket.TargetBytes) }

// packedLimit returns how long the batches of a chain may stay in packs. It differs between chains, so
// that their pieces are spread over the day.
func (l *leader) packedLimit(c *bucket.Chain) int64 {
	half := min(maxPackedTime, l.window).Milliseconds() / 2
	return half + int64(c.ID%uint64(half))
}

// isOutdated reports whether a chain should be replaced by a new copy of its log.
func (l *leader) isOutdated(log *ledLog, c *bucket.Chain, s source, now int64) bool {
	switch hasTier := s.log.Tiers().Remote() != nil; {
	case log.isLost == c.ID, log.isTiered && c.IsOfCompacted, !s.extends(c) && (hasTier || log.awaited > 0 || now-c.Extended > l.packedLimit(c)):
		return true
	case hasTier:
		return false
	}
	inherited := c.End.CleanedTo
	if c.Head.Number == 0 {
		inherited = log.row.End.CleanedTo
	}
	// Nothing is ever removed from a chain. So a restore would be slow, and deleted keys would stay for ever.
	// If the log is not compacted any more, no cleaner would remove them after a restore either.
	return s.log.CleanedTo() > max(inherited, c.Start) &&
		(c.Bytes > 2*s.log.Size()+l.targetBytes() || now-c.Began > l.window.Milliseconds() || s.log.Options().Compaction == nil)
}

// prepare begins a round.
func (l *leader) prepare(ctx context.Context, q request) error {
	b, err := l.checkSameBucket(ctx, q)
	if err != nil {
		return err
	}
	rows, err := bucket.DecodeRows(q.Rows)
	if err != nil {
		return err
	}
	isDeleted := map[wire.TopicID]bool{}
	for _, id := range q.Deleted {
		isDeleted[id] = true
	}
	bounded, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	hasTails := q.Deleted != nil && l.Await(bounded, q.Index) == nil
	r := &round{id: q.Round, number: q.Number, bucket: b, partitions: l.partitions, spacing: l.spacing()}
	image, keptOut := l.Controller.Image(), map[string]bool{}
	l.tieredRate.SetRate(float64(l.Settings.Int(image, config.RemoteCopyRate)))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.round.Swap(nil).end()
	if q.Number != l.number {
		l.advancedAt = time.Now()
	}
	l.bucket, l.number, l.preparedAt = b, q.Number, time.Now()
	logs := make(map[wire.TopicIDPartition]*ledLog, len(rows))
	for _, row := range rows {
		p, t := l.partitions.Partition(row.Partition), l.tails[row.Partition]
		switch isDeleted := isDeleted[row.Partition.Topic]; {
		case isDeleted && !hasTails:
			continue // the next point asks again
		case isDeleted && t != nil && t.epoch == row.Epoch:
			t.log.adopt(row, q.Number)
			r.copies = append(r.copies, l.plan(t.log, t.partition, replica.Leadership{Epoch: t.epoch}, t))
			continue
		case isDeleted || p == nil:
			r.unsteady = append(r.unsteady, row.Partition)
			continue
		}
		log := l.logs[row.Partition]
		if log == nil {
			log = &ledLog{}
		}
		if _, ok := keptOut[p.Name.Topic]; !ok {
			keptOut[p.Name.Topic] = !control.InternalTopic(p.Name.Topic) && l.Settings.TopicText(image, p.Name.Topic, config.BackupEnable) == "false"
		}
		logs[row.Partition], log.isKeptOut = log, keptOut[p.Name.Topic]
		log.noteTiering(p, &row)
		log.adopt(row, q.Number)
		if leadership, ok := p.SettledLeadership(); ok && leadership.Epoch == row.Epoch {
			r.copies = append(r.copies, l.plan(log, p, leadership, nil))
		} else {
			r.unsteady = append(r.unsteady, row.Partition)
		}
	}
	l.logs = logs
	r.untaken = slices.Clone(l.untaken)
	for _, p := range l.partitions.All() {
		l.limitRemovalLocked(p)
	}
	r.expiry = time.AfterFunc(pinLimit, r.unpin)
	r.packBy = time.Now().Add(pinLimit / 2)
	l.round.Store(r)
	return nil
}

// limitRemovalLocked keeps the tombstones and markers that the backup needs, unless that has stood still for too long.
func (l *leader) limitRemovalLocked(p *replica.Partition) {
	if time.Since(l.advancedAt) > removalPatience {
		p.LimitRemoval(-1)
	} else {
		p.LimitRemoval(l.logs[p.ID].removalLimit())
	}
}

// removalLimit returns the offset from which the chains of a log still need tombstones and markers, or -1. If
// these go all the same, a new chain begins. l is nil for a follower, which may lead before the next point.
func (l *ledLog) removalLimit() wire.Offset {
	if l == nil {
		return 0
	}
	limit := wire.Offset(-1)
	_, next := l.chains()
	for _, m := range []bucket.Mark{l.row.End, l.row.Chain.End, next.End} {
		if own := max(m.Offset, m.CleanedTo); !l.isKeptOut && own > 0 && !m.IsEmpty() && (limit < 0 || own < limit) {
			limit = own
		}
	}
	return limit
}

// checkSameBucket returns this broker's bucket, if that has what the controller has written last.
func (l *leader) checkSameBucket(ctx context.Context, q request) (*bucket.Bucket, error) {
	b, err := l.openBucket()
	if err != nil {
		return nil, err
	}
	if b, err = b.WithKey(q.Key); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	if q.Parent.Number != 0 {
		_, err = b.Point(ctx, q.Parent)
	} else if d, readErr := b.Descriptor(ctx); readErr != nil {
		err = readErr
	} else if d.ID != q.Bucket {
		err = bucket.ErrNoBackup
	}
	if isAbsent(err) {
		return nil, otherBucketError(b)
	}
	return b, err
}
