package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

const (
	// A partition that has failed waits from minRetryPause to maxRetryPause, the longer the longer it has failed.
	minRetryPause = 100 * time.Millisecond
	maxRetryPause = 3 * time.Second
	// problemDelay is how long something must fail before the status says so. Elections take less.
	problemDelay = 2 * time.Second
	// windowBytes is half of what a partition may append before its replicas have acknowledged it.
	windowBytes = 8 << 20
	// holdPause is the time after which a partition looks again whether its replicas or the controller are ready.
	holdPause = 20 * time.Millisecond
)

// SilenceDelay is how long a source may send nothing below its high watermark before that is a problem.
// Tests lower it.
var SilenceDelay = 10 * time.Second

// trouble is why something fails, and since when.
type trouble struct {
	reason string
	since  time.Time // zero: nothing fails
	// isDamage says that the source has sent a damaged batch. Only a copied one ends that: the batch before
	// the damage may be verified again and again.
	isDamage bool
}

func (t *trouble) note(reason string) {
	if t.reason = reason; t.since.IsZero() {
		t.since = time.Now()
	}
}

// lasting returns the reason, or "" if it may be that of a short fault.
func (t *trouble) lasting() string {
	if time.Since(t.since) < problemDelay {
		return ""
	}
	return t.reason
}

func (t *trouble) pause() time.Duration {
	return min(max(time.Since(t.since)/2, minRetryPause), maxRetryPause)
}

// partitionCopy is a mirrored partition that this broker leads, in one leader epoch.
type partitionCopy struct {
	partition *replica.Partition
	epoch     wire.LeaderEpoch
	sourceID  wire.TopicID
	createdAt time.Time

	mu             sync.Mutex
	isReleased     bool    // nothing may be appended any more
	puller         *puller // nil: the partition waits for a route until retryAt
	route          route
	electedAt      time.Time // when the route replaced one with another leader or epoch; zero: it is the first
	retryAt        time.Time
	followsDeletes bool // of the mirror, when the route was set
	version        int  // rises when a response to an earlier fetch must be ignored

	end wire.Offset // of the log
	// isVerified says that the source's log, in the epoch of the route, is known to continue this one.
	isVerified bool
	skipTo     wire.Offset  // the source's log start, while that is at or above end; else 0
	unsure     batch.Header // a lone batch behind a gap, without its records; nil: none. See confirmPlace
	wasEmpty   bool         // the source was seen without any record, so the copy must begin at offset 0
	skippedAt  time.Time    // when skipDeleted last passed a gap; zero: never
	trouble    trouble
	isStopped  bool // trouble is that the logs do not fit
	isFinal    bool // and that is not checked again until the mirror is resumed
	isDiverged bool // nor then: see diverge

	sourceStart, sourceEnd, sourceStable wire.Offset
	earlierStable                        wire.Offset // see checkTransactions
	gapless                              offsetRange // of the log, as far as hasGapFrom has read it
	silentSince                          time.Time   // see SilenceDelay; zero: the source is not silent
	isPastEnd                            bool        // the last response had a batch above its high watermark
	confirmedAt                          time.Time   // when a cut-over last asked for the verification at confirmedEnd
	confirmedEnd                         wire.Offset
	// currentAt is a time at which the source had no record that this log lacks now; zero: none is known. It
	// becomes goalAt when the log has reached goal.
	currentAt, goalAt time.Time
	goal              wire.Offset

	// carried is the lowest offset of a group that has been copied for a repartition topic; -1: there is
	// none. It begins at 0, so nothing is trimmed until the controller has named the offsets of the groups.
	carried wire.Offset

	windowMark    wire.Offset // the replicas must have windowMark before a further window is appended
	windowBytes   int
	copiedBytes   int64
	copiedOffsets int64

	audit  auditState
	epochs sourceEpochs
	steps  stepGate // only of a schedule topic
}

func newPartitionCopy(p *replica.Partition, epoch wire.LeaderEpoch, sourceID wire.TopicID) *partitionCopy {
	c := &partitionCopy{partition: p, epoch: epoch, sourceID: sourceID, createdAt: time.Now(), end: p.Log().End(), route: route{-1, wire.NoLeaderEpoch}}
	c.epochs = sourceEpochs{last: wire.NoLeaderEpoch, noted: wire.NoLeaderEpoch, wanted: wire.NoLeaderEpoch}
	if c.end == 0 {
		c.currentAt = c.createdAt // an empty log needs no tombstone that is removed already
	}
	return c
}

// distrust makes the next fetch verify the end of the log again.
func (c *partitionCopy) distrust() {
	c.isVerified, c.skipTo, c.unsure, c.silentSince = false, 0, nil, time.Time{}
	c.end = c.partition.Log().End()
	c.earlierStable = 0  // the next leader's high watermark may still be below a marker that it has
	c.steps = stepGate{} // the source may have other steps at these offsets
	c.version++
}

// fail makes the partition look for its route again after a pause.
func (c *partitionCopy) fail(reason string) {
	if c.isStopped {
		reason = c.trouble.reason // it still holds
	}
	c.trouble.note(reason)
	c.puller, c.retryAt = nil, time.Now().Add(c.trouble.pause())
	c.distrust()
}

// failForDamage is fail for a batch that the source may still repair.
func (c *partitionCopy) failForDamage(reason string) {
	c.fail(reason)
	c.trouble.isDamage = true
}

// stop is fail for logs that do not fit. A broker with outdated metadata can make it seem so. Therefore the
// partition tries again, unless isFinal is set.
func (c *partitionCopy) stop(isFinal bool, format string, args ...any) {
	if !c.isStopped {
		c.trouble = trouble{}
	}
	c.isStopped = false
	c.fail(fmt.Sprintf(format, args...))
	if c.isStopped = true; isFinal {
		c.isFinal, c.trouble.since = true, time.Now().Add(-problemDelay)
	}
}

// fetchOffset returns the offset of the next fetch.
func (c *partitionCopy) fetchOffset() wire.Offset {
	if c.unsure != nil {
		return c.unsure.LastOffset()
	}
	if c.skipTo > 0 {
		return c.skipTo
	}
	if !c.isVerified && c.end > c.partition.Log().Start() {
		return c.end - 1
	}
	return c.end
}

// isHeld reports whether the partition must wait for its replicas, for a note in the metadata, or for its target.
func (c *partitionCopy) isHeld() bool {
	if c.windowBytes >= windowBytes {
		if c.partition.HighWatermark() < c.windowMark {
			return true
		}
		c.windowMark, c.windowBytes = c.end, 0
	}
	return c.audit.holdsCopy() || c.epochs.holdsCopy() || c.steps.holdsCopy()
}

// handleOutOfRange handles a fetch from outside the source's log, which has the offsets [start, end).
func (c *partitionCopy) handleOutOfRange(start, end wire.Offset) {
	c.sourceStart, c.sourceEnd = start, end
	switch {
	case end < c.end && c.epochs.divergence != "":
		c.diverge("the source has lost records: its log ends at offset %d, and the copy at %d. An election there has dropped them, so other records get their offsets", end, c.end)
	case end < c.end:
		c.stop(false, "the source has lost records: its log ends at offset %d, and the copy at %d", end, c.end)
	case start > c.fetchOffset():
		c.distrust() // only verify decides whether deleted records may be skipped
		c.skipTo = start
	default:
		c.fail("")
	}
}

// handleResponse appends the records of a response to a fetch that was sent at sentAt. It returns their size.
func (c *partitionCopy) handleResponse(a *kmsg.FetchResponseTopicPartition, sentAt time.Time) int {
	if code := wire.ErrorCode(a.ErrorCode); code != wire.ErrNone {
		c.fail(sourceError("read the partition", kerr.ErrorForCode(a.ErrorCode)).Error())
		return 0
	}
	c.sourceStart, c.sourceEnd, c.sourceStable = wire.Offset(max(a.LogStartOffset, 0)), wire.Offset(a.HighWatermark), wire.Offset(a.LastStableOffset)
	list, size, err := wholeBatches(a.RecordBatches, c.fetchOffset())
	if errors.Is(err, errOldFormat) {
		c.stop(true, "%v", err)
		return 0
	} else if err != nil {
		c.failForDamage(err.Error())
		return 0
	}
	// Kafka notes its high watermark before it reads. A later response has these batches again.
	for c.isPastEnd = false; len(list) > 0 && list[len(list)-1].NextOffset() > c.sourceEnd; list = list[:len(list)-1] {
		c.isPastEnd, size = true, size-len(list[len(list)-1])
	}
	list, size, isPlaceUnsure := withoutUnsurePlace(list, size, c.fetchOffset())
	if !c.confirmPlace(list, isPlaceUnsure) {
		return 0
	}
	m := replica.Mirrored{Epoch: c.epoch, End: c.end, Batches: a.RecordBatches[:size]}
	if c.sourceStart > c.end && len(list) > 0 && list[0].BaseOffset() > c.end { // it has deleted records during the fetch
		c.isVerified = false
	}
	isDoubtful := false // the source may have removed the last batch of the copy
	if !c.isVerified {
		var fits bool
		if fits, isDoubtful = c.verify(list, &m); !fits {
			return 0
		}
	}
	if len(list) > 0 && list[0].NextOffset() <= c.end { // the batch that was compared
		m.Batches, list = m.Batches[len(list[0]):], list[1:]
	}
	if len(list) > 0 && list[0].BaseOffset() < c.end {
		c.diverge("the source has other records: the copy ends at offset %d, within a batch of the source", c.end)
		return 0
	}
	if c.partition.Settings().IsSchedule {
		count, size, err := c.steps.admit(list)
		if err != nil {
			c.fail(err.Error())
			return 0
		}
		m.Batches, list = m.Batches[:size], list[:count]
	}
	if (isDoubtful || hasGap(list, max(c.end, m.Begin))) && !c.mayPassGap(isDoubtful) {
		c.distrust()
		return 0
	}
	if !c.append(m) {
		return 0
	}
	if !c.isVerified {
		c.silentSince, c.epochs.last, c.epochs.divergence = time.Time{}, c.route.epoch, ""
	}
	if c.isStopped || !c.trouble.isDamage || len(m.Batches) > 0 || c.end >= c.sourceEnd {
		c.trouble = trouble{}
	}
	c.isVerified, c.skipTo, c.isStopped = true, 0, false
	c.noteProgress(sentAt)
	return len(m.Batches)
}

// confirmPlace reports whether the batches of a response may be used. A batch whose place is unsure is not stored,
// since a mirror never truncates. The next fetch asks for its last offset instead. If that response begins with
// the same batch, it stands for the first one.
func (c *partitionCopy) confirmPlace(list []batch.Header, isUnsure bool) bool {
	switch {
	case c.unsure == nil && isUnsure:
		c.unsure = slices.Clone(list[0][:batch.HeaderSize])
		return false
	case c.unsure == nil:
		return true
	case len(list) == 0:
		return false // the response had no room for the batch, or the source is silent
	case list[0].BaseOffset() != c.unsure.BaseOffset() || list[0].CRC() != c.unsure.CRC():
		c.failForDamage(fmt.Sprintf("the source has sent two different batches for offset %d; one of them may have corrupt offsets", c.unsure.LastOffset()))
		return false
	}
	c.unsure = nil
	return true
}

// verify reports whether the batches of a response continue the log. If the log has never had a record, verify
// sets in m where it begins.
func (c *partitionCopy) verify(list []batch.Header, m *replica.Mirrored) (fits, isDoubtful bool) {
	log := c.partition.Log()
	first := c.sourceStart // the offset from which the source has all batches
	if len(list) > 0 {
		first = min(first, list[0].BaseOffset())
	}
	switch {
	case len(list) == 0 && c.sourceStart > c.end && c.sourceEnd > c.sourceStart:
		return false, false // the response had no room for the first batch, or the source is silent
	case c.epochs.divergence != "" && (len(list) > 0 && !c.endsWith(list[0]) || c.sourceEnd < c.end || c.sourceStart >= c.end):
		c.diverge("%s", c.epochs.divergence)
		return false, false
	case c.end == 0 && (first == 0 || !c.wasEmpty):
		c.wasEmpty = c.wasEmpty || c.sourceEnd == 0
		m.Begin, m.Start = first, c.sourceStart
		return true, false
	case first > c.end:
		if !c.skipDeleted(first, len(list) > 0) {
			return false, false
		}
		m.End = c.end
		return true, false
	case c.sourceEnd < c.end:
		c.fail(fmt.Sprintf("the source has acknowledged its records only up to offset %d, and the copy ends at %d", c.sourceEnd, c.end))
		return false, false
	case log.Start() == c.end:
		m.Start = c.sourceStart // which may lie within the first batch
		return true, false
	case c.sourceStart >= c.end:
		return true, false // the logs have no record in common
	case len(list) == 0:
		return false, false // the response had no room for the batch, or the source is silent
	case list[0].BaseOffset() >= c.end:
		return true, true
	}
	own, err := readBatches(log, c.end-1, c.end, 1)
	if err != nil {
		c.fail(fmt.Sprint("could not read the last batch of the copy: ", err))
		return false, false
	}
	if len(own) == 0 {
		return true, true
	}
	if text := difference(own[0], list[0]); text != "" {
		c.diverge("the source has other records: %s", text)
		return false, false
	}
	return true, false
}

// skipDeleted lets the log go on at the offset first, since the source has deleted the records before it. If the
// mirror may not do that, it stops the partition, and returns false.
//
// The markers of the open transactions may be among the deleted records. So these transactions are aborted, at
// offsets of the gap. One that goes on at the source is opened again by its next batch.
func (c *partitionCopy) skipDeleted(first wire.Offset, hasBatches bool) bool {
	log := c.partition.Log()
	if c.partition.Settings().IsSchedule { // the gap may hide that timers here were delivered or canceled
		c.stop(false, "the source has deleted the records from offset %d to %d before they were copied; delete this schedule topic here, so that its pending timers are copied again", c.end, first-1)
		return false
	}
	markers, err := abortMarkers(log, c.end)
	if !c.followsDeletes && !c.isScratch() || err != nil || c.end+wire.Offset(len(markers)) > first {
		c.stop(false, "the source has deleted the records from offset %d to %d before they were copied; with --follow-deletes, the mirror would go on without them", c.end, first-1)
		return false
	}
	if !hasBatches && c.end+wire.Offset(len(markers)) < first {
		h, err := batch.Empty(first-1, first, c.epoch)
		if markers = append(markers, h); err != nil {
			c.fail(err.Error())
			return false
		}
	}
	c.skippedAt = time.Now()
	return c.append(replica.Mirrored{Epoch: c.epoch, End: c.end, Batches: slices.Concat(markers...)})
}

// abortMarkers returns a marker for each open transaction of a log, with the offsets from end on.
func abortMarkers(log *storage.Log, end wire.Offset) (markers []batch.Header, _ error) {
	now, _ := storage.AgreedTime(log)
	for i, t := range log.OpenTransactions() {
		h, err := batch.BuildMarker(new(batch.Builder), batch.Marker{ProducerID: t.ID, ProducerEpoch: t.Epoch, CoordinatorEpoch: max(t.CoordinatorEpoch, 0)}, wire.Timestamp(now.UnixMilli()), wire.NoLeaderEpoch)
		if err != nil {
			return nil, err
		}
		h.SetBaseOffset(end + wire.Offset(i))
		markers = append(markers, h)
	}
	return markers, nil
}

// readBatches reads batches of a log, at least one if the range has any.
func readBatches(log *storage.Log, from, upTo wire.Offset, maxBytes int) ([]batch.Header, error) {
	ctx, cancel := context.WithTimeout(context.Background(), tierPatience)
	defer cancel()
	part, code, err := log.Tiers().AwaitAny(ctx, storage.Request{From: from, UpTo: upTo, MaxBytes: maxBytes, MinOneBatch: true})
	if code != wire.ErrNone {
		return nil, code
	} else if err != nil {
		return nil, err
	}
	return batchesOf(&part.Slice, from)
}

// tierPatience is how long the copy of a partition waits for its own records from the bucket. It tries again later.
const tierPatience = 2 * time.Second

// batchesOf returns the batches of a slice that was read from an offset on, and releases it.
func batchesOf(slice *storage.Slice, from wire.Offset) ([]batch.Header, error) {
	if slice.Len() == 0 {
		return nil, nil
	}
	defer slice.Release()
	records := make([]byte, slice.Len())
	if _, err := slice.ReadInto(records); err != nil {
		return nil, err
	}
	list, _, err := wholeBatches(records, from)
	if err != nil {
		return nil, fmt.Errorf("the records from offset %d on are corrupt here", from)
	}
	return list, nil
}

// append changes the log, and reports whether that has succeeded.
func (c *partitionCopy) append(m replica.Mirrored) bool {
	if m.Begin == 0 && len(m.Batches) == 0 && m.Start <= c.partition.Log().Start() {
		return true
	}
	if (m.Begin > 0 || len(m.Batches) > 0) && !c.epochs.mayAppend(c.route.epoch) {
		c.distrust()
		return false
	}
	if len(m.Batches) == 0 {
		m.Start = min(m.Start, max(m.Begin, c.end))
	}
	if err := c.partition.AppendMirrored(m); err != nil {
		c.fail(fmt.Sprint("could not append here: ", err))
		return false
	}
	end := c.partition.Log().End()
	if len(m.Batches) > 0 {
		end = lastBatch(m.Batches).NextOffset() // a record of a client must not pass for a copied one
	} else if m.Begin == 0 {
		end = c.end
	}
	c.copiedBytes, c.copiedOffsets = c.copiedBytes+int64(len(m.Batches)), c.copiedOffsets+int64(end-max(c.end, m.Begin))
	if end > c.end {
		c.silentSince, c.epochs.last = time.Time{}, c.route.epoch
	}
	c.end, c.windowBytes = end, c.windowBytes+len(m.Batches)
	return true
}

func lastBatch(batches []byte) batch.Header {
	for size := batch.Header(batches).Size(); size < len(batches); size = batch.Header(batches).Size() {
		batches = batches[size:]
	}
	return batches
}

// noteProgress is called after a response to a fetch that was sent at sentAt, also if it has left the
// partition out since nothing has changed.
func (c *partitionCopy) noteProgress(sentAt time.Time) {
	if c.end >= c.goal {
		if c.goalAt.After(c.currentAt) {
			c.currentAt = c.goalAt
		}
		c.goal, c.goalAt = c.sourceEnd, sentAt
	}
	if c.end >= c.sourceEnd {
		c.currentAt = sentAt
	}
}

// noteSilence is called after a response that had room for more records of the partition. A source that
// sends none below its end may be throttled, or wait for a slow store. Kafka before 4.0 can also have removed
// the last batches of a compacted log. Only a later batch tells these cases apart, so nothing is skipped.
func (c *partitionCopy) noteSilence() {
	if c.sourceEnd < c.end || c.isVerified && c.sourceEnd == c.end || c.steps.held != nil {
		c.silentSince = time.Time{}
	} else if c.silentSince.IsZero() {
		c.silentSince = time.Now()
	}
	if mutant.SkipSilence.On() && c.silence() != "" && c.partition.Settings().Compact && c.sourceEnd > c.end && c.mayPassGap(false) {
		if h, err := batch.Empty(c.sourceEnd-1, c.sourceEnd, c.epoch); err == nil {
			c.append(replica.Mirrored{Epoch: c.epoch, End: c.end, Batches: h})
		}
	}
}

// silence returns the problem of a partition whose source has been silent for long, or "".
func (c *partitionCopy) silence() string {
	switch {
	case c.silentSince.IsZero() || time.Since(c.silentSince) < SilenceDelay:
		return ""
	case c.isPastEnd:
		return fmt.Sprintf("the source sends a corrupt batch, with offsets past its end %d", c.sourceEnd)
	}
	return silenceText(c.fetchOffset(), c.sourceEnd, c.partition.Settings().Compact)
}

func silenceText(from, end wire.Offset, isCompacted bool) string {
	text := fmt.Sprintf("the source sends no records from offset %d on, though its log ends at %d; it may be throttled", from, end)
	if isCompacted {
		text += ". If its cleaner has removed them, write one more record to this partition there"
	}
	return text
}

// followStart deletes the records that the source has deleted, if the mirror may.
func (c *partitionCopy) followStart() {
	start := min(c.sourceStart, c.partition.HighWatermark())
	if c.partition.Settings().IsSchedule { // the steps that free these timers may not be copied yet
		start = min(start, c.partition.Log().HeldFrom())
	}
	if start <= c.partition.Log().Start() {
		return
	}
	if c.isScratch() && (c.carried >= 0 || !c.followsDeletes) {
		start = min(start, c.carried)
	} else if !c.followsDeletes {
		return
	}
	c.append(replica.Mirrored{Epoch: c.epoch, End: c.end, Start: start})
}

// needsNote reports whether the note of the partition's topic may have to change. c may be nil.
func (c *partitionCopy) needsNote() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.audit.isDue() || c.audit.isClean() || c.isDiverged || c.epochs.holdsCopy()
}

// describe adds what the copy knows to the status of its partition.
func (c *partitionCopy) describe(s *partitionStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.SourceEnd, s.IsVerified, s.IsAuditDue, s.IsAudited = c.sourceEnd, c.isVerified, c.audit.isDue(), c.audit.isClean()
	s.Problem = cmp.Or(c.trouble.lasting(), c.steps.trouble.lasting(), c.silence())
	s.AuditFailure = c.audit.failure
	if !c.skippedAt.IsZero() {
		s.MillisSinceGap = max(time.Since(c.skippedAt).Milliseconds(), 1)
	}
	if s.IsDiverged = c.isDiverged; c.epochs.holdsCopy() {
		s.SourceEpoch = new(c.epochs.wanted)
	}
	s.IsStopped = c.isStopped && c.trouble.lasting() != ""
	if c.copiedOffsets > 0 {
		s.OffsetBytes = max(c.copiedBytes/c.copiedOffsets, 1)
	} else if log := c.partition.Log(); s.End > log.LocalStart() {
		s.OffsetBytes = max(log.Size()/int64(s.End-log.LocalStart()), 1)
	}
	if !c.isVerified || c.end < c.sourceEnd {
		since := c.currentAt
		if since.IsZero() {
			since = c.createdAt
		}
		s.MillisBehind = max(time.Since(since).Milliseconds(), 1)
	}
}
