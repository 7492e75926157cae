package shares

import (
	"cmp"
	"context"
	"time"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	// openWait is how long a fetch without records waits for the state of a partition, even if the client
	// asks for less.
	openWait = 2 * time.Second
	// checkInterval is how often the coordinator is asked whether the state of a fetched queue was reset.
	checkInterval = 5 * time.Second
)

// attempt is the result of one pass over the partitions of a fetch.
type attempt struct {
	hasRecords bool
	isOpening  bool // a queue waits for its state
	hasMore    bool // a log was not read to its end
	hasError   bool // the client must learn of an error at once
	// patience is the least [share.Queue.Patience] of the queues; 0: none has one.
	patience time.Duration
}

// fetch acquires records, and waits until there are some, or the time is over.
func (e *exchange) fetch(added map[wire.TopicIDPartition]bool) {
	began := time.Now()
	defer e.passOffersOn()
	defer e.setWaiting(false)
	e.checkStates(e.targets, added)
	for isFirst := true; ; isFirst = false {
		isLate := time.Since(began) >= e.MaxWait
		a := e.acquire(e.targets, isLate)
		if isFirst {
			e.parkIdle()
		}
		e.s.store(e.Group)
		if a.hasRecords {
			e.setWaiting(false)
		}
		e.passOffersOn()
		if a.hasRecords && (e.confirm(e.targets) || e.storing.Err() != nil) || a.hasError {
			return
		}
		wait := e.MaxWait - time.Since(began)
		if a.isOpening || a.hasRecords || a.hasMore {
			wait = max(wait, openWait-time.Since(began))
		}
		if a.patience > 0 {
			wait = min(wait, a.patience-time.Since(began))
		}
		if (isLate || a.patience > 0) && wait <= 0 || e.fetching.Err() != nil || e.s.ctx.Err() != nil {
			return
		}
		if !a.hasMore && !a.hasRecords && wait > 0 {
			e.setWaiting(true)
			e.wait(wait)
		}
		if e.fetching.Err() != nil {
			return
		}
		if e.storing != nil { // the wait for records does not count
			e.endStoring()
			e.storing = nil
		}
		e.findTargets()
		e.settings = e.s.settingsOf(e.Group)
	}
}

// checkStates asks the coordinator whether the states are still the group's. That writes nothing. Without
// it, a queue that has delivered all records would never learn of a reset. Members come after a reset, so
// the fetch waits for the answer for the partitions that are new in its session.
func (e *exchange) checkStates(targets []target, added map[wire.TopicIDPartition]bool) {
	now, tickets := time.Now(), map[*queue]int64(nil)
	e.s.mu.Lock()
	for i := range targets {
		q := e.s.findLocked(e.Group, targets[i].ID)
		if q == nil || q.storedTicket != q.ticket {
			continue
		}
		if added[targets[i].ID] || now.Sub(q.storedAt) >= checkInterval {
			q.drawTicketLocked()
		}
		if added[targets[i].ID] {
			if tickets == nil {
				tickets = map[*queue]int64{}
			}
			tickets[q] = q.ticket
		}
	}
	e.s.mu.Unlock()
	if tickets == nil {
		return
	}
	e.s.store(e.Group)
	ctx, cancel := context.WithTimeout(e.Connection, openWait)
	defer cancel()
	for q, ticket := range tickets {
		q.awaitStored(ctx, ticket)
	}
}

// acquire makes one pass over the partitions.
func (e *exchange) acquire(targets []target, isLate bool) (a attempt) {
	refused, checked, checkedCode := 0, wire.TopicID{}, wire.ErrUnknownTopicID
	for i := range targets {
		t := &targets[i]
		if t.pending = nil; t.ID.Topic != checked {
			checked, checkedCode = t.ID.Topic, e.CheckTopic(t.ID.Topic)
		}
		switch e.findQueue(t, checkedCode); t.Code {
		case wire.ErrNone:
		case wire.ErrTopicAuthorizationFailed, wire.ErrUnknownTopicID, wire.ErrUnknownTopicOrPartition, wire.ErrGroupIDNotFound:
			refused++ // clients keep such partitions, and would fetch in a busy loop
		default:
			a.hasError = true
		}
	}
	a.hasError = a.hasError || refused == len(e.partitions)
	request, bytesLeft := e.Request.Request, e.MaxBytes
	// In an ordered queue, the further bytes may wait for the delivery of the first ones.
	if e.MinBytes > 1 && !e.settings.IsOrdered && !isLate && !a.hasError && e.bytesToDeliver(targets) < int64(min(e.MinBytes, e.MaxBytes)) {
		return a
	}
	if e.settings.IsOrdered {
		request = e.limitByBudget(request)
	}
	for _, t := range e.inTurn(targets) {
		request.HasOthers = a.hasRecords && e.settings.IsOrdered
		bytesLeft = e.acquireFrom(t, request, bytesLeft, &a)
		request.MaxRecords -= t.grant.Records
		if t.grant.IsLast || a.hasRecords && (request.MaxRecords <= 0 || bytesLeft <= 0) {
			break
		}
	}
	return a
}

// acquireFrom acquires records of one queue. It returns how many bytes the response may still take.
func (e *exchange) acquireFrom(t *target, request share.Request, bytesLeft int, a *attempt) int {
	q, c := t.queue, e.settings
	var unreadable *unreadableError
	if c.IsOrdered {
		unreadable = e.lookAhead(t, a)
	}
	var isOpen bool
	t.ticket, isOpen = q.step(c, func(wire.Timestamp) {
		q.usedAt, request.End = time.Now(), t.limit(c)
		if next, ok := q.machine.Next(&c.Config); ok && next < request.End && bytesLeft > 0 && q.mayGrant(c, t.partition) {
			r := newReader(t.partition.Log(), request.End, c, bytesLeft, !a.hasRecords)
			r.indexed = func(h batch.Header) *batch.Index { return e.s.excerpts.find(t.ID, h) }
			request.Waiting = e.s.waitingFor(e.Group, t.ID)
			t.grant = q.machine.Acquire(&c.Config, request, r)
			t.Records, bytesLeft, a.hasMore = r.finish(), r.bytesLeft, a.hasMore || r.hasMore
			t.pending, unreadable = cmp.Or(r.pending, t.pending), cmp.Or(r.unreadable(), unreadable)
		}
		if t.isHolder = q.machine.Held(e.Member) > 0; t.isHolder && c.IsOrdered {
			e.noteHolding(q)
		}
		if t.grant.Records > 0 {
			q.noteGrant(&t.grant)
		}
		patience := time.Duration(q.machine.Patience(e.Member, request.End)) * time.Millisecond
		if t.isImpatient = patience > 0; t.isImpatient {
			a.patience = min(patience, cmp.Or(a.patience, patience))
		}
	})
	if unreadable != nil && t.grant.Records == 0 {
		if t.Code, a.hasError = q.checkLeads(t.partition), true; t.Code == wire.ErrNone {
			t.Code = wire.ErrKafkaStorageError
			e.s.opts.Logs.ReadFailed(t.partition, unreadable.offset, unreadable.error)
		}
	}
	a.hasRecords, a.isOpening = a.hasRecords || t.grant.Records > 0, a.isOpening || !isOpen
	return bytesLeft
}

// findQueue sets the queue of a target, or its code. It notes what [exchange.wait] compares with.
func (e *exchange) findQueue(t *target, topicCode wire.ErrorCode) {
	previous := t.queue
	if t.queue = nil; t.Code == wire.ErrGroupIDNotFound {
		return
	}
	if t.Code = topicCode; t.Code == wire.ErrNone {
		t.partition, t.Code = e.s.opts.Logs.LedPartition(t.ID)
	}
	if t.Code != wire.ErrNone {
		return
	}
	if previous != nil {
		e.s.mu.Lock()
		if previous.dropped != wire.ErrFencedStateEpoch { // after a reset the queue is opened again
			t.Code = previous.dropped
		}
		e.s.mu.Unlock()
		if t.Code != wire.ErrNone {
			return
		}
	}
	if t.queue = e.s.queueOf(e.Group, t.partition); t.queue == nil {
		t.Code = wire.ErrNotLeaderOrFollower
		return
	}
	e.s.mu.Lock()
	t.wakeups = t.queue.wakeups
	e.s.mu.Unlock()
	t.highWatermark = t.partition.HighWatermark() // second, so that the wakeups count each later change
}

// bytesToDeliver estimates the bytes that count for MinBytes.
func (e *exchange) bytesToDeliver(targets []target) (n int64) {
	for i := range targets {
		if q := targets[i].queue; q != nil {
			q.step(e.settings, func(wire.Timestamp) {
				if next, ok := q.machine.Next(&e.settings.Config); ok && next < targets[i].highWatermark {
					log := q.partition().Log()
					if n += log.BytesFrom(next); next < log.LocalStart() { // the size of the tier is not at hand
						n += int64(e.MinBytes)
					}
				}
			})
		}
	}
	return n
}

// confirm waits until the grants are stored, and takes back those that are not. It reports whether any
// records are left to send.
func (e *exchange) confirm(targets []target) (hasRecords bool) {
	for i := range targets {
		if t := &targets[i]; t.grant.Records > 0 && e.awaitStored(t.queue, t.ticket) == wire.ErrNone {
			t.Deliveries = t.grant.Deliveries
		}
	}
	for i := range targets {
		t := &targets[i]
		if t.grant.Records == 0 {
			continue
		}
		t.queue.step(e.settings, func(now wire.Timestamp) {
			// If the session is closed after this check, its release has the turn after this one.
			if t.Deliveries != nil && e.Connection.Err() == nil && e.s.isOpen(e.session) {
				t.queue.machine.Confirm(now, &e.settings.Config, t.grant)
				t.partition.Traffic().RecordsOut.Add(t.grant.Records)
				hasRecords = true
				return
			}
			t.queue.machine.Undo(t.grant)
			for k := range t.Records {
				t.Records[k].File.Release()
			}
			t.Records, t.Deliveries = nil, nil
		})
		t.grant = share.Grant{}
		e.makeExcerpts(t)
		for k := range t.Records {
			t.partition.Traffic().BytesOut.Add(int64(t.Records[k].Len()))
		}
	}
	if e.settings.IsOrdered {
		e.countHeld() // the member's work begins now
	}
	return hasRecords
}
