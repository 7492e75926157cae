package replication

import (
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Response is a leader's response to a fetch, for one partition.
type Response struct {
	Code          wire.ErrorCode
	HighWatermark wire.Offset
	LogStart      wire.Offset // -1: unknown
	// Diverges says that the logs differ before the position of the fetch. DivergingEpoch is then
	// the largest epoch in the leader's log that is not above LastEpoch of that position.
	// DivergingEnd is where DivergingEpoch ends in the leader's log.
	Diverges       bool
	DivergingEpoch wire.LeaderEpoch
	DivergingEnd   wire.Offset
	RecordBytes    int // size of the complete batches in the response, in bytes
	// FirstBatchStart and FirstBatchLast are the first and the last offset of the first batch, not
	// of the whole response. FirstBatchStart lies below the leader's log start if records at the
	// beginning of this batch were deleted.
	FirstBatchStart, FirstBatchLast wire.Offset
	// Source describes the leader's log. nil: the leader has sent no description.
	Source *logcopy.Description
	// Seed is the state at the end of the leader's tier, if the position was out of range. It may be empty.
	Seed []byte
	// IsTiered says that the topic is tiered, so a follower must have all records from the leader's start on.
	IsTiered bool
}

// ActionKind is what a follower must do with a response.
type ActionKind uint8

// The kinds of action.
const (
	// Ignore means: do nothing. The log or the leader epoch has changed since the fetch was sent.
	Ignore ActionKind = iota
	// Append means: append the records, then adopt the log start and the high watermark of the
	// response. The response may have no records.
	Append
	// Truncate means: truncate the log to Offset, and fetch from there.
	Truncate
	// AppendFrom means: make the log, which is empty, begin at Offset, and then do the same as for
	// Append.
	AppendFrom
	// ClearLog means: delete all records, and make the log begin at Offset.
	ClearLog
	// Retry means: fetch again after a pause. The leader is not ready, or one of the two brokers
	// does not have the newest metadata yet.
	Retry
	// Wait means: wait for newer metadata. The broker that responded does not lead the partition,
	// or leads it in another epoch.
	Wait
	// Fail means: log an error. The response does not fit the log, so one of the two logs is wrong.
	Fail
)

// Action is an ActionKind with its arguments.
type Action struct {
	Kind          ActionKind
	Offset        wire.Offset // of Truncate, AppendFrom and ClearLog
	HighWatermark wire.Offset // of Append and AppendFrom
	LogStart      wire.Offset // of Append and AppendFrom
	// Compaction and MustStore are those of the [logcopy.Decision], for Append and AppendFrom.
	Compaction logcopy.Compaction
	MustStore  bool
	// MissesStart means that the leader misses the records from LogStart to the start of this log. After
	// Append or AppendFrom, this log must count them as missing too.
	MissesStart bool
}

// Decision returns the part of the action that changes the log.
func (a Action) Decision() logcopy.Decision {
	return logcopy.Decision{Kind: decisionKinds[a.Kind], Offset: a.Offset, Compaction: a.Compaction, MustStore: a.MustStore}
}

// decisionKinds and actionKinds translate between the kinds of the two packages.
var (
	decisionKinds = [...]logcopy.Kind{Append: logcopy.Continue, AppendFrom: logcopy.Begin, Truncate: logcopy.Truncate, ClearLog: logcopy.BeginAgain, Fail: logcopy.Fail}
	actionKinds   = [...]ActionKind{logcopy.Wait: Retry, logcopy.Continue: Append, logcopy.Begin: AppendFrom, logcopy.Truncate: Truncate, logcopy.BeginAgain: ClearLog, logcopy.Fail: Fail}
)

// Follower is the state of a partition on a follower, in one leader epoch.
//
// A follower must not report its synced offset before its log is known to agree with the leader's
// ([Follower.Validated]). Otherwise the leader would count records that the follower is about to
// remove.
//
// A suspect log may lack acknowledged records (see package storage). It is emptied as soon as the
// leader has responded in this epoch, since another broker is then known to have the records. Until
// then the leader must not count the follower as caught up. Otherwise the follower could join the
// ISR, and be elected without these records.
//
// One goroutine at a time may use a Follower.
type Follower struct {
	epoch       wire.LeaderEpoch
	mustRefetch bool // the log is suspect, and still has to be emptied
	validated   bool
	// beganEmpty means that all records of the log are from the leader of this epoch.
	beganEmpty bool
	// beganAt is the start that the leader has named for an emptied log, until the first fetch from
	// there has succeeded. 0: there is none.
	beganAt wire.Offset
}

// NewFollower returns the state at the start of a leader epoch. The parameter suspect says that the
// log must be emptied and fetched again.
func NewFollower(epoch wire.LeaderEpoch, suspect bool) *Follower {
	return &Follower{epoch: epoch, mustRefetch: suspect}
}

// Epoch returns the leader epoch.
func (f *Follower) Epoch() wire.LeaderEpoch { return f.epoch }

// Validated reports whether the log is known to agree with the leader's in this epoch.
func (f *Follower) Validated() bool { return f.validated }

// noOffset is an offset that no log has, so the leader refuses every fetch from it. Offset 0 cannot
// be used for this, since an empty log ends at 0. A leader with an empty log would accept a fetch
// from 0, and would count the follower as caught up.
const noOffset wire.Offset = -1

// FetchPosition returns the position to fetch from: p, which is the end of the follower's log, or
// noOffset while the log is suspect.
func (f *Follower) FetchPosition(p logcopy.Position) logcopy.Position {
	if f.mustRefetch {
		return logcopy.Position{Offset: noOffset, LastEpoch: wire.NoLeaderEpoch}
	}
	return p
}

// RequireRefetch makes the follower replace its whole log. It fetches nothing itself, but marks the
// log as suspect, so that the log is emptied after the leader's next response. The caller must call
// RequireRefetch if the log could not be emptied after [Follower.HandleResponse] has returned
// ClearLog, or if the caller finds damage in the log.
func (f *Follower) RequireRefetch() { f.mustRefetch, f.validated = true, false }

// HandleResponse returns what to do with the response to a fetch. The fetch was sent in the given
// leader epoch, from the position fetchedFrom. The parameter log is the follower's log as it is
// now. Package logcopy decides what happens to the log.
func (f *Follower) HandleResponse(epoch wire.LeaderEpoch, fetchedFrom logcopy.Position, r Response, log logcopy.Receiver) Action {
	if epoch != f.epoch {
		return Action{Kind: Ignore}
	}
	if f.mustRefetch {
		return f.handleWhileSuspect(r, log)
	}
	// If the two positions differ, the follower's log was truncated or appended to since the fetch
	// was sent. It may even end at the same offset again, with another last record. If the response
	// reports a divergence, this is a divergence of the old log. The follower must not truncate its
	// log for that, since the leader may already count the new records.
	if fetchedFrom != log.End && (!mutant.AnswersByOffset.On() || fetchedFrom.Offset != log.End.Offset) {
		return Action{Kind: Ignore}
	}
	switch r.Code {
	case wire.ErrNone, wire.ErrOffsetOutOfRange:
	case wire.ErrNotLeaderOrFollower, wire.ErrFencedLeaderEpoch, wire.ErrUnknownTopicID, wire.ErrUnknownTopicOrPartition:
		return Action{Kind: Wait}
	default: // for example ErrUnknownLeaderEpoch, ErrKafkaStorageError or ErrStaleBrokerEpoch
		return Action{Kind: Retry}
	}
	// A leader names a later start than its own only if it misses its oldest records.
	missesStart := r.LogStart >= 0 && r.LogStart < f.beganAt
	// The leader of a tiered partition has no other way to find out that this log has lost its tier.
	if r.IsTiered && !f.validated && r.Code == wire.ErrNone && r.LogStart >= 0 && log.Start > r.LogStart && !log.IsReliedOn && !missesStart && !log.MissesOnlyStart {
		return Action{Kind: ClearLog, Offset: r.LogStart}
	}
	log.HasOneSource = f.beganEmpty
	d := logcopy.Decide(log, logcopy.Offer{
		IsOutOfRange: r.Code == wire.ErrOffsetOutOfRange, Comparison: logcopy.Comparison{Diverges: r.Diverges, Epoch: r.DivergingEpoch, End: r.DivergingEnd},
		Start: r.LogStart, HasBatches: r.RecordBytes > 0, FirstBatchStart: r.FirstBatchStart, FirstBatchLast: r.FirstBatchLast, Source: r.Source,
	})
	action := Action{Kind: actionKinds[d.Kind], Offset: d.Offset, Compaction: d.Compaction, MustStore: d.MustStore}
	switch {
	case d.Kind == logcopy.Continue, d.Kind == logcopy.Begin:
		action.HighWatermark, action.LogStart = r.HighWatermark, r.LogStart
		f.validated, f.beganEmpty = true, f.beganEmpty || d.Kind == logcopy.Begin
		action.MissesStart, f.beganAt = missesStart, 0
	case d.Kind == logcopy.BeginAgain, r.Diverges:
		f.validated, f.beganEmpty = false, false
		if d.Kind == logcopy.BeginAgain {
			f.beganAt = d.Offset
		}
	}
	return action
}

// handleWhileSuspect handles a response while the log is suspect. The follower has fetched from
// noOffset on purpose: a broker that leads in this epoch refuses this fetch as out of range, and
// sends the start of its log. Only then is the suspect log emptied.
func (f *Follower) handleWhileSuspect(r Response, log logcopy.Receiver) Action {
	if r.Code != wire.ErrOffsetOutOfRange || r.LogStart < 0 {
		return Action{Kind: Retry}
	}
	f.mustRefetch = false
	// The leader may itself have lost records that only this log has. So it stays, and its start is copied back.
	if log.MissesOnlyStart && len(r.Seed) == 0 {
		return Action{Kind: Retry}
	}
	f.beganAt = r.LogStart
	return Action{Kind: ClearLog, Offset: r.LogStart}
}
