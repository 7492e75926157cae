package shares

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// A record must cost the same however many members wait. So only the queue watches its log, and offers its records
// to one waiting fetch. After its pass, that fetch has them offered to the next one, if some are left.

// setWaiting says whether the member counts as one that waits for work. It does so also while it is awake to
// look for some.
func (e *exchange) setWaiting(isWaiting bool) {
	if e.isWaiting == isWaiting {
		return
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	e.isWaiting = isWaiting
	fetches := e.s.waiting[e.Group]
	if !isWaiting {
		if delete(fetches, e); len(fetches) == 0 {
			delete(e.s.waiting, e.Group)
		}
	} else if fetches == nil {
		e.s.waiting[e.Group] = map[*exchange]struct{}{e: {}}
	} else {
		fetches[e] = struct{}{}
	}
}

// waitingFor returns the members of a group that wait for the records of a partition. In an ordered group, it
// leaves out those that fetch ahead while they work on other records.
func (s *Service) waitingFor(group string, id wire.TopicIDPartition) (members []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range s.waiting[group] {
		if _, has := slices.BinarySearchFunc(e.partitions, id, assignor.Compare); has && !e.session.budget.IsBusy() {
			members = append(members, e.Member)
		}
	}
	return members
}

// wait returns when a partition may have records for the fetch, or after a time.
func (e *exchange) wait(timeout time.Duration) {
	e.s.mu.Lock()
	e.wake = make(chan struct{}, 1)
	wake, k := e.wake, &e.session.parking
	if e.fetching.Err() == nil { // otherwise the session's next fetch may be waiting
		if k.waiter = e; k.wakeups != e.wakeups {
			signal(wake)
		}
	}
	if e.MaxWait > 0 && e.takeSummonsLocked() { // a fetch that is late already waits for a queue to open
		signal(wake)
	}
	for i := range e.targets {
		t := &e.targets[i]
		if t.queue != nil && !t.queue.addWaiterLocked(e, t) {
			signal(wake)
		}
		if t.pending != nil {
			defer context.AfterFunc(t.pending, func() { signal(wake) })()
		}
	}
	e.s.mu.Unlock()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	case <-e.fetching.Done():
	case <-e.s.ctx.Done():
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	if e.isSummoned {
		e.MaxWait = 0
	}
	if k.waiter == e {
		k.waiter = nil
	}
	for i := range e.targets {
		if t := &e.targets[i]; t.waiter != nil {
			t.queue.waiters.Remove(t.waiter)
			delete(t.queue.patientHolders, e)
			t.waiter = nil
		}
	}
}

// waiter is a fetch that waits for a queue.
type waiter struct {
	*exchange
	seenWakeups int64
}

// addWaiterLocked returns false if the queue has changed since the fetch has looked at it.
func (q *queue) addWaiterLocked(e *exchange, t *target) bool {
	if q.wakeups != t.wakeups || q.dropped != wire.ErrNone {
		return false
	}
	t.waiter = q.waiters.PushBack(waiter{e, t.wakeups})
	if t.isHolder && !t.isImpatient {
		if q.patientHolders == nil {
			q.patientHolders = map[*exchange]struct{}{}
		}
		q.patientHolders[e] = struct{}{}
	}
	return true
}

// offerLocked wakes one fetch that has not seen the queue's last change, if there are records for it.
func (q *queue) offerLocked() {
	if q.ready == 0 || q.dropped != wire.ErrNone {
		return
	}
	// The first waiter has waited longest. If it has seen the change, all have.
	if first := q.waiters.Front(); first != nil && first.Value.(waiter).seenWakeups != q.wakeups {
		q.waiters.Remove(first).(waiter).takeOfferLocked(q)
		return
	}
	for k := range q.parkedIn {
		if k.waiter != nil {
			k.waiter.takeOfferLocked(q)
			k.wakeLocked(q.id)
			return
		}
	}
	for k := range q.parkedIn { // whichever of these fetches next must find the records
		k.wakeLocked(q.id)
	}
	q.s.summonLocked(q.group.id, q.ready)
}

func (e *exchange) takeOfferLocked(q *queue) {
	e.offers = append(e.offers, q)
	signal(e.wake)
}

// passOffersOn is called after each pass, and at the end of a fetch.
func (e *exchange) passOffersOn() {
	if len(e.offers) == 0 { // only a fetch within wait gets offers
		return
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	for _, q := range e.offers {
		q.offerLocked()
	}
	e.offers = e.offers[:0]
}

// wakeAllLocked wakes all fetches that wait for the queue.
func (q *queue) wakeAllLocked() {
	q.wakeups++
	for w := q.waiters.Front(); w != nil; w = w.Next() {
		signal(w.Value.(waiter).wake)
	}
	for k := range q.parkedIn {
		k.wakeLocked(q.id)
	}
}

// wakeHoldersLocked makes the waiting members that hold records ask for their [share.Queue.Patience] again.
func (q *queue) wakeHoldersLocked() {
	for e := range q.patientHolders {
		signal(e.wake)
	}
	q.patientHolders = nil
}

// watchLog makes sure that the queue learns when a replica's high watermark passes an offset, or when it does not
// lead any more. The caller has the queue's turn.
func (q *queue) watchLog(p *replica.Partition, highWatermark wire.Offset) {
	q.s.mu.Lock()
	if q.watch != nil && q.watched == p || q.dropped != wire.ErrNone {
		q.s.mu.Unlock()
		return
	}
	q.endWatchLocked()
	var w *replica.FetchWait
	onChange := func() {
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		if q.watch == w {
			q.watch, q.ready = nil, max(q.ready, 1) // only a step can tell, and the next one watches again
			q.wakeups++
			q.offerLocked()
		}
	}
	w = replica.NewFetchWait(true, onChange)
	q.watch, q.watched = w, p
	q.s.mu.Unlock()
	if w.Watch(p, highWatermark); !w.Start(idleTimeout) {
		onChange()
	}
}

func (q *queue) endWatchLocked() {
	if q.watch != nil {
		q.watch.Cancel()
		q.watch = nil
	}
}
