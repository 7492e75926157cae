package replication

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// leastWithoutSlow is how many replicas stay in sync without a slow one, also where
// min.insync.replicas is 1. Latency is not worth an acknowledged record that is on one disk only.
const leastWithoutSlow = 2

// spares reports whether a follower is slow, and the ISR is large enough without the slow ones.
func (l *Leader) spares(now time.Duration, id wire.BrokerID) bool {
	if !slices.Contains(l.assigned.Slow, id) {
		return false
	}
	isMember := slices.Contains(l.assigned.InSync, id)
	sound := 0
	for _, other := range l.assigned.InSync {
		f := l.followers[other] // nil for the leader
		// A replica that is being added goes again if its move is cancelled.
		if slices.Contains(l.assigned.Adding, other) || slices.Contains(l.assigned.Slow, other) || f != nil && l.lags(now, f) {
			continue
		}
		// A member that has not fetched from this leader may be dead, so none leaves in its favour.
		if f == nil || f.fetched || !isMember {
			sound++
		}
	}
	if slices.Contains(l.assigned.Full, id) { // it would stop all writes, which a dead one does not
		return sound >= max(1, l.assigned.MinInSync)
	}
	return sound >= max(leastWithoutSlow, l.assigned.MinInSync)
}

// isLeftOut reports whether a follower is slow, and cannot lead before it has joined the ISR.
func (l *Leader) isLeftOut(id wire.BrokerID) bool {
	return slices.Contains(l.assigned.Slow, id) && l.EnoughInSync() && !slices.Contains(l.assigned.InSync, id) && !slices.Contains(l.proposed, id)
}
