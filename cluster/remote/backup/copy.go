package backup

import (
	"errors"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// portionBytes is how much of a log is read at once.
const portionBytes = 1 << 20

var errBroken = errors.New("the log does not continue its copy in the bucket")

// appender reads checked batches: it is a [storage.Source] or a [storage.Pin].
type appender interface {
	Append(b []byte, from wire.Offset, maxBytes int, upTo wire.Offset, d *logcopy.Description) ([]byte, error)
}

// source is the log of a leader, up to a high watermark.
type source struct {
	log   *storage.Log
	epoch wire.LeaderEpoch
	end   wire.Offset
}

// continues reports whether a chain that has come to a mark can go on from this log.
func (s source) continues(c *bucket.Chain, m bucket.Mark) bool {
	// After an unclean election, the log may have new records below the chain's start, which no reader would get.
	if c.ID == 0 || m.Offset < max(s.log.LocalStart(), c.Start) || m.Offset > s.end {
		return false
	}
	if m.IsEmpty() {
		return m.Offset == s.log.Start()
	}
	now := s.log.Compacted()
	if c.Epoch == s.epoch { // see HasOneSource in [logcopy.Receiver]
		now.RemovedBelow = min(now.RemovedBelow, now.CleanedTo)
	}
	// As in [logcopy.Decide], or fill would refuse the chain in every point. A restored log lacks the epochs whose batches were all removed.
	cleanedTo := m.CleanedTo
	if cleanedTo > m.Offset && s.epochAt(cleanedTo-1, now) != m.CleanedEpoch {
		cleanedTo = m.Offset
	}
	return logcopy.Compare(m.Position, s.log.EpochEndOffset) == logcopy.Comparison{} && logcopy.MayContinue(m.Offset, cleanedTo, now.RemovedBelow)
}

// epochAt returns what [logcopy.Description.EpochAt] does for the log with a state of compaction.
func (s source) epochAt(o wire.Offset, c logcopy.Compaction) wire.LeaderEpoch {
	if o == c.CleanedTo-1 && c.CleanedTo > s.log.End() {
		return c.CleanedEpoch
	}
	return s.log.EpochAt(o)
}

// extends reports whether a chain can get a further piece from this log.
func (s source) extends(c *bucket.Chain) bool {
	return s.continues(c, c.End) && (c.Head.Number == 0 || c.HasPieces())
}

// backlog returns about how many bytes the log has from an offset on.
func (s source) backlog(from wire.Offset) int64 {
	if from >= s.end {
		return 0
	}
	return s.log.BytesFrom(from)
}

// newChain returns an empty chain at the start of the log, or one with the pieces of its tier.
func (s source) newChain(now int64) bucket.Chain {
	tier, err := tierRow(wire.TopicIDPartition{}, s.log)
	if err != nil {
		return bucket.Chain{} // no log continues it, so the row stays, and says that it is behind
	}
	if c := tier.Chain; tier.IsTiered {
		c.ID, c.Epoch, c.Began, c.Extended, c.IsGrafted = bucket.NewID(), s.epoch, now, now, true
		return c
	}
	start := min(s.log.Start(), s.end)
	return bucket.Chain{ID: bucket.NewID(), Start: start, Epoch: s.epoch, End: bucket.EmptyAt(start), Began: now, Extended: now}
}

// transactions is for [bucket.Extension].
func (s source) transactions(from, to wire.Offset) ([]format.AbortedEntry, wire.Offset, error) {
	stable := s.log.LastStableOffset(s.end)
	aborted, err := s.log.Tiers().AbortedEntries(from, to)
	if t := s.log.Tiers().Remote(); t != nil && t.End > from { // markers may have gone with their files
		err = errBroken
	}
	return aborted, stable, err
}

// fill returns the function that copies from the log for a chain, by the rule of package logcopy. The
// caller has checked that the log continues the chain.
func (s source) fill(c *bucket.Chain, from appender) bucket.Fill {
	var d logcopy.Description
	return func(b []byte, limit int, at bucket.Mark) (_ []byte, _ bucket.Mark, err error) {
		for limit += len(b); len(b) < limit && at.Offset < s.end; {
			before := len(b)
			if b, err = from.Append(b, at.Offset, min(portionBytes, limit-before), s.end, &d); err != nil || len(b) == before {
				return b[:before], at, err
			}
			first := batch.Header(b[before:])
			copied := logcopy.Receiver{Start: -1, End: at.Position, Compaction: at.Compaction, HasOneSource: c.Epoch == s.epoch}
			if at.IsEmpty() {
				copied.Start = at.Offset
			}
			decision := logcopy.Decide(copied, logcopy.Offer{Start: d.Start, HasBatches: true, FirstBatchStart: first.BaseOffset(), FirstBatchLast: first.LastOffset(), Source: &d})
			if decision.Kind != logcopy.Continue && decision.Kind != logcopy.Begin {
				return b[:before], at, errBroken
			}
			at.Compaction = decision.Compaction
			for rest := b[before:]; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
				at.Position = logcopy.Position{Offset: batch.Header(rest).NextOffset(), LastEpoch: batch.Header(rest).LeaderEpoch()}
			}
		}
		return b, at, nil
	}
}
