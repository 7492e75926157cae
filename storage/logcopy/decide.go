package logcopy

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Receiver is the state of a log that copies from a source.
type Receiver struct {
	Start wire.Offset
	End   Position
	Ends  EpochEnds
	Compaction
	// HasOneSource means that the log was empty when it began to copy from the present source.
	HasOneSource bool
	// IsReliedOn means that the cluster may elect this replica. Such a log is never emptied because
	// of compaction.
	IsReliedOn bool
	// TierEnd is the offset below which only a bucket has the records. The log cannot be truncated below it.
	TierEnd wire.Offset
	// MissesOnlyStart means that the log has lost its oldest files, and is otherwise intact.
	MissesOnlyStart bool
}

// Offer is a source's answer to the position of a receiver.
type Offer struct {
	// IsOutOfRange means that the position is outside the source's log.
	IsOutOfRange bool
	Comparison
	Start      wire.Offset // of the source's log; -1: unknown
	HasBatches bool
	// FirstBatchStart and FirstBatchLast are the first and the last offset of the first batch.
	// FirstBatchStart lies below Start if records at the beginning of this batch were deleted.
	FirstBatchStart, FirstBatchLast wire.Offset
	Source                          *Description // nil: the source has sent none
}

// Kind is what a receiver must do.
type Kind uint8

// The kinds of decision.
const (
	// Wait means: change nothing, and ask again later.
	Wait Kind = iota
	// Continue means: append the batches, if there are any.
	Continue
	// Begin means: make the log, which has no records, start at Offset, and then append the batches.
	Begin
	// Truncate means: truncate the log to Offset, and ask again.
	Truncate
	// BeginAgain means: delete all records, make the log start at Offset, and ask again.
	BeginAgain
	// Fail means that the offer does not fit the log, so one of the two logs is wrong.
	Fail
)

// Decision is what a receiver must do with an offer.
type Decision struct {
	Kind   Kind
	Offset wire.Offset // of Begin, Truncate and BeginAgain
	// Compaction is the receiver's state after Continue and Begin. If MustStore is set, it must be
	// durable before the batches are appended. Otherwise at most RemovedBelow has risen.
	Compaction Compaction
	MustStore  bool
}

// Decide returns what a receiver must do with the offer of a source.
func Decide(r Receiver, o Offer) Decision {
	end := r.End.Offset
	switch {
	case o.IsOutOfRange:
		return decideOutOfRange(r, o)
	case o.Diverges:
		return decideDivergence(r, o)
	case !o.HasBatches:
		if o.Source != nil && o.Source.RemovedBelow <= end {
			r.RemovedBelow = max(r.RemovedBelow, o.Source.RemovedBelow)
		}
		return Decision{Kind: Continue, Compaction: r.Compaction}
	case o.FirstBatchStart >= end:
		if r.Start == end && o.Source != nil && max(o.Source.CleanedTo, o.Source.RemovedBelow) > end {
			return begin(end, o)
		}
		return decideContinuation(r, o)
	case o.FirstBatchLast < end, r.Start != end && o.Start != end:
		return Decision{Kind: Fail} // the source sent records from before the position
	case r.Start == end && o.Start >= end:
		// The source starts in the middle of a batch. The receiver appends the whole batch, since
		// batches are never split.
		return begin(o.FirstBatchStart, o)
	}
	// The receiver ends within a batch of the source. If it has records, the logs diverge. The
	// source has not reported that, since it has deleted the epochs that would show it. If it is
	// empty, it has its start from another source, or the offset of the batch is damaged.
	return Decision{Kind: BeginAgain, Offset: max(o.Start, 0)}
}

// begin returns the decision for an empty receiver, which inherits the state of its source.
func begin(at wire.Offset, o Offer) Decision {
	d := Decision{Kind: Begin, Offset: at}
	if o.Source != nil {
		d.Compaction, d.MustStore = o.Source.Compaction, max(o.Source.CleanedTo, o.Source.RemovedBelow) > 0
	}
	return d
}

// decideContinuation decides whether a receiver that agrees with the source may append its batches.
func decideContinuation(r Receiver, o Offer) Decision {
	if o.Source == nil {
		return Decision{Kind: Continue, Compaction: r.Compaction}
	}
	end, source, own := r.End.Offset, o.Source, r.Compaction
	if own.CleanedTo > end && source.EpochAt(own.CleanedTo-1) != own.CleanedEpoch {
		own.CleanedTo = end // an unclean election has replaced the history for which it held
	}
	removed := source.RemovedBelow
	if r.HasOneSource {
		// Above its CleanedTo, the source has removed nothing since the receiver began. Without
		// this exception, a source that is cleaned less far than RemovedBelow could not be copied.
		removed = min(removed, source.CleanedTo)
	}
	if !MayContinue(end, own.CleanedTo, removed) {
		if r.IsReliedOn {
			// A replica that may be elected has all records below RemovedBelow. So the receiver's
			// metadata is outdated.
			return Decision{Kind: Wait}
		}
		return Decision{Kind: BeginAgain, Offset: source.Start}
	}
	if least := max(source.CleanedTo, end); least < own.CleanedTo {
		own.CleanedTo, own.CleanedEpoch = least, source.EpochAt(least-1)
	}
	own.RemovedBelow = max(min(own.RemovedBelow, end), source.RemovedBelow)
	mustStore := own.CleanedTo != r.CleanedTo || own.RemovedBelow != r.RemovedBelow && max(own.RemovedBelow, r.RemovedBelow) > end
	return Decision{Kind: Continue, Compaction: own, MustStore: mustStore}
}

// MayContinue reports whether a copy needs none of the tombstones and markers that its source may
// have removed below the offset removedBelow. The copy has all records below end, and is cleaned up
// to cleanedTo.
func MayContinue(end, cleanedTo, removedBelow wire.Offset) bool {
	return removedBelow <= max(end, cleanedTo) || mutant.ContinueAfterRemoval.On()
}

// decideOutOfRange decides for a position outside the source's log. The position is below the
// source's start if retention has deleted records that the receiver lacks. It is past the source's
// end only if the receiver is empty: if it had records, the source would have reported a
// divergence. In both cases the receiver begins again.
func decideOutOfRange(r Receiver, o Offer) Decision {
	if o.Start >= 0 && (o.Start > r.End.Offset || r.End.LastEpoch == wire.NoLeaderEpoch) {
		return Decision{Kind: BeginAgain, Offset: o.Start}
	}
	return Decision{Kind: Wait}
}

// decideDivergence returns how far to truncate the receiver (KIP-101, KIP-279). From the offset of
// the truncation on, the two logs are known to differ. If the receiver has the diverging epoch too,
// this offset is the lower of the two offsets where this epoch ends in the two logs. Otherwise it
// is the end of the largest epoch below the diverging one in the receiver's log, and the next offer
// continues the search from there.
func decideDivergence(r Receiver, o Offer) Decision {
	truncateTo := o.End
	epoch, ownEnd := r.Ends(o.Epoch)
	switch {
	case mutant.PlainEpochLookup.On():
	case epoch == wire.NoLeaderEpoch: // no epoch of the receiver can agree
		truncateTo = r.Start
	case epoch == o.Epoch:
		truncateTo = min(truncateTo, ownEnd)
	default:
		truncateTo = ownEnd
	}
	switch {
	case truncateTo >= r.End.Offset:
		// The source reported that the logs differ before the receiver's end. But the epochs of the
		// logs agree up to this end. So one of the two logs is wrong.
		return Decision{Kind: Fail}
	case truncateTo < r.TierEnd:
		return Decision{Kind: BeginAgain, Offset: max(o.Start, 0)}
	case r.Start < o.Start && truncateTo <= o.Start:
		// The source has deleted all records that the truncated log would keep. That log might end
		// within the batch in which the source starts, and then this batch could not be appended.
		return Decision{Kind: BeginAgain, Offset: o.Start}
	case truncateTo < r.CleanedTo && truncateTo > r.Start && !r.IsReliedOn && o.Start >= 0:
		// The truncated log would lack the records that the cut ones have replaced, or keep records
		// whose tombstones are cut off and gone at the source.
		return Decision{Kind: BeginAgain, Offset: o.Start}
	}
	return Decision{Kind: Truncate, Offset: truncateTo}
}
