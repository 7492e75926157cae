package replication

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// View is the state of a replica on which the result of a fetch depends.
type View struct {
	// Role is another number after each change of the role or of the leader epoch.
	Role        uint32
	ServesReads bool
	// RemovedBelow is that of the log's [logcopy.Compaction].
	Start, LastStable, HighWatermark, End, RemovedBelow wire.Offset
	// Leader is nil unless the replica leads. Now is the time on its clock.
	Leader *Leader
	Now    time.Duration
}

// Reader is a client's position in one partition of its fetch session.
type Reader struct {
	// Role is that of the [View] in which a fetch from Offset was last served without an error.
	Role   uint32
	Offset wire.Offset
	// SentHighWatermark and SentStart are what the client has received last.
	SentHighWatermark, SentStart wire.Offset
	ReadsCommitted               bool

	// Follower is NoBroker for a consumer. The fields after it are what a follower's fetch says of it.
	Follower    wire.BrokerID
	BrokerEpoch wire.BrokerEpoch
	Start       wire.Offset
	Compaction  logcopy.Compaction
}

// MayPark reports whether fetches may skip the partition: they would have nothing for the reader, and
// would tell the leader nothing new. This one rule parks a reader, and wakes it as soon as it is false.
func (v *View) MayPark(r *Reader) bool {
	if v.Role != r.Role || !v.ServesReads || v.HighWatermark != r.SentHighWatermark {
		return false
	}
	if v.Start != r.SentStart && !mutant.LostWakeup.On() {
		return false
	}
	if r.Follower != wire.NoBroker {
		knowsRemoval := v.RemovedBelow <= r.Compaction.RemovedBelow
		return r.Offset == v.End && knowsRemoval && v.Leader != nil && v.Leader.knows(r, v.Start) && v.Leader.isAtRest(v.Now)
	}
	readable := v.HighWatermark
	if r.ReadsCommitted {
		readable = v.LastStable
	}
	return readable <= r.Offset && r.Offset <= v.End
}

// knows reports whether the leader counts a follower as caught up, and has all that its fetch says.
func (l *Leader) knows(r *Reader, ownStart wire.Offset) bool {
	f := l.followers[r.Follower]
	if f == nil || !l.isCaughtUp(f) || !f.hasCaughtUp || f.brokerEpoch != r.BrokerEpoch {
		return false
	}
	return f.marks.End == r.Offset && f.start == r.Start && f.compaction == r.Compaction && l.ownStart == ownStart
}

func (l *Leader) isCaughtUp(f *progress) bool {
	return f.fetched && f.marks.counted(l.durability) >= l.ownMarks.End
}

// isAtRest reports whether the high watermark stays and [Leader.Propose] has nothing to propose, whatever the
// time is and whichever brokers are eligible. Otherwise each fetch is an occasion to look again.
func (l *Leader) isAtRest(now time.Duration) bool {
	if l.EnoughInSync() && l.highWatermark < l.ownMarks.End { // its wait for a joining follower ends by time alone
		return false
	}
	if a := &l.assigned; l.proposed != nil || a.Unconfirmed || a.Unsynced || a.Transfer.IsPending {
		return false
	}
	for _, id := range l.assigned.Replicas {
		f := l.followers[id]
		if f == nil { // the leader
			continue
		}
		mayLeave := !l.isCaughtUp(f) || l.spares(now, id)
		mayJoin := f.fetched && f.marks.counted(l.durability) >= l.highWatermark && !l.spares(now, id)
		if isMember := slices.Contains(l.assigned.InSync, id); isMember && mayLeave || !isMember && mayJoin {
			return false
		}
	}
	return true
}

// FollowerSkipped handles a fetch that has skipped this partition at an earlier time, while the follower was
// parked. So a parked follower counts as caught up only for as long as its fetches arrive.
func (l *Leader) FollowerSkipped(at time.Duration, id wire.BrokerID, epoch wire.BrokerEpoch) {
	if f := l.followers[id]; f != nil && f.brokerEpoch == epoch {
		f.lastCaughtUp = max(f.lastCaughtUp, at)
	}
}
