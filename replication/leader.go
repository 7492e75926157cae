package replication

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Durability is the topic's setting durability. It says which of a replica's marks counts for the
// high watermark.
type Durability uint8

// The durabilities.
const (
	Fsync      Durability = iota // the end of what was synced to disk
	Replicated                   // the end of what was appended
)

// Marks has the two offsets that say how far a replica is. End is the offset after its last record.
// Durable is the offset after its last synced record.
type Marks struct {
	End, Durable wire.Offset
}

// counted returns the mark that counts for the high watermark: Durable or End. Durable may be above
// End, since a follower's report of what it has synced can arrive before the fetch that shows its
// new end. Then End counts.
func (m Marks) counted(d Durability) wire.Offset {
	if d == Fsync && !mutant.AckBeforeSync.On() {
		return min(m.Durable, m.End)
	}
	return m.End
}

// Member is a replica in a proposed ISR, with the broker epoch of its last fetch.
type Member struct {
	Broker wire.BrokerID
	// Epoch is NoBrokerEpoch for the leader itself, and for a replica that has not fetched in this
	// leader epoch.
	Epoch wire.BrokerEpoch
}

// NoBrokerEpoch stands for an unknown broker epoch.
const NoBrokerEpoch wire.BrokerEpoch = -1

// Proposal is an ISR that the leader requests from the controller.
type Proposal struct {
	LeaderEpoch    wire.LeaderEpoch
	PartitionEpoch wire.PartitionEpoch // the epoch that the proposal is based on
	ISR            []Member            // sorted by broker
	// Synced says that all members have synced every acknowledged record, and that the leader
	// acknowledges only synced records (durability=fsync).
	Synced bool
	// Transfer confirms a pending transfer: the next leader has every acknowledged record.
	Transfer Transfer
}

// Assignment is what the metadata says about a partition that this broker leads.
type Assignment struct {
	Epoch          wire.LeaderEpoch
	PartitionEpoch wire.PartitionEpoch
	Replicas       []wire.BrokerID
	// Adding lists the replicas that a reassignment adds. The partition does not count as
	// under-replicated without them.
	Adding []wire.BrokerID
	InSync []wire.BrokerID
	// Slow lists the replicas that stay out of the ISR while it can spare them.
	Slow []wire.BrokerID
	// Full lists those of them whose disks take no new records.
	Full []wire.BrokerID
	// MinInSync is how many members the ISR needs for the high watermark to move. It comes together
	// with the ISR, since the ISR of one image with the minimum of another could allow what neither does.
	MinInSync int
	// Unconfirmed says that the metadata lists replicas that may have lost acknowledged records
	// (LastKnownELR), and that no leader has confirmed yet that the ISR has every acknowledged
	// record. Unsynced says that acknowledged records may be on no disk, though the durability is
	// fsync. In both cases the leader proposes an ISR, even an unchanged one, as soon as all
	// members of this ISR have every acknowledged record. The controller then clears LastKnownELR
	// or Unsynced.
	Unconfirmed, Unsynced bool
	// Transfer is the planned change of the leader that waits for this leader's confirmation.
	Transfer Transfer
}

// Leader is the state of a partition on its leader, in one leader epoch. When the high watermark
// rises, this is true for the new value:
//
//	high watermark <= counted mark of every member of the maximal ISR
//
// The counted mark of a replica is its Durable or its End, as [Durability] says. The maximal ISR
// has the members of the ISR in force, and those of the proposed ISR. These count too, since the
// controller may have accepted the proposal while its response is still under way (KIP-497).
//
// The high watermark never falls. So it may be above a counted mark for a while: at the start of
// the epoch, when the leader does not know the followers' marks yet, after the durability has
// changed, or after a follower's broker has registered again.
//
// The parameter now of the methods is the time on a monotonic clock. The times in [LeaderConfig]
// and in all calls must be from the same clock.
//
// One goroutine at a time may use a Leader.
type Leader struct {
	id         wire.BrokerID
	assigned   Assignment
	epochStart wire.Offset // offset of this epoch's first record
	durability Durability
	lagMax     time.Duration
	// eligible reports whether the metadata allows a broker, with this broker epoch, in an ISR: it
	// is neither fenced nor shutting down.
	eligible func(wire.BrokerID, wire.BrokerEpoch) bool

	ownMarks       Marks
	ownStart       wire.Offset // start of the leader's log at the last SetFollowerStart
	followers      map[wire.BrokerID]*progress
	proposed       []wire.BrokerID // the proposed ISR until it is settled, or nil
	nextProposalAt time.Duration   // earliest time of the next proposal; set after a refusal
	highWatermark  wire.Offset
	// acksOneEnd is the end of the records that may have been acknowledged with acks=1. These include
	// all records from before this epoch.
	acksOneEnd wire.Offset

	isDraining    func() bool
	transferSince time.Duration // when this leader has learnt of the pending transfer
}

// progress is what the leader knows of a follower. The first fetch with a newer broker epoch resets
// the fields that describe the follower's log.
type progress struct {
	brokerEpoch wire.BrokerEpoch // the follower's broker epoch in its last fetch, or NoBrokerEpoch
	marks       Marks
	// fetched says that the follower has fetched in this leader epoch, with a log that agrees with
	// the leader's.
	fetched bool
	// hasCaughtUp says that the follower has caught up at least once in this leader epoch, with its
	// present broker epoch.
	hasCaughtUp bool
	// start is where the follower's log starts, as last reported. It is 0 if the follower has not
	// reported this with its present broker epoch.
	start wire.Offset
	// compaction is what the follower has last reported with its present broker epoch.
	compaction logcopy.Compaction
	// The follower now has all records that the leader had at the time lastCaughtUp (Kafka's
	// lastCaughtUpTimeMs). This is the latest such time that the leader knows of. If there is none
	// yet, lastCaughtUp is the time when the leader began to track the follower.
	lastCaughtUp time.Duration
	// At the time pendingAt, the leader's log ended at pendingEnd. When the follower reaches
	// pendingEnd, lastCaughtUp becomes pendingAt.
	pendingEnd wire.Offset
	pendingAt  time.Duration
}

// LeaderConfig has the initial state of a Leader.
type LeaderConfig struct {
	ID            wire.BrokerID
	Assigned      Assignment
	OwnMarks      Marks       // at the start of the epoch: its first record gets offset OwnMarks.End
	HighWatermark wire.Offset // as the replica knew it before it led
	Durability    Durability
	LagMax        time.Duration // replica.lag.time.max.ms
	Eligible      func(wire.BrokerID, wire.BrokerEpoch) bool
	Now           time.Duration
	// IsDraining reports whether clients hold something that the next leader could not take over. It may be nil.
	IsDraining func() bool
}

// NewLeader returns the state at the start of a leader epoch. Every follower has the time LagMax,
// from c.Now on, to catch up.
func NewLeader(c LeaderConfig) *Leader {
	l := &Leader{
		id: c.ID, assigned: c.Assigned, epochStart: c.OwnMarks.End, durability: c.Durability, lagMax: c.LagMax,
		eligible: c.Eligible, ownMarks: c.OwnMarks, followers: map[wire.BrokerID]*progress{}, highWatermark: min(c.HighWatermark, c.OwnMarks.End),
		acksOneEnd: c.OwnMarks.End, isDraining: c.IsDraining, transferSince: c.Now,
	}
	l.trackFollowers(c.Now)
	l.advanceWatermark(c.Now)
	return l
}

// trackFollowers begins to track the progress of new followers, and drops the progress of followers
// that are not assigned any more.
func (l *Leader) trackFollowers(now time.Duration) {
	for _, id := range l.assigned.Replicas {
		if id != l.id && l.followers[id] == nil {
			l.followers[id] = &progress{brokerEpoch: NoBrokerEpoch, lastCaughtUp: now, pendingEnd: l.ownMarks.End, pendingAt: now}
		}
	}
	for id := range l.followers {
		if !slices.Contains(l.assigned.Replicas, id) {
			delete(l.followers, id)
		}
	}
}

// Epoch returns the leader epoch.
func (l *Leader) Epoch() wire.LeaderEpoch { return l.assigned.Epoch }

// CheckEpoch returns ErrNone if the leader epoch of a request is the present one, and otherwise the
// error code for the client (KIP-320). NoLeaderEpoch stands for any epoch.
func (l *Leader) CheckEpoch(epoch wire.LeaderEpoch) wire.ErrorCode {
	switch {
	case epoch == wire.NoLeaderEpoch, mutant.UnfencedFetch.On():
		return wire.ErrNone
	case epoch < l.assigned.Epoch:
		return wire.ErrFencedLeaderEpoch
	case epoch > l.assigned.Epoch:
		return wire.ErrUnknownLeaderEpoch
	}
	return wire.ErrNone
}

// EpochStart returns the offset of the first record of this leader epoch.
func (l *Leader) EpochStart() wire.Offset { return l.epochStart }

// HighWatermark returns the offset below which all records are acknowledged.
func (l *Leader) HighWatermark() wire.Offset { return l.highWatermark }

// Assigned returns the partition's newest known metadata. The caller must not change it.
func (l *Leader) Assigned() Assignment { return l.assigned }

// ProposedISR returns the ISR that was proposed and may be in force, or nil. The caller must not
// change it.
func (l *Leader) ProposedISR() []wire.BrokerID { return l.proposed }

// ReplicaCount returns the number of replicas.
func (l *Leader) ReplicaCount() int { return len(l.assigned.Replicas) }

// EnoughInSync reports whether the ISR has [Assignment.MinInSync] members.
func (l *Leader) EnoughInSync() bool { return len(l.assigned.InSync) >= l.assigned.MinInSync }

// AcksOneOffset returns the offset below which records are acknowledged to producers with acks=1.
// It depends on the leader's own log alone. [Leader.AcknowledgeOne] adds the rule for transfers.
func (l *Leader) AcksOneOffset() wire.Offset { return l.ownMarks.counted(l.durability) }

// Configure adopts the topic's settings. It reports whether the high watermark moved.
func (l *Leader) Configure(now time.Duration, d Durability) bool {
	l.durability = d
	return l.advanceWatermark(now)
}

// SetLagMax changes [LeaderConfig.LagMax].
func (l *Leader) SetLagMax(d time.Duration) { l.lagMax = d }

// UpdateAssignment adopts metadata of the same leader epoch. Metadata with an older partition epoch
// changes nothing. UpdateAssignment reports whether the high watermark moved.
func (l *Leader) UpdateAssignment(now time.Duration, a Assignment) bool {
	if a.Epoch != l.assigned.Epoch || a.PartitionEpoch < l.assigned.PartitionEpoch {
		return false
	}
	if a.PartitionEpoch > l.assigned.PartitionEpoch {
		// Either the proposed ISR is in force now, or it has an older partition epoch than the
		// metadata, so that the controller refuses it.
		l.proposed = nil
	}
	if a.Transfer.IsPending {
		// No event would repeat the confirmation of an idle partition after the pause.
		l.nextProposalAt = 0
	}
	if !l.assigned.Transfer.IsPending {
		l.transferSince = now
	}
	for id, f := range l.followers {
		if slices.Contains(l.assigned.InSync, id) && !slices.Contains(a.InSync, id) {
			// The follower's disk may have failed while its broker is still live. So the follower
			// may join again only after it has fetched again.
			f.fetched, f.hasCaughtUp = false, false
		}
	}
	l.assigned = a
	l.trackFollowers(now)
	return l.advanceWatermark(now)
}

// ProposalRefused handles a refusal of p by the controller. The caller must be certain that the
// proposed ISR will not come into force. ProposalRefused reports whether the high watermark moved.
func (l *Leader) ProposalRefused(now time.Duration, p Proposal) bool {
	if p.LeaderEpoch != l.assigned.Epoch {
		return false
	}
	isSettled := p.PartitionEpoch != l.assigned.PartitionEpoch
	if !isSettled || !l.assigned.Transfer.IsPending {
		l.nextProposalAt = now + refusedRetryInterval
	}
	if isSettled {
		return false // newer metadata has settled the proposal already
	}
	l.proposed = nil
	return l.advanceWatermark(now)
}

// refusedRetryInterval is the pause after a refused proposal. During this pause, this broker gets
// the newer metadata that explains the refusal, for example that a broker is fenced.
const refusedRetryInterval = 100 * time.Millisecond

// SetOwnMarks sets the marks of the leader's own log. It reports whether the high watermark moved.
func (l *Leader) SetOwnMarks(now time.Duration, m Marks) bool {
	l.ownMarks = m
	return l.advanceWatermark(now)
}

// FollowerFetched handles a follower's fetch from an offset on. The parameter epoch is the broker
// epoch in the fetch. The caller must have checked that the fetch has the present leader epoch, and
// that the follower's log agrees with the leader's up to this offset. FollowerFetched reports
// whether the high watermark moved. The code is ErrNone, or says why the broker is not allowed to
// follow.
func (l *Leader) FollowerFetched(now time.Duration, id wire.BrokerID, epoch wire.BrokerEpoch, offset wire.Offset) (moved bool, code wire.ErrorCode) {
	f := l.followers[id]
	switch {
	case f == nil:
		return false, wire.ErrUnknownTopicOrPartition // not a replica, by this broker's metadata
	case epoch < f.brokerEpoch:
		return false, wire.ErrStaleBrokerEpoch
	case epoch > f.brokerEpoch:
		// The broker has registered again. Its log may have lost records meanwhile.
		f.brokerEpoch, f.marks, f.fetched, f.hasCaughtUp, f.start = epoch, Marks{}, false, false, 0
		f.compaction = logcopy.Compaction{}
	}
	f.fetched = true
	if offset < f.marks.End { // the follower has truncated its log
		f.marks.Durable = min(f.marks.Durable, offset)
	}
	f.marks.End = offset
	l.updateCaughtUp(now, f)
	return l.advanceWatermark(now), wire.ErrNone
}

// SetFollowerStart sets where the log of a follower starts. The start is ignored if the follower
// has not fetched with this broker epoch. The parameter ownStart is the start of the leader's log.
func (l *Leader) SetFollowerStart(id wire.BrokerID, epoch wire.BrokerEpoch, start, ownStart wire.Offset) {
	l.ownStart = ownStart
	if f := l.followers[id]; f != nil && f.fetched && f.brokerEpoch == epoch {
		f.start = start
	}
}

// LowWatermark returns the offset below which records are deleted on all replicas that may lead
// next: those in the ISR, and those that fetch and may join it. While the ISR is smaller than
// min.insync.replicas, any replica may become eligible to lead (KIP-966), so all replicas count.
// A slow follower outside the ISR does not count. The parameter ownStart is the start of the leader's log.
func (l *Leader) LowWatermark(ownStart wire.Offset) wire.Offset {
	low := ownStart
	for id, f := range l.followers {
		if l.isLeftOut(id) {
			// The follower must not join before it has deleted what is acknowledged without it.
			l.ownStart = max(l.ownStart, ownStart)
			continue
		}
		if !l.EnoughInSync() || slices.Contains(l.assigned.InSync, id) || f.fetched && l.eligible(id, f.brokerEpoch) {
			low = min(low, f.start)
		}
	}
	return low
}

// FollowerSynced handles a follower's report that it has synced its log below an offset. The first
// result reports whether the high watermark moved. The second result, early, says that the leader
// has ignored the report, since it has received no fetch with this broker epoch yet. The caller
// must then make the follower repeat the report. By itself, the follower would report again only
// after something is written.
func (l *Leader) FollowerSynced(now time.Duration, id wire.BrokerID, epoch wire.BrokerEpoch, leaderEpoch wire.LeaderEpoch, offset wire.Offset) (moved, early bool) {
	f := l.followers[id]
	if f != nil && leaderEpoch == l.assigned.Epoch && epoch > f.brokerEpoch {
		return false, true
	}
	if f == nil || f.brokerEpoch != epoch || leaderEpoch != l.assigned.Epoch || offset <= f.marks.Durable {
		return false, false
	}
	f.marks.Durable = offset
	l.updateCaughtUp(now, f)
	return l.advanceWatermark(now), false
}

// updateCaughtUp updates f.lastCaughtUp after f.marks has changed.
func (l *Leader) updateCaughtUp(now time.Duration, f *progress) {
	counted := f.marks.counted(l.durability)
	if counted >= f.pendingEnd {
		f.hasCaughtUp = true
		f.lastCaughtUp = max(f.lastCaughtUp, f.pendingAt)
		f.pendingEnd, f.pendingAt = l.ownMarks.End, now
	}
	if counted >= l.ownMarks.End {
		f.lastCaughtUp = now
	}
}

// lags reports whether a follower last caught up more than LagMax ago, and is still behind: it
// lacks records, or it has not fetched in this leader epoch.
func (l *Leader) lags(now time.Duration, f *progress) bool {
	return (!f.fetched || f.marks.counted(l.durability) < l.ownMarks.End) && now-f.lastCaughtUp > l.lagMax
}

// mayJoin reports whether a follower outside the ISR may join it. The follower must have fetched in
// this leader epoch, have every acknowledged record, and have every record from before this epoch
// (KAFKA-7128). It must be eligible, and not lag.
//
// The follower must also have deleted what the leader has deleted. Otherwise deleted records would
// come back if this follower led next, though their deletion was acknowledged while it was outside
// the ISR.
func (l *Leader) mayJoin(now time.Duration, id wire.BrokerID, f *progress) bool {
	counted := f.marks.counted(l.durability)
	return f.fetched && !l.lags(now, f) && f.start >= l.ownStart && counted >= l.highWatermark && (counted >= l.epochStart || mutant.NoEpochStart.On()) && l.eligible(id, f.brokerEpoch)
}

// Propose returns an ISR to request from the controller. It returns nil if there is nothing to
// change or to confirm, if an earlier proposal is not settled, or if one was refused just now. The
// caller must repeat the request to the controller until [Leader.UpdateAssignment] or
// [Leader.ProposalRefused] has settled the proposal.
func (l *Leader) Propose(now time.Duration) *Proposal {
	mustConfirm := l.assigned.Unconfirmed || l.assigned.Unsynced
	if l.proposed != nil || now < l.nextProposalAt || len(l.followers) == 0 && len(l.assigned.InSync) <= 1 && !mustConfirm {
		return nil
	}
	isr := make([]wire.BrokerID, 0, len(l.assigned.Replicas))
	mustPropose := false // true: the ISR must be proposed, since it has changed or must be confirmed
	for _, id := range l.assigned.Replicas {
		f, member := l.followers[id], slices.Contains(l.assigned.InSync, id)
		switch {
		case id == l.id:
			isr = append(isr, id)
		case member && l.lags(now, f), !member && !l.mayJoin(now, id, f), l.spares(now, id):
			mustPropose = mustPropose || member
		default:
			isr = append(isr, id)
			mustPropose = mustPropose || !member
		}
	}
	synced := false
	if mustConfirm && l.haveAcknowledgedRecords(isr) {
		synced = l.durability == Fsync
		mustPropose = mustPropose || l.EnoughInSync() && (l.assigned.Unconfirmed || synced)
	}
	transfer := l.confirmedTransfer(now, isr)
	if !mustPropose && !transfer.IsPending {
		return nil
	}
	slices.Sort(isr)
	l.proposed = isr
	p := &Proposal{LeaderEpoch: l.assigned.Epoch, PartitionEpoch: l.assigned.PartitionEpoch, ISR: make([]Member, len(isr)), Synced: synced, Transfer: transfer}
	for i, id := range isr {
		p.ISR[i] = Member{id, NoBrokerEpoch}
		if f := l.followers[id]; f != nil && f.fetched {
			p.ISR[i].Epoch = f.brokerEpoch
		}
	}
	return p
}

// haveAcknowledgedRecords reports whether the counted marks of all replicas in isr are past every
// record that was acknowledged in this epoch, and past every record from before this epoch.
func (l *Leader) haveAcknowledgedRecords(isr []wire.BrokerID) bool {
	acknowledged := max(l.highWatermark, l.epochStart)
	for _, id := range isr {
		f := l.followers[id]
		if id != l.id && (f == nil || !f.fetched || f.marks.counted(l.durability) < acknowledged) {
			return false
		}
	}
	return l.ownMarks.counted(l.durability) >= acknowledged
}

// maxJoinWait limits how long the high watermark waits for a follower that is about to join the
// ISR. It is enough for a fetch and a sync.
const maxJoinWait = 500 * time.Millisecond

// isAboutToJoin reports whether a follower outside the ISR is likely to join it shortly. A follower
// that was only just added is not, since it has to copy the whole log first.
func (l *Leader) isAboutToJoin(now time.Duration, id wire.BrokerID, f *progress) bool {
	wait := min(maxJoinWait, l.lagMax)
	if slices.Contains(l.assigned.Slow, id) {
		if l.spares(now, id) || slices.Contains(l.assigned.Full, id) {
			return false
		}
		// The follower is needed, and would never reach a watermark that waits so briefly.
		wait = l.lagMax
	}
	return f.fetched && f.hasCaughtUp && now-f.lastCaughtUp <= wait && f.marks.counted(l.durability) >= l.epochStart && l.eligible(id, f.brokerEpoch)
}

// advanceWatermark raises the high watermark to the smallest counted mark in the maximal ISR, and
// reports whether it moved. It does nothing while the ISR is smaller than min.insync.replicas
// (KIP-966). The high watermark also waits for followers that are about to join. Otherwise the high
// watermark of a busy partition could stay ahead of such a follower for ever, and the follower
// could not join.
func (l *Leader) advanceWatermark(now time.Duration) bool {
	if !l.EnoughInSync() {
		return false
	}
	smallest := l.ownMarks.counted(l.durability)
	for id, f := range l.followers {
		counted := f.marks.counted(l.durability)
		if counted >= smallest {
			continue
		}
		if slices.Contains(l.assigned.InSync, id) || slices.Contains(l.proposed, id) && !mutant.NoMaximalISR.On() || l.isAboutToJoin(now, id, f) {
			smallest = counted
		}
	}
	if smallest <= l.highWatermark {
		return false
	}
	l.highWatermark = smallest
	return true
}

// WatermarkWaitsFor reports whether the high watermark waits for a follower, since the follower is
// in the maximal ISR or about to join the ISR. Such a follower must not be throttled, since
// producers wait for it.
func (l *Leader) WatermarkWaitsFor(now time.Duration, id wire.BrokerID) bool {
	f := l.followers[id]
	return f != nil && (slices.Contains(l.assigned.InSync, id) || slices.Contains(l.proposed, id) || l.isAboutToJoin(now, id, f))
}

// ReadableFollowers returns the followers from which consumers may read from an offset on. They are
// in the ISR, and their logs begin at or before the offset and do not end before it. They are
// sorted by broker.
func (l *Leader) ReadableFollowers(offset wire.Offset) []FollowerStatus {
	return slices.DeleteFunc(l.Followers(), func(f FollowerStatus) bool {
		return !f.Fetched || f.Marks.End < offset || l.followers[f.Broker].start > offset || !slices.Contains(l.assigned.InSync, f.Broker)
	})
}

// FollowerStatus is what the leader knows of a follower, for display and metrics.
type FollowerStatus struct {
	Broker       wire.BrokerID
	Marks        Marks
	Fetched      bool
	LastCaughtUp time.Duration // the follower has all records that the leader had at this time
}

// Followers returns the followers, sorted by broker.
func (l *Leader) Followers() []FollowerStatus {
	out := make([]FollowerStatus, 0, len(l.followers))
	for id, f := range l.followers {
		out = append(out, FollowerStatus{id, f.marks, f.fetched, f.lastCaughtUp})
	}
	slices.SortFunc(out, func(a, b FollowerStatus) int { return int(a.Broker) - int(b.Broker) })
	return out
}
