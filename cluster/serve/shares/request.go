package shares

import (
	"container/list"
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Request is a ShareFetch or a ShareAcknowledge request.
type Request struct {
	Group      string
	Epoch      int32
	IsRenewal  bool
	Partitions []Acknowledged // each once
	// Connection ends when the client may get no response any more. That closes a session which it opened.
	Connection context.Context
	// CheckTopic returns ErrNone if the client may read a topic.
	CheckTopic func(wire.TopicID) wire.ErrorCode
	// Conditions returns those that hold now. Only a fetch needs it.
	Conditions func() Conditions

	IsFetch bool
	// IsSerial says that the client may fetch from only one broker at a time.
	IsSerial bool
	share.Request
	Forgotten          []wire.TopicIDPartition
	MaxWait            time.Duration
	MinBytes, MaxBytes int
}

// Acknowledged is a partition in a request.
type Acknowledged struct {
	ID               wire.TopicIDPartition
	Acknowledgements []share.Acknowledgement
}

// Result is a partition in a response.
type Result struct {
	ID           wire.TopicIDPartition
	Code         wire.ErrorCode // of the fetch
	Acknowledged share.Refusal
	Records      []Part // the caller releases their files
	Deliveries   []share.Delivery
}

// Response is the response to a request.
type Response struct {
	Code         wire.ErrorCode
	LockDuration int32    // in milliseconds
	Results      []Result // sorted
}

// exchange is the state of one request.
type exchange struct {
	*Request
	s        *Service
	session  *session
	fetching context.Context // ends with the connection, the session, or the session's next fetch
	settings *groupSettings
	// targets has those of the partitions to fetch that are not parked. Both are sorted.
	targets      []target
	partitions   []wire.TopicIDPartition
	isWaiting    bool          // it is in Service.waiting
	wake         chan struct{} // of its last wait; guarded by Service.mu
	offers       []*queue      // that have woken it, and no other fetch
	isSummoned   bool          // guarded by Service.mu
	answered     int64         // the records whose deliveries the request has ended
	excerptBytes int
	conditions   Conditions // when targets was last completed
	wakeups      int64      // of the session's parking at that time
	// storing ends when the request has waited long enough for the coordinator; nil: it has not waited.
	storing    context.Context
	endStoring context.CancelFunc
}

// target is a partition of the request or of its session.
type target struct {
	Result
	isReported bool // the response has it, even without records or an error

	acknowledged               *queue // waits for acknowledgedTicket
	queue                      *queue // waits for ticket, if there is a grant
	grant                      share.Grant
	acknowledgedTicket, ticket int64

	// These are from the last attempt to acquire.
	partition     *replica.Partition
	highWatermark wire.Offset
	wakeups       int64
	pending       context.Context // is done when the bucket has answered; nil: nothing is awaited
	isImpatient   bool            // see [share.Queue.Patience]
	isHolder      bool            // the member holds records of the queue

	rank   time.Duration // see inTurn
	waiter *list.Element // in the queue's waiters, while the fetch waits
}

// limit returns the end of what the fetch may read.
func (t *target) limit(c *groupSettings) wire.Offset {
	return c.readableEnd(t.partition, t.highWatermark)
}

// storeTimeout is how long a request waits for the coordinator.
const storeTimeout = 5 * time.Second

// Serve serves a request. It may wait for records and for the coordinator.
func (s *Service) Serve(r *Request) Response {
	fetching, endFetch := context.WithCancel(r.Connection)
	defer endFetch()
	session, partitions, added, code := s.openSession(r, endFetch)
	if code != wire.ErrNone {
		return Response{Code: code}
	}
	e := &exchange{Request: r, s: s, session: session, fetching: fetching}
	if r.IsFetch && !r.IsRenewal {
		e.partitions = partitions
		e.findTargets()
	}
	e.settings = s.settingsOf(r.Group) // after the conditions, which must not be newer
	for i := range e.targets {
		e.targets[i].isReported = added[e.targets[i].ID]
	}
	var unfetched []target
	for _, p := range r.Partitions {
		if len(p.Acknowledgements) == 0 {
			continue
		}
		if i, ok := findTarget(e.targets, p.ID); ok {
			e.acknowledge(&e.targets[i], p.Acknowledgements)
		} else {
			unfetched = append(unfetched, target{Result: Result{ID: p.ID}})
			e.acknowledge(&unfetched[len(unfetched)-1], p.Acknowledgements)
		}
	}
	e.noteAnswers()
	var released map[*queue]int64
	if r.Epoch == CloseEpoch {
		released = s.release(session.sessionKey, e.settings, false)
	}
	if len(e.partitions) > 0 {
		e.fetch(added)
	}
	e.targets = append(e.targets, unfetched...)
	s.store(r.Group)
	for q, ticket := range released { // so that a description after the response has no records in flight
		e.awaitStored(q, ticket)
	}
	a := Response{LockDuration: int32(e.settings.LockDuration)}
	for i := range e.targets {
		t := &e.targets[i]
		if t.acknowledged != nil && !mutant.ConfirmBeforeStore.On() {
			switch t.Acknowledged.Code = e.awaitStored(t.acknowledged, t.acknowledgedTicket); t.Acknowledged.Code {
			case wire.ErrFencedStateEpoch, wire.ErrGroupIDNotFound:
				t.Acknowledged = share.Refusal{Code: wire.ErrInvalidRecordState, Message: "The group was reset or deleted after the delivery."}
			}
		}
		if t.isReported || t.Code != wire.ErrNone || len(t.Deliveries) > 0 {
			a.Results = append(a.Results, t.Result)
		}
	}
	if e.storing != nil {
		e.endStoring()
	}
	if session.isSerial && !r.IsFetch {
		e.summonAgain()
	}
	slices.SortFunc(a.Results, func(a, b Result) int { return assignor.Compare(a.ID, b.ID) })
	return a
}

func (e *exchange) awaitStored(q *queue, ticket int64) wire.ErrorCode {
	if e.storing == nil {
		e.storing, e.endStoring = context.WithTimeout(e.Connection, storeTimeout)
	}
	return q.awaitStored(e.storing, ticket)
}

// find returns a partition that this broker leads, and that the client may read.
func (e *exchange) find(id wire.TopicIDPartition) (*replica.Partition, wire.ErrorCode) {
	if code := e.CheckTopic(id.Topic); code != wire.ErrNone {
		return nil, code
	}
	return e.s.opts.Logs.LedPartition(id)
}

func (e *exchange) acknowledge(t *target, list []share.Acknowledgement) {
	t.isReported = true
	p, code := e.find(t.ID)
	if code == wire.ErrNone && !share.AreValid(list, e.IsRenewal) {
		code = wire.ErrInvalidRequest
	}
	if t.Acknowledged.Code = code; code != wire.ErrNone {
		return
	}
	if e.Epoch == CloseEpoch {
		share.MarkReturns(list)
	}
	// As in Kafka, if this broker has delivered nothing of the partition.
	t.Acknowledged = share.Refusal{Code: wire.ErrUnknownTopicOrPartition, Message: "This server does not host this topic-partition."}
	e.s.mu.Lock()
	q := e.s.findLocked(e.Group, t.ID)
	e.s.mu.Unlock()
	if q == nil || q.checkLeads(p) != wire.ErrNone {
		return
	}
	t.acknowledgedTicket, _ = q.step(e.settings, func(now wire.Timestamp) {
		before := q.machine.Held(e.Member)
		if t.Acknowledged = q.machine.Acknowledge(now, &e.settings.Config, e.Member, list); t.Acknowledged.Code == wire.ErrNone {
			t.acknowledged = q
			e.answered += before - q.machine.Held(e.Member)
		}
		if e.IsRenewal && t.acknowledged != nil { // only the coordinator can tell that no other leader has the records
			e.s.mu.Lock()
			q.drawTicketLocked()
			e.s.mu.Unlock()
		}
	})
}
