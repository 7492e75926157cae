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

func (p *Partition) advanceRemovalLocked() {
	if l := p.mu.leader; l != nil && p.env.describesLogs() {
		p.log.AllowRemovalBelow(l.RemovalOffset(p.log.Compacted()))
	}
}

// RemovalWaitsFor returns the followers because of which this leader has kept expired tombstones or
// markers, and the offset up to which they must clean their logs.
func (p *Partition) RemovalWaitsFor() (followers []wire.BrokerID, offset wire.Offset) {
	offset = p.log.AwaitedRemoval()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.leader == nil || offset == 0 || !p.env.describesLogs() {
		return nil, 0
	}
	return p.mu.leader.NotCleanedTo(offset), offset
}

// describesLogs calls DescribesLogs, which may be nil.
func (e *Env) describesLogs() bool { return e.DescribesLogs != nil && e.DescribesLogs() }
