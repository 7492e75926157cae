package shares

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/wire"
)

// minParkingPartitions is the size from which a session parks. A smaller one costs less to scan.
const minParkingPartitions = 16

// Conditions has what a fetch depends on, apart from its partitions and their queues.
type Conditions struct {
	Caller        auth.Caller
	Metadata      wire.Index // which has the ACLs and the group's settings
	MayServeReads bool
}

// parking lets the fetches of a session skip the queues that have delivered all records. Such a queue wakes when it
// offers records or is dropped, when the conditions change, when a request names it, and when the coordinator is to
// be asked about it. Service.mu guards a parking.
type parking struct {
	parked     map[wire.TopicIDPartition]parkedQueue
	awake      []wire.TopicIDPartition // may have duplicates, parked partitions, and some that have left the session
	conditions Conditions
	wakeups    int64
	waiter     *exchange // the fetch that waits now; nil: none does
	nextCheck  time.Time // no later than the checkAt of any parked queue; zero: there is none
}

type parkedQueue struct {
	queue   *queue
	checkAt time.Time
}

// wakeLocked ends the parking of a partition, if it is parked.
func (k *parking) wakeLocked(id wire.TopicIDPartition) {
	p, isParked := k.parked[id]
	if !isParked {
		return
	}
	delete(k.parked, id)
	delete(p.queue.parkedIn, k)
	k.awake = append(k.awake, id)
	k.wakeups++
	if k.waiter != nil {
		signal(k.waiter.wake)
	}
}

func (k *parking) wakeAllLocked() {
	for id := range k.parked {
		k.wakeLocked(id)
	}
}

func (k *parking) noteCheckLocked(at time.Time) {
	if k.nextCheck.IsZero() || at.Before(k.nextCheck) {
		k.nextCheck = at
	}
}

// wakeUncheckedLocked wakes the queues about which the coordinator is to be asked.
func (k *parking) wakeUncheckedLocked() {
	now := time.Now()
	if now.Before(k.nextCheck) {
		return
	}
	k.nextCheck = time.Time{}
	for id, p := range k.parked {
		if now.Before(p.checkAt) {
			k.noteCheckLocked(p.checkAt)
		} else {
			k.wakeLocked(id)
		}
	}
}

// findTargets adds the partitions of the session that are not parked to the targets, unless these have them.
func (e *exchange) findTargets() {
	e.conditions = e.Conditions()
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	k := &e.session.parking
	if k.conditions != e.conditions {
		k.conditions = e.conditions
		k.wakeAllLocked()
	}
	k.wakeUncheckedLocked()
	k.awake = slices.DeleteFunc(k.awake, func(id wire.TopicIDPartition) bool {
		_, isParked := k.parked[id]
		_, isInSession := slices.BinarySearchFunc(e.session.partitions, id, assignor.Compare)
		return isParked || !isInSession
	})
	slices.SortFunc(k.awake, assignor.Compare)
	k.awake, e.wakeups = slices.Compact(k.awake), k.wakeups
	known := e.targets
	for _, id := range k.awake {
		if _, isKnown := findTarget(known, id); !isKnown {
			e.targets = append(e.targets, target{Result: Result{ID: id}})
		}
	}
	if len(known) > 0 && len(e.targets) > len(known) {
		slices.SortFunc(e.targets, func(a, b target) int { return assignor.Compare(a.ID, b.ID) })
	}
}

func findTarget(sorted []target, id wire.TopicIDPartition) (int, bool) {
	return slices.BinarySearchFunc(sorted, id, func(t target, id wire.TopicIDPartition) int { return assignor.Compare(t.ID, id) })
}

// parkIdle parks the targets for which the first pass of a fetch has found nothing, and removes them from the
// targets. A later pass must not park, since it does not ask the coordinator about the queues.
func (e *exchange) parkIdle() {
	if len(e.partitions) >= minParkingPartitions {
		e.targets = slices.DeleteFunc(e.targets, func(t target) bool { return e.park(&t) })
	}
}

func (e *exchange) park(t *target) bool {
	q, k, id := t.queue, &e.session.parking, t.ID
	if q == nil || t.isReported || t.isHolder || t.Code != wire.ErrNone || t.grant.Records > 0 || !q.hasDelivered(e.settings, t.highWatermark) {
		return false
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	hasChanged := q.wakeups != t.wakeups || q.dropped != wire.ErrNone || k.conditions != e.conditions
	if hasChanged || e.fetching.Err() != nil { // the session's next fetch may have named the partition
		return false
	}
	checkAt := time.Now().Add(checkInterval)
	if q.storedTicket == q.ticket {
		checkAt = q.storedAt.Add(checkInterval)
	}
	k.noteCheckLocked(checkAt)
	if k.parked == nil {
		k.parked = map[wire.TopicIDPartition]parkedQueue{}
	}
	if q.parkedIn == nil {
		q.parkedIn = map[*parking]struct{}{}
	}
	k.parked[id], q.parkedIn[k] = parkedQueue{q, checkAt}, struct{}{}
	return true
}

// hasDelivered reports whether the queue is open, and waits for records at or past an offset.
func (q *queue) hasDelivered(c *groupSettings, end wire.Offset) (has bool) {
	q.step(c, func(wire.Timestamp) {
		q.usedAt = time.Now()
		next, ok := q.machine.Next(&c.Config)
		has = ok && next >= end
	})
	return has
}
