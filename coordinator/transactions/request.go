package transactions

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// request is a client's request, or an event, that may change the state of a transactional id.
type request struct {
	isTimeout bool // the coordinator itself aborts the transaction
	name      string
	version   int16
	// decide returns the decision, and a function that sends the response. The function decide may
	// be called again, if the state has changed meanwhile. The transaction is nil if the id is not
	// known.
	decide func(c txn.Config, t *txn.Transaction, call txn.Call) (d txn.Decision, respond func())
	// refuse sends a response with an error code. Exactly one of respond and refuse is called.
	refuse func(code wire.ErrorCode)
	// awaitsMarkers is set if the request waits while markers of the last transaction are missing.
	awaitsMarkers bool
	hasClient     bool             // any goroutine may call respond and refuse
	newID         *wire.ProducerID // a producer id that decide has asked for
}

// handleRequest gets the decision about a request, and carries out this decision.
func (m *machine) handleRequest(q *request) {
	if m.IsLost(q.name) {
		m.WhenLoaded(q.name, func() { m.handleRequest(q) }, q.refuse)
		return
	}
	if m.HasSkippedDamage() && m.IsDamaged(keyOf(q.name)) { // an older state could end a transaction wrongly
		q.refuse(wire.ErrCoordinatorNotAvailable)
		return
	}
	e := m.ids[q.name]
	var t *txn.Transaction
	if e != nil {
		t = e.transaction
	}
	if e != nil && e.isCut && !q.isTimeout {
		if e.isCut = t != nil && t.State == txn.Ongoing; e.isCut { // its producer must not commit it before it is aborted
			q.refuse(wire.ErrConcurrentTransactions)
			return
		}
	}
	if q.awaitsMarkers && t != nil && t.Markers() != nil {
		m.awaitMarkers(e, q)
		return
	}
	_, wall := m.Now()
	d, respond := q.decide(m.config(), t, txn.Call{Version: q.version, Now: wall, NewProducerID: q.newID})
	if d.NeedsProducerID {
		m.fetchProducerID(q)
		return
	}
	if e == nil && d.Next != nil {
		e = &entry{name: q.name}
		m.ids[q.name] = e
	}
	m.carryOutDecision(e, q, d, respond)
}

// carryOutDecision carries out the decision about a request. It sends the response when all records
// of the transactional id are committed, since the response may depend on each of them. The entry e
// is nil if the id is not known.
func (m *machine) carryOutDecision(e *entry, q *request, d txn.Decision, respond func()) {
	if d.Record != nil {
		m.write(e, d, respond, q.refuse)
		return
	}
	m.AfterWrites(q.name, func() {
		if m.ids[q.name] != e { // a record could not be written
			m.handleRequest(q)
			return
		}
		if !q.hasClient {
			respond()
			return
		}
		// A successor may have ended the transaction, or given the producer another epoch. An old
		// state would verify a write that no marker follows, or fence a producer for good.
		m.Confirm(0, respond, q.refuse)
	}, q.refuse)
}

// write replaces the state of a transactional id, and writes its record. When the record is
// committed, it calls respond, and starts to send the markers that are needed then.
func (m *machine) write(e *entry, d txn.Decision, respond func(), refuse func(code wire.ErrorCode)) {
	m.set(e, d.Next)
	m.noteDeadline(e)
	value := record.Append(nil, d.Record, m.c.opts.Config().RecordVersion())
	m.WriteFor(e.name, []shard.Record{{Key: keyOf(e.name), Value: value}}, func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			m.lose(e.name)
			refuse(refusalOf(code))
			return
		}
		respond()
		if d.Markers != nil && m.has(e) {
			m.writeMarkers(e, d.Markers)
		}
	})
	if d.Markers == nil {
		// The new state needs no markers, so the last transaction is complete. The next one may
		// begin before this record is committed.
		e.release()
	}
}

// refusalOf returns the error code for a client, if a record could not be written.
func refusalOf(code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case wire.ErrNotCoordinator, wire.ErrNotLeaderOrFollower, wire.ErrFencedLeaderEpoch, wire.ErrUnknownLeaderEpoch, wire.ErrKafkaStorageError:
		return wire.ErrNotCoordinator
	case wire.ErrMessageTooLarge, wire.ErrRecordListTooLarge:
		return wire.ErrUnknownServerError
	}
	return wire.ErrCoordinatorNotAvailable
}

// awaitMarkers makes a request wait until the markers of the transaction are written, but not for
// longer than [Options.MaxWait].
func (m *machine) awaitMarkers(e *entry, q *request) {
	resume := m.Await(q.refuse)
	again := sync.OnceFunc(func() {
		resume(func() {
			q.awaitsMarkers = false
			m.handleRequest(q)
		})
	})
	timer := time.AfterFunc(m.c.opts.MaxWait, again)
	e.waiting = append(e.waiting, func() {
		timer.Stop()
		again()
	})
}

// fetchProducerID gets a producer id that was never used, and then carries out the request again.
func (m *machine) fetchProducerID(q *request) {
	resume := m.Await(q.refuse)
	m.c.running.Go(func() {
		ctx, cancel := context.WithTimeout(m.c.closing, producerIDTimeout)
		defer cancel()
		id, err := m.c.opts.ProducerID(ctx)
		resume(func() {
			if err != nil {
				m.c.opts.Log.Warn("could not get a producer id", "transactional_id", q.name, "error", err)
				q.refuse(wire.ErrCoordinatorLoadInProgress) // as in Kafka: clients try again
				return
			}
			q.newID = &id
			m.handleRequest(q)
		})
	})
}

// producerIDTimeout bounds how long a request waits for the controller.
const producerIDTimeout = 10 * time.Second

// writeMarkers starts to send the markers that end a transaction. When the partitions have them,
// the transaction is complete.
func (m *machine) writeMarkers(e *entry, t *txn.Markers) {
	// written is called when some partitions have their markers. If the entry was lost meanwhile,
	// the markers are sent again for the entry that was loaded after that. The markers of the lost
	// entry are not sent any more, since a marker that is sent late could end the next transaction.
	written := func(partitions []wire.TopicPartition) {
		if !m.has(e) {
			return
		}
		_, wall := m.Now()
		d := txn.MarkersWritten(e.transaction, t, partitions, wall)
		if d.Record != nil {
			m.write(e, d, func() {}, func(wire.ErrorCode) {})
		} else if d.Next != nil {
			m.set(e, d.Next) // other partitions still lack their markers
		}
	}
	if len(t.Partitions) == 0 {
		written(nil)
		return
	}
	m.c.markers.add(t, int32(m.Epoch()), func(partitions []wire.TopicPartition) { m.Post(func() { written(partitions) }) }, func() bool {
		return m.IsStopped() || e.isLost.Load()
	})
}
