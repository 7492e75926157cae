package shares

import (
	"container/list"
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

// group has the queues of one share group on this broker. Service.mu guards it.
type group struct {
	id        string
	queues    map[wire.TopicIDPartition]*queue
	unstored  []*queue      // for the next call
	isStoring bool          // a goroutine makes the calls
	lastTurn  time.Duration // the highest serving.since of its queues
	called    wire.BrokerID
	endCall   context.CancelFunc // of the running call; nil: there is none
}

// queue drives the queue of a group in a partition, for as long as this broker leads it without a break.
type queue struct {
	s       *Service
	group   *group
	id      wire.TopicIDPartition
	name    wire.TopicPartition
	replica atomic.Pointer[replica.Partition]
	epoch   atomic.Int32 // the leader epoch
	opener  int64
	created time.Time
	origin  time.Time // the cluster's time at created

	// turn has a token while a goroutine uses the fields up to the next gap. It may read the log meanwhile.
	turn                                    chan struct{}
	machine                                 *share.Queue  // nil: the coordinator has not sent the state yet
	settings                                groupSettings // the newest that a step has had
	isScanning                              bool
	token, sequence                         int64
	seenVersion                             int64       // of the machine, when sequence last rose
	next                                    wire.Offset // of the machine, after the last turn; -1: none
	highWatermark                           wire.Offset // after the last turn
	nextLossLog                             wire.Timestamp
	usedAt                                  time.Time
	isWritingLetters                        bool
	letterBatch                             share.LetterBatch // the last one that was sent, or the next
	letterProblem, scanProblem, sentProblem string

	// Service.mu guards the rest. A ticket is stored when a call that began after it was drawn has succeeded.
	ticket, storedTicket int64
	storedAt             time.Time
	isUnstored           bool          // the queue is in group.unstored
	stored               chan struct{} // is closed when storedTicket or dropped changes; nil: no one waits
	dropped              wire.ErrorCode
	wakeups              int64                  // counts the changes that may give a waiting fetch something
	ready                int64                  // about how many records a fetch could get
	waiters              list.List              // of waiter, the longest waiting one first
	patientHolders       map[*exchange]struct{} // those of them that hold records, and wait for their full time
	watch                *replica.FetchWait     // see watchLog
	watched              *replica.Partition
	serving              serving
	parkedIn             map[*parking]struct{}
	timer                *time.Timer
	timerAt              wire.Timestamp

	blocked, lookAheadBytes int64              // after the last step
	hasHolders              bool               // the queue is ordered, and members hold records
	draining                *replica.Partition // see drainLocked
}

// queueOf returns the queue of a group in a partition, or nil if this broker does not lead it. A new
// queue is opened by the next call of [Service.store].
func (s *Service) queueOf(id string, p *replica.Partition) *queue {
	epoch, leads := p.LedEpoch()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !leads || s.ctx.Err() != nil {
		return nil
	}
	if q := s.findLocked(id, p.ID); q != nil {
		if q.continueIn(epoch) >= epoch {
			return q
		}
		s.dropLocked(q, wire.ErrNotLeaderOrFollower)
	}
	g := s.groups[id]
	if g == nil {
		g = &group{id: id, queues: map[wire.TopicIDPartition]*queue{}}
		s.groups[id] = g
	}
	now := time.Now()
	q := &queue{s: s, group: g, id: p.ID, name: p.Name, opener: rand.Int64() | 1, created: now, origin: s.timeOfDay(), usedAt: now, turn: make(chan struct{}, 1), timerAt: share.Never}
	q.replica.Store(p)
	q.epoch.Store(int32(epoch))
	g.queues[p.ID] = q
	q.drawTicketLocked()
	return q
}

// continueIn is called with an epoch in which this broker leads the partition, and returns the queue's epoch.
// The end of a reassignment raises the epoch. If it is the next one, no other broker has led in between, and
// the locks hold.
func (q *queue) continueIn(epoch wire.LeaderEpoch) wire.LeaderEpoch {
	q.epoch.CompareAndSwap(int32(epoch-1), int32(epoch))
	return wire.LeaderEpoch(q.epoch.Load())
}

// checkLeads returns ErrNone if a replica leads in the queue's epoch.
func (q *queue) checkLeads(p *replica.Partition) wire.ErrorCode {
	if epoch, leads := p.LedEpoch(); !leads || q.continueIn(epoch) != epoch {
		return wire.ErrNotLeaderOrFollower
	}
	return wire.ErrNone
}

// partition returns the replica on this broker. A move to another disk replaces it within a leader epoch,
// and the locks outlast that.
func (q *queue) partition() *replica.Partition {
	p := q.replica.Load()
	if q.checkLeads(p) != wire.ErrNone {
		if next, code := q.s.opts.Logs.LedPartition(q.id); code == wire.ErrNone && q.checkLeads(next) == wire.ErrNone {
			q.replica.Store(next)
			return next
		}
	}
	return p
}

func (s *Service) findLocked(group string, id wire.TopicIDPartition) *queue {
	if g := s.groups[group]; g != nil {
		return g.queues[id]
	}
	return nil
}

// dropLocked forgets a queue. The requests that wait for its state get the code.
func (s *Service) dropLocked(q *queue, code wire.ErrorCode) {
	if q.dropped != wire.ErrNone {
		return
	}
	q.dropped = code
	if q.timer != nil {
		q.timer.Stop()
	}
	q.notifyStoredLocked()
	q.wakeAllLocked()
	q.endWatchLocked()
	q.drainLocked(nil)
	q.noteLookAheadLocked(0, 0)
	delete(q.group.queues, q.id)
	s.forgetIfUnusedLocked(q.group)
}

func (s *Service) forgetIfUnusedLocked(g *group) {
	if len(g.queues) == 0 && !g.isStoring {
		delete(s.groups, g.id)
	}
}

// drawTicketLocked puts the queue into the next call to the coordinator.
func (q *queue) drawTicketLocked() {
	if q.ticket++; !q.isUnstored {
		q.isUnstored, q.group.unstored = true, append(q.group.unstored, q)
	}
}

func (q *queue) notifyStoredLocked() {
	if q.stored != nil {
		close(q.stored)
		q.stored = nil
	}
}

// awaitStored returns ErrNone when a ticket is stored.
func (q *queue) awaitStored(ctx context.Context, ticket int64) wire.ErrorCode {
	for {
		q.s.mu.Lock()
		isStored, dropped := q.storedTicket >= ticket, q.dropped
		if !isStored && q.stored == nil {
			q.stored = make(chan struct{})
		}
		stored := q.stored
		q.s.mu.Unlock()
		switch {
		case isStored:
			return wire.ErrNone
		case dropped != wire.ErrNone:
			return dropped
		}
		select {
		case <-stored:
		case <-ctx.Done():
			return wire.ErrRequestTimedOut
		}
	}
}

// now returns the time of day on a clock that does not jump while the queue exists.
func (q *queue) now() wire.Timestamp {
	return wire.Timestamp(q.origin.Add(time.Since(q.created)).UnixMilli())
}

// step calls f with the queue's turn, unless the queue is not open. It returns the ticket that covers
// the queue's state afterwards. The caller must call [Service.store] soon.
//
// If the queue has had newer settings, step changes c to these. So a late request cannot end the ordering.
func (q *queue) step(c *groupSettings, f func(now wire.Timestamp)) (ticket int64, isOpen bool) {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	if q.machine == nil {
		return 0, false
	}
	if c.index < q.settings.index {
		*c = q.settings
	}
	q.settings = *c
	now := q.now()
	q.machine.Advance(now, &c.Config, q.partition().Log().Start())
	f(now)
	return q.endStep(now, c), true
}

// idleTimeout is how long a queue without acquired or dead records is kept after its last fetch.
const idleTimeout = 5 * time.Minute

// endStep arranges for all that follows from a step: storing, waking fetches, dead letters and the timer.
func (q *queue) endStep(now wire.Timestamp, c *groupSettings) (ticket int64) {
	isChanged := q.machine.Version() != q.seenVersion
	if isChanged {
		q.seenVersion = q.machine.Version()
		q.sequence++
	}
	next, ok := q.machine.Next(&c.Config)
	if !ok {
		next = -1
	}
	p := q.partition()
	highWatermark, ready := p.HighWatermark(), int64(0)
	end := c.readableEnd(p, highWatermark)
	if ok && next < end {
		ready = max(q.machine.CountReady(&c.Config, end, maxSummoned), 1) // the keys may not be read yet
	}
	hasNews := ready > 0 && (isChanged || next != q.next) || highWatermark != q.highWatermark
	q.next, q.highWatermark = next, highWatermark
	defer q.watchLog(p, highWatermark)
	if !q.isWritingLetters && len(q.machine.DeadRecords(1)) > 0 {
		q.isWritingLetters = true
		q.s.spawn(q.writeLetters)
	}
	blocked, lookAheadBytes := q.machine.Blocked()
	due := min(q.machine.NextDue(&c.Config), q.logLosses(now), now+wire.Timestamp(idleTimeout.Milliseconds()))

	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	if isChanged {
		q.drawTicketLocked()
	}
	if q.ready = ready; hasNews {
		q.wakeups++
		q.offerLocked()
	}
	if ready == 0 && len(q.patientHolders) > 0 && q.machine.HoldsBack(end) {
		q.wakeHoldersLocked()
	}
	q.noteLookAheadLocked(blocked, lookAheadBytes)
	q.hasHolders = c.IsOrdered && q.machine.InFlight() > 0
	q.endDrainIfDoneLocked()
	if wait := time.Duration(due-now) * time.Millisecond; due < q.timerAt && q.dropped == wire.ErrNone {
		if q.timerAt = due; q.timer == nil {
			q.timer = time.AfterFunc(wait, func() { q.s.spawn(q.onTimer) })
		} else {
			q.timer.Reset(wait)
		}
	}
	return q.ticket
}

func (q *queue) onTimer() {
	q.step(q.s.settingsOf(q.group.id), func(wire.Timestamp) {
		isUnused := time.Since(q.usedAt) >= idleTimeout && q.machine.IsIdle() && q.machine.Version() == q.seenVersion
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		if q.timerAt = share.Never; isUnused && q.storedTicket == q.ticket && q.waiters.Len() == 0 {
			q.s.dropLocked(q, wire.ErrFencedStateEpoch)
		}
	})
	q.s.store(q.group.id)
}

// problem returns what keeps the queue from its work, for an operator.
func (q *queue) problem() string {
	c := &q.settings.Config
	failing, isFailing := q.machine.Failing(c)
	switch stall, isStalled := q.machine.Stall(c); {
	case q.letterProblem != "":
		return q.letterProblem
	case c.IsOrdered && q.scanProblem != "":
		return q.scanProblem
	case isStalled && stall.IsStuck:
		return fmt.Sprintf("the record at offset %d is not finished, and so many later ones wait for its key that other keys wait too; "+
			"%s shows it. Fix the cause of its failure or delay. "+
			"The same command can skip it, or retry it now", stall.Offset, q.commandToShow(stall.Offset))
	case isFailing:
		return fmt.Sprintf("the record at offset %d has failed %d times or more, and later ones with its key wait while it is retried; "+
			"%s shows it. Fix why it fails, or skip it with that command", failing, c.MaxDeliveries, q.commandToShow(failing))
	case isStalled:
		return fmt.Sprintf("the key of the record at offset %d has such a backlog that other keys wait for it; "+
			"make its records quicker, or spread them over more keys", stall.Offset)
	case q.machine.IsFull(c):
		return fmt.Sprintf("the partition has %d ranges of unfinished records, and delivers no later records until the first ones are finished; "+
			"fix the cause of their failures, or raise cluster.share.max.ranges", c.MaxRanges)
	}
	return ""
}

func (q *queue) commandToShow(o wire.Offset) string {
	place := fmt.Sprint(q.name.Topic, ":", q.name.Partition)
	return fmt.Sprintf("'kraftgo group skip %s'", escape.Arguments([]string{q.group.id, place}, fmt.Sprint("--offset ", o)))
}
