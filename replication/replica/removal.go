package replica

import (
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// FollowerCompacted handles a follower's report of how far its log is compacted. The report comes
// with a fetch, and is passed on after [Partition.FollowerFetchedFrom] has accepted that fetch.
func (p *Partition) FollowerCompacted(follower wire.BrokerID, epoch wire.BrokerEpoch, leaderEpoch wire.LeaderEpoch, c logcopy.Compaction) {
	if max(c.CleanedTo, c.RemovedBelow, p.log.CleanedTo()) == 0 {
		return // most logs are not compacted
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.mu.leader; l != nil && l.Epoch() == leaderEpoch {
		l.SetFollowerCompaction(follower, epoch, c)
		p.advanceRemovalLocked()
	}
}

// AdvanceRemoval raises the offset below which tombstones and markers may be removed, if this
// replica leads. It must be called before the log is cleaned: a partition without followers gets no
// reports.
func (p *Partition) AdvanceRemoval() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceRemovalLocked()
}

// LimitRemoval makes this replica, while it leads, not raise the offset below which tombstones and markers
// may be removed past an offset. It is for a copy that is no replica. -1 ends the limit.
func (p *Partition) LimitRemoval(o wire.Offset) {
	if p.removalLimit.Swap(int64(o)+1) != int64(o)+1 {
		p.noteChange()
	}
}

func (p *Partition) advanceRemovalLocked() {
	if l := p.mu.leader; l != nil {
		below := l.RemovalOffset(p.log.Compacted())
		if limit := p.removalLimit.Load(); limit > 0 {
			below = min(below, wire.Offset(limit-1))
		}
		p.log.AllowRemovalBelow(below)
	}
}

// RemovalWaitsFor returns the followers because of which this leader has kept expired tombstones or
// markers, and the offset up to which they must clean their logs.
func (p *Partition) RemovalWaitsFor() (followers []wire.BrokerID, offset wire.Offset) {
	offset = p.log.AwaitedRemoval()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.leader == nil || offset == 0 {
		return nil, 0
	}
	return p.mu.leader.NotCleanedTo(offset), offset
}
