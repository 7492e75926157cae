package replica

import (
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// With durability=replicated, a leader lets a follower join the ISR as soon as it fetches from the
// high watermark. That can end a reassignment, which deletes a copy that has been on a disk for
// long. So a follower outside the ISR syncs what it has copied before it sends that fetch. It does
// so once: with a sync before each fetch, a slow disk would never catch up with a busy leader.

// copyProgress is how far a follower has come since it left the ISR, or since the leader epoch began.
type copyProgress struct {
	leaderWatermark wire.Offset // in the last response that the log agreed with
	hasResponse     bool        // false: leaderWatermark is not known
	isSynced        bool        // the log has been synced at or past leaderWatermark
}

// AwaitsSync reports whether this follower must not fetch until its log is synced. It requests that
// sync. The caller asks before each call of [Partition.NextFetch].
func (p *Partition) AwaitsSync() bool {
	if p.Settings().Durability != replication.Replicated || mutant.JoinUnsynced.On() {
		return false
	}
	p.mu.Lock()
	c, end := &p.mu.copy, p.log.End()
	mayJoin := p.mu.follower != nil && !p.mu.inSync && !c.isSynced && end >= c.leaderWatermark
	mustWait := mayJoin && p.log.Durable() < end
	if mayJoin && !mustWait {
		c.isSynced = c.hasResponse
	}
	p.mu.Unlock()
	if mustWait {
		p.log.RequestSync()
	}
	return mustWait
}

// noteResponseLocked updates the progress for the action that a leader's response requires.
func (p *Partition) noteResponseLocked(a replication.Action) {
	switch a.Kind {
	case replication.Append, replication.AppendFrom:
		p.mu.copy.leaderWatermark, p.mu.copy.hasResponse = a.HighWatermark, true
	case replication.Truncate, replication.ClearLog:
		p.mu.copy = copyProgress{}
	}
}
