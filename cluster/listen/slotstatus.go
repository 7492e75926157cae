package listen

import "github.com/kraftgo/kraftgo/cluster/measure"

// crowdPerSlot is the number of waiters for each slot from which a queue is worth a report.
const crowdPerSlot = 32

// waitingCrowd describes the clients that wait for a slot, or returns nil if they are few.
func (r *Limiter) waitingCrowd() *measure.Crowd {
	crowd := r.slots.waiters()
	if crowd.Count < crowdPerSlot*max(r.slots.size, 1) {
		return nil
	}
	// A client has no user before its handshake, so the other connections of its address stand for it.
	r.roster.mu.Lock()
	defer r.roster.mu.Unlock()
	largest, _ := r.roster.largestLocked(func(s source) bool { return !s.isHTTP && s.ip == crowd.Address })
	crowd.User = r.roster.usualUserLocked(largest)
	return &crowd
}

func (s *slots) waiters() (crowd measure.Crowd) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ip, q := range s.queues {
		count := q.begun.Len() + q.fresh.Len()
		crowd.Count += count
		if count > crowd.CountOfAddress {
			crowd.Address, crowd.CountOfAddress = ip, count
		}
	}
	return crowd
}
