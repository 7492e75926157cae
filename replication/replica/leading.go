package replica

import (
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// FollowerFetched handles a follower's fetch from an offset on, in a leader epoch. The caller must
// have checked that the follower's log agrees with this log up to the offset. FollowerFetched
// returns an error code if this broker does not lead in that epoch, or if the follower's broker is
// not allowed to follow. Otherwise it returns ErrNone.
func (p *Partition) FollowerFetched(follower wire.BrokerID, epoch wire.BrokerEpoch, leaderEpoch wire.LeaderEpoch, offset wire.Offset) wire.ErrorCode {
	return p.FollowerFetchedFrom(follower, epoch, leaderEpoch, offset, 0)
}

// FollowerFetchedFrom is FollowerFetched for a follower that sent the start of its log.
func (p *Partition) FollowerFetchedFrom(follower wire.BrokerID, epoch wire.BrokerEpoch, leaderEpoch wire.LeaderEpoch, offset, start wire.Offset) wire.ErrorCode {
	p.mu.Lock()
	l := p.mu.leader
	if l == nil || leaderEpoch == wire.NoLeaderEpoch || l.CheckEpoch(leaderEpoch) != wire.ErrNone {
		p.mu.Unlock()
		return wire.ErrNotLeaderOrFollower
	}
	_, code := l.FollowerFetched(p.env.Now(), follower, epoch, offset)
	l.SetFollowerStart(follower, epoch, start, p.log.Start())
	woken := p.updateMarksLocked()
	p.mu.Unlock()
	woken.runBrief()
	return code
}

// FollowerSynced handles a follower's report that its log is synced below an offset. It returns
// true if the follower must repeat the report, since it has not fetched with this broker epoch yet.
func (p *Partition) FollowerSynced(follower wire.BrokerID, epoch wire.BrokerEpoch, leaderEpoch wire.LeaderEpoch, offset wire.Offset) (early bool) {
	woken, early := p.noteFollowerSynced(follower, epoch, leaderEpoch, offset)
	woken.runBrief()
	return early
}

// noteFollowerSynced is FollowerSynced for a caller that runs the wakeups itself.
func (p *Partition) noteFollowerSynced(follower wire.BrokerID, epoch wire.BrokerEpoch, leaderEpoch wire.LeaderEpoch, offset wire.Offset) (woken wakeups, early bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.mu.leader; l != nil {
		_, early = l.FollowerSynced(p.env.Now(), follower, epoch, leaderEpoch, offset)
		woken = p.updateMarksLocked()
	}
	return woken, early
}

// DeleteRecords deletes the records below an offset, if this broker leads the partition. It does
// not wait until the other replicas have deleted these records too. Outcome i of w is settled
// later, when the low watermark has reached the offset (see [Partition.LowWatermark]).
func (p *Partition) DeleteRecords(w *ProduceWait, i int, before wire.Offset) {
	out := &w.outcomes[i]
	leadership, code := p.deleteRecords(out, before, storage.DeletedOnRequest)
	if code != wire.ErrNone {
		w.Refuse(i, code)
		return
	}
	p.wakeFollowers()
	p.waitForMark(w, i, lowWatermark, leadership, before)
}

// wakeFollowers ends the fetches of the followers, which learn a new log start from their responses.
func (p *Partition) wakeFollowers() {
	p.mu.Lock()
	fetches := make([]*FetchWait, 0, len(p.mu.logEndWaits))
	for f := range p.mu.logEndWaits {
		fetches = append(fetches, f)
	}
	p.mu.Unlock()
	for _, f := range fetches {
		f.endWait(false)
	}
}

// deleteRecords deletes the records from this replica, if it leads. It holds roleLock, so that the
// replica does not stop leading meanwhile. The result leadership is the number of times that this
// replica has begun to lead. If this number is higher later, the replica has stopped leading in
// between.
func (p *Partition) deleteRecords(out *Outcome, before wire.Offset, reason storage.DeletionReason) (leadership int, code wire.ErrorCode) {
	p.roleLock.RLock()
	defer p.roleLock.RUnlock()
	p.mu.Lock()
	_, code = p.checkLeaderEpochLocked(wire.NoLeaderEpoch)
	leadership = p.mu.leaderships
	p.mu.Unlock()
	if code != wire.ErrNone {
		return leadership, code
	}
	if code, out.Err = (storage.Deleter{Log: p.log, Reason: reason}).SetLogStart(before); out.Err != nil && code == wire.ErrNone {
		code = wire.ErrKafkaStorageError
	}
	return leadership, code
}

// LowWatermark returns the offset below which records are deleted on all replicas that may lead
// next (see [replication.Leader.LowWatermark]). It returns -1 if this broker does not lead the
// partition.
func (p *Partition) LowWatermark() wire.Offset {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.leader == nil {
		return -1
	}
	return p.mu.leader.LowWatermark(p.log.Start())
}

// ReadableFollowers returns the followers from which consumers may read from an offset on. It
// returns none if this broker does not lead the partition.
func (p *Partition) ReadableFollowers(offset wire.Offset) []replication.FollowerStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.leader == nil {
		return nil
	}
	p.countAllSkipsLocked(p.mu.parkedFollowers)
	return p.mu.leader.ReadableFollowers(offset)
}

// HandleAlteration handles the controller's result for a proposal. If refused is true, the last
// three parameters are ignored. Otherwise they describe the partition after the change.
func (p *Partition) HandleAlteration(proposed replication.Proposal, refused bool, leaderEpoch wire.LeaderEpoch, partitionEpoch wire.PartitionEpoch, isr []wire.BrokerID) {
	p.mu.Lock()
	l := p.mu.leader
	if l == nil {
		p.mu.Unlock()
		return
	}
	// If the partition epoch is the same, the controller has changed nothing. Then the proposal was
	// meant to confirm the present ISR (see Unconfirmed and Unsynced in [replication.Assignment]),
	// but this ISR is too small for a confirmation now.
	if refused || partitionEpoch == proposed.PartitionEpoch {
		l.ProposalRefused(p.env.Now(), proposed)
	} else {
		a := l.Assigned()
		a.Epoch, a.PartitionEpoch, a.InSync = leaderEpoch, partitionEpoch, isr
		p.updateAssignmentLocked(a)
	}
	woken := p.updateMarksLocked()
	p.mu.Unlock()
	woken.run()
}

// Outdated reports whether a proposal need not be sent any more: this replica does not lead in the
// proposal's leader epoch any more, or has newer metadata than the proposal is based on.
func (p *Partition) Outdated(proposed replication.Proposal) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.mu.leader
	return l == nil || l.Epoch() != proposed.LeaderEpoch || l.Assigned().PartitionEpoch > proposed.PartitionEpoch
}

// LeaderStatus is the state of a partition that this broker leads, for metrics and display.
type LeaderStatus struct {
	Replicas, InSync, MinInSync int
	WantedInSync                int // number of all replicas except those that a reassignment adds
	Followers                   []replication.FollowerStatus
}

// LeaderStatus returns the state of the partition. The result ok is false if this broker does not
// lead it.
func (p *Partition) LeaderStatus() (s LeaderStatus, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.mu.leader
	if l == nil {
		return s, false
	}
	p.countAllSkipsLocked(p.mu.parkedFollowers)
	return LeaderStatus{
		Replicas: l.ReplicaCount(), WantedInSync: l.ReplicaCount() - len(l.Assigned().Adding), InSync: len(l.Assigned().InSync), MinInSync: l.Assigned().MinInSync, Followers: l.Followers(),
	}, true
}

// ProposedISR returns [replication.Leader.ProposedISR], or nil if this replica does not lead.
func (p *Partition) ProposedISR() []wire.BrokerID {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.leader == nil {
		return nil
	}
	return p.mu.leader.ProposedISR()
}

// GainsByTransfer is [replication.Leader.GainsByTransfer], or false if this broker does not lead.
func (p *Partition) GainsByTransfer() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.leader != nil && p.mu.leader.GainsByTransfer()
}

// IsTransferPending reports whether this broker leads, and a planned leader change waits for a follower.
func (p *Partition) IsTransferPending() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.leader != nil && p.mu.leader.Assigned().Transfer.IsPending
}

// BeginDrain makes a planned leader change wait, for a short time, until EndDrain is called.
func (p *Partition) BeginDrain() { p.drains.Add(1) }

// EndDrain must follow each call of BeginDrain. It calls no one back, so its caller may hold locks of its own.
func (p *Partition) EndDrain() {
	if p.drains.Add(-1) == 0 && p.IsTransferPending() {
		go func() {
			p.mu.Lock()
			woken := p.updateMarksLocked()
			p.mu.Unlock()
			woken.run()
		}()
	}
}
