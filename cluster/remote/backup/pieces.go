package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// pieceWriters is how many pieces a broker writes at a time. Each takes a buffer.
	pieceWriters = 3
	// lookInterval is the time between two searches for pieces that are due.
	lookInterval = 500 * time.Millisecond
	// removalPatience is how long tombstones and markers are kept for a backup that takes no points.
	removalPatience = time.Hour
)

// uploadPieces writes the pieces that are due, until ctx ends.
func (l *leader) uploadPieces(ctx context.Context) {
	var writers sync.WaitGroup
	defer func() {
		writers.Wait()
		l.round.Swap(nil).end()
		l.dropTails(func(wire.TopicID) bool { return true })
	}()
	slots := make(chan struct{}, pieceWriters)
	for backoff.Sleep(ctx, min(lookInterval, l.interval)) {
		due := l.candidates()
		for _, p := range due {
			backoff.Sleep(ctx, min(l.spacing(), 12*l.spacing()/time.Duration(len(due))))
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			writers.Go(func() {
				defer func() { <-slots }()
				// Other logs get their turn in the next search.
				for end := time.Now().Add(10 * lookInterval); l.writePiece(ctx, p) && time.Now().Before(end); {
				}
			})
		}
	}
}

// spacing returns the pause between two uploads of a broker that is not behind. The partitions of a topic get their pieces
// at the same time, and all at once would take the processors and the disk from the clients.
func (l *leader) spacing() time.Duration { return min(l.interval/120, 250*time.Millisecond) }

// candidates returns the partitions for which a piece may be due. It reads no file.
func (l *leader) candidates() (out []*replica.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bucket != nil && time.Since(l.advancedAt) > removalPatience && !l.mayWriteLocked() {
		for _, p := range l.partitions.All() {
			l.limitRemovalLocked(p)
		}
		l.bucket, l.logs = nil, nil
	}
	if !l.mayWriteLocked() {
		return nil
	}
	now := time.Now().UnixMilli()
	for id, log := range l.logs {
		p := l.partitions.Partition(id)
		if p == nil || log.isBusy || log.isKeptOut {
			continue
		}
		size := p.Log().Size()
		log.grownBytes += max(size-log.seenBytes, log.seenBytes-size)
		log.seenBytes = size
		c := &log.row.Chain
		isOld := c.ID != 0 && (now-c.Extended > l.packedLimit(c) && c.End.Offset < p.HighWatermark() || now-c.Began > l.window.Milliseconds() && p.Log().CleanedTo() > c.End.CleanedTo)
		if log.awaited = max(wire.Offset(p.Tiering().Awaited.Load()), log.catchUpTo); log.catchUpTo <= c.End.Offset {
			log.catchUpTo = 0
		}
		if log.grownBytes >= l.targetBytes() || log.lookedFor != l.number && (log.awaited > 0 || isOld || size >= l.targetBytes() || p.Log().AwaitedRemoval() > 0) {
			log.lookedFor, log.grownBytes = l.number, 0
			out = append(out, p)
		}
	}
	return out
}

// mayWriteLocked reports whether the controller has lately found that the bucket is this cluster's.
func (l *leader) mayWriteLocked() bool {
	return l.bucket != nil && time.Since(l.preparedAt) < 2*l.interval+pinLimit
}

// dueChain returns the chain that should get a piece now; false: none.
func (l *leader) dueChain(log *ledLog, s source) (bucket.Chain, bool) {
	current, next := log.chains()
	now := time.Now().UnixMilli()
	isDue := func(c *bucket.Chain) bool {
		backlog := s.backlog(c.End.Offset)
		log.grownBytes = max(log.grownBytes, backlog)
		return backlog >= l.targetBytes() || backlog > 0 && log.awaited > c.End.Offset
	}
	log.grownBytes = 0
	if s.extends(&next) && log.isLost != next.ID {
		return next, isDue(&next)
	}
	if s.extends(&current) && !l.isOutdated(log, &current, s, now) {
		isAwaited := s.log.AwaitedRemoval() > max(current.End.Offset, current.End.CleanedTo) && !current.End.IsEmpty()
		return current, current.End.Offset < s.end && (isDue(&current) || isAwaited || now-current.Extended > l.packedLimit(&current))
	}
	fresh := s.newChain(now)
	return fresh, fresh.ID != 0 && isDue(&fresh) // a smaller log begins its new chain in a pack
}

// writePiece writes a piece of a partition if one is due, and reports whether it has.
func (l *leader) writePiece(ctx context.Context, p *replica.Partition) bool {
	leadership, leads := p.SettledLeadership()
	s := source{p.Log(), leadership.Epoch, p.HighWatermark()}
	l.mu.Lock()
	log, b, prepared := l.logs[p.ID], l.bucket, l.number
	if !leads || log == nil || log.isBusy || log.isKeptOut || !l.mayWriteLocked() {
		l.mu.Unlock()
		return false
	}
	before, isDue := l.dueChain(log, s)
	current, next := log.chains()
	isFirst, isTiered := before.ID != current.ID && before.ID != next.ID, log.isTiered
	// Numbers must not fall along a chain: by them a sweep keeps the pieces that a lost list hides.
	number := max(prepared+1+log.pointsAhead, before.Head.Number)
	log.isBusy = isDue
	l.mu.Unlock()
	if !isDue {
		return false
	}
	before.IsOfCompacted = before.IsOfCompacted || s.log.Options().Compaction != nil
	chain, err := b.Extend(ctx, before, number, bucket.Extension{
		Fill: s.fill(&before, storage.Source{Log: s.log}), Transactions: s.transactions, Now: s.stamp(),
		ReadsBack: isTiered, OutlivesHead: s.log.Tiers().Remote() != nil && before.End.Offset <= s.log.LocalStart(),
	})
	if err == nil && isTiered {
		defer l.tieredRate.Wait(int(chain.Bytes-before.Bytes), 0, ctx.Done())
	}
	if now, _ := p.SettledLeadership(); err == nil && now != leadership {
		err = errBroken // the log may have been cut while it was read
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if log.isBusy = false; err != nil {
		if log.grownBytes = 0; bucket.IsLost(err) {
			log.isLost = before.ID
			l.Log.Error("a piece in the bucket cannot be read, so the log is copied again", "partition", p.Name, "error", err)
		} else if ctx.Err() == nil && !errors.Is(err, errBroken) {
			l.Log.Warn("could not copy a piece of a log to the bucket", "partition", p.Name, "error", err)
		}
		return false
	}
	if chain.Head == before.Head {
		return false
	}
	log.pointsAhead = nextPointsAhead(log.pointsAhead, l.number-prepared)
	chain.Extended = time.Now().UnixMilli()
	log.steps = append(log.steps, extension{before.Head, chain, isFirst})
	l.limitRemovalLocked(p)
	return true
}

// maxPointsAhead bounds how much longer than needed a piece stays. The numbers of points jump at an adoption.
const maxPointsAhead = 1000

// nextPointsAhead returns for how much later a point a log's next piece is written, after so many points have passed
// during the last one. A piece that misses its point by more than one is thrown away: see [ledLog.adopt].
func nextPointsAhead(before, passed int64) int64 {
	if passed <= 1 {
		return max(before-1, 0)
	}
	return min(max(before, 2*passed), maxPointsAhead)
}

// stamp returns the cluster's time, from which a piece without timestamps ages.
func (s source) stamp() wire.Timestamp {
	now, _ := storage.AgreedTime(s.log)
	return wire.Timestamp(now.UnixMilli())
}
