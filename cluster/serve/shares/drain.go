package shares

import (
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// The next leader of an ordered queue cannot know whether members still work on acquired records, and must wait until
// their locks have ended. So before a planned leader change the queue drains: it grants nothing, and the change
// waits until all that members hold is acknowledged and stored.

// mayGrant reports whether a step may acquire records. If so, a planned leader change waits for them.
func (q *queue) mayGrant(c *groupSettings, p *replica.Partition) bool {
	if !c.IsOrdered {
		return true
	}
	if p.IsTransferPending() {
		return false
	}
	q.s.mu.Lock()
	q.hasHolders = true // until the end of the step
	q.drainLocked(p)
	q.s.mu.Unlock()
	return !p.IsTransferPending() // one that was announced just now may not have waited
}

// drainLocked sets the replica whose leader change waits for the queue. With nil, none does.
func (q *queue) drainLocked(p *replica.Partition) {
	if q.dropped != wire.ErrNone {
		p = nil
	}
	if p == q.draining {
		return
	}
	if p != nil {
		p.BeginDrain()
	}
	if q.draining != nil {
		q.draining.EndDrain()
	}
	q.draining = p
}

func (q *queue) endDrainIfDoneLocked() {
	if !q.hasHolders && q.storedTicket == q.ticket {
		q.drainLocked(nil)
	}
}
