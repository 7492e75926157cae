package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// Acks is the acknowledgement that a producer waits for.
type Acks int16

// The kinds of acknowledgement, with Kafka's numbers.
const (
	AcksNone   Acks = 0  // the producer does not wait
	AcksLeader Acks = 1  // the leader has the records
	AcksAll    Acks = -1 // all replicas in the ISR have the records
)

// Outcome is the result of a Produce or DeleteRecords request for one of its partitions.
type Outcome struct {
	Code     wire.ErrorCode
	Appended storage.Appended
	Err      error // the error behind a storage error code
}

// ProduceWait collects the outcomes of one Produce or DeleteRecords request, by partition. It calls
// the function complete once, when all outcomes are settled or the time is up. Use [NewProduceWait]
// to create one.
type ProduceWait struct {
	outcomes []Outcome
	complete func([]Outcome)
	// logs has a log from each log directory with appended batches. Start calls their method
	// WriteAhead, to have the batches written to the write-ahead logs. The logs in one directory
	// share a write-ahead log, so one call writes the batches of all of them. Usually there is one
	// directory, and firstLog saves the allocation of a slice.
	logs     []*storage.Log
	firstLog [1]*storage.Log
	// outOfOrder has the leader epoch in which a batch was refused for its sequence, by the index
	// of the outcome. Only the goroutine that appends uses it.
	outOfOrder map[int]wire.LeaderEpoch
	// isSettled says that all outcomes are settled. A partition that still has this ProduceWait in
	// its list of waits may then remove it.
	isSettled atomic.Bool

	mu struct {
		sync.Mutex
		// unsettled is the number of outcomes that are not settled, plus one until Start is called.
		// With this extra one, the request cannot be completed before Start.
		unsettled int
		settled   []bool
		timer     *time.Timer
	}
}

// NewProduceWait returns a wait for n partitions. The function complete is called with their
// outcomes, by index.
func NewProduceWait(n int, complete func([]Outcome)) *ProduceWait {
	w := &ProduceWait{outcomes: make([]Outcome, n), complete: complete}
	w.mu.unsettled = n + 1
	w.mu.settled = make([]bool, n)
	w.logs = w.firstLog[:0]
	return w
}

// Refuse settles outcome i with an error code, for a partition that has refused its part of the
// request.
func (w *ProduceWait) Refuse(i int, code wire.ErrorCode) {
	w.outcomes[i].Code = code
	w.settle(i, code)
}

// OutOfOrder reports whether the log has refused the batch of outcome i for its sequence, and in
// which leader epoch. It is called before Start.
func (w *ProduceWait) OutOfOrder(i int) (wire.LeaderEpoch, bool) {
	epoch, ok := w.outOfOrder[i]
	return epoch, ok
}

// Correct replaces the error code of outcome i, whose batch was refused. It is called before Start.
func (w *ProduceWait) Correct(i int, code wire.ErrorCode) { w.outcomes[i].Code = code }

// Start starts the timeout. The caller must have called Append or Refuse for every partition. Start
// also starts the write of the appended records to disk. The parameter writeHere says that the
// calling goroutine has nothing else to do meanwhile, and may write them itself.
func (w *ProduceWait) Start(timeout time.Duration, writeHere bool) {
	w.mu.Lock()
	w.mu.unsettled--
	allSettled := w.mu.unsettled == 0
	if !allSettled {
		w.mu.timer = time.AfterFunc(timeout, w.expire)
	}
	w.mu.Unlock()
	if allSettled {
		w.finish()
	}
	for i, l := range w.logs {
		l.WriteAhead(writeHere && i == len(w.logs)-1) // the others are written at the same time
	}
}

// settle marks outcome i as final, if it is not final yet. A code other than ErrNone replaces the
// code of the append.
func (w *ProduceWait) settle(i int, code wire.ErrorCode) {
	w.mu.Lock()
	if w.mu.settled[i] {
		w.mu.Unlock()
		return
	}
	w.mu.settled[i] = true
	if code != wire.ErrNone {
		w.outcomes[i].Code = code
	}
	w.mu.unsettled--
	allSettled := w.mu.unsettled == 0
	if allSettled && w.mu.timer != nil {
		w.mu.timer.Stop()
	}
	w.mu.Unlock()
	if allSettled {
		w.finish()
	}
}

// finish calls complete. It first drops the references to the request, since a partition whose
// marks do not move may keep the wait for a long time after the timeout.
func (w *ProduceWait) finish() {
	complete, outcomes := w.complete, w.outcomes
	w.complete, w.outcomes = nil, nil
	w.isSettled.Store(true)
	complete(outcomes)
}

func (w *ProduceWait) expire() {
	for i := range len(w.mu.settled) { // its length never changes: no lock is needed
		w.settle(i, wire.ErrRequestTimedOut)
	}
}

// Append appends a client's validated batches, if this broker leads the partition. It does not wait
// for the acknowledgement: outcome i of w is settled when the batches are acknowledged as acks
// says. The caller must call [ProduceWait.Start] afterwards, which starts the write of the batches
// to disk.
func (p *Partition) Append(w *ProduceWait, i int, acks Acks, a storage.Append) {
	p.AppendInEpoch(wire.NoLeaderEpoch, w, i, acks, a)
}

// AppendInEpoch is Append for batches that depend on the leader's state in one leader epoch, such
// as those of a group coordinator. They are refused if the present leader epoch is another one.
func (p *Partition) AppendInEpoch(epoch wire.LeaderEpoch, w *ProduceWait, i int, acks Acks, a storage.Append) {
	a.Held = true // ProduceWait.Start starts the write of the batches
	if !slices.ContainsFunc(w.logs, p.log.SharesWriteAhead) {
		w.logs = append(w.logs, p.log)
	}
	leadership, code := p.append(epoch, &w.outcomes[i], acks, &a)
	if w.outcomes[i].Code == wire.ErrOutOfOrderSequenceNumber {
		if w.outOfOrder == nil {
			w.outOfOrder = map[int]wire.LeaderEpoch{}
		}
		w.outOfOrder[i] = a.LeaderEpoch
	}
	switch {
	case code != wire.ErrNone:
		w.Refuse(i, code)
	case w.outcomes[i].Code != wire.ErrNone || acks == AcksNone:
		w.settle(i, wire.ErrNone)
		p.updateMarks()
	default:
		mark := leaderMark
		if acks == AcksAll {
			mark = highWatermark
		}
		p.waitForMark(w, i, mark, leadership, w.outcomes[i].Appended.Last+1)
	}
}

// append appends the batches to the log, if this replica leads in the given leader epoch. If that
// is NoLeaderEpoch, the replica may lead in any epoch. With AcksAll, enough replicas must be in
// sync. append holds roleLock, so that the replica does not stop leading meanwhile. If the result
// code is not ErrNone, the log was not touched. Otherwise the parameter out has the result of the
// append, which may be an error too, and leadership is the number of the present leadership.
func (p *Partition) append(epoch wire.LeaderEpoch, out *Outcome, acks Acks, a *storage.Append) (leadership int, code wire.ErrorCode) {
	p.roleLock.RLock()
	defer p.roleLock.RUnlock()
	p.mu.Lock()
	a.LeaderEpoch, code = p.checkLeaderEpochLocked(epoch)
	if code == wire.ErrNone && acks == AcksAll && !p.mu.leader.EnoughInSync() {
		code = wire.ErrNotEnoughReplicas
	}
	leadership = p.mu.leaderships
	p.mu.Unlock()
	isShortOfRoom := a.Origin == storage.FromClient && p.tiering.IsShortOfRoom.Load()
	if code == wire.ErrNone && (isShortOfRoom || !p.mayAppend(a.Origin)) {
		code = wire.ErrKafkaStorageError
	}
	if code != wire.ErrNone {
		p.refusals.Add(1)
		return leadership, code
	}
	// Between two leaderships, batches are refused before they get here.
	a.Round = leadership + int(p.refusals.Load())
	out.Appended, out.Code, out.Err = p.log.AppendAsLeader(*a)
	if out.Err != nil && out.Code == wire.ErrNone {
		out.Code = wire.ErrKafkaStorageError
	}
	p.countAppend(out)
	return leadership, wire.ErrNone
}

// countAppend adds the result of an append to the traffic of the topic.
func (p *Partition) countAppend(out *Outcome) {
	p.traffic.Produces.Add(1)
	switch {
	case out.Err != nil:
		p.traffic.FailedProduces.Add(1)
	case out.Code == wire.ErrNone && !out.Appended.Duplicate:
		p.traffic.BytesIn.Add(int64(out.Appended.Bytes))
		p.traffic.RecordsIn.Add(int64(out.Appended.Last - out.Appended.First + 1))
	}
}

// waitForMark makes outcome i wait until a mark reaches the given offset, which may have happened
// already. If the partition has stopped leading since the append, the records may be truncated,
// even if it leads again now. Then the outcome is an error.
func (p *Partition) waitForMark(w *ProduceWait, i int, m mark, leadership int, offset wire.Offset) {
	p.mu.Lock()
	if p.mu.leader == nil || p.mu.leaderships != leadership {
		code := p.mu.retired
		if code == wire.ErrNone {
			code = wire.ErrNotLeaderOrFollower
		}
		p.mu.Unlock()
		w.settle(i, code)
		return
	}
	p.mu.outcomeWaits = append(p.mu.outcomeWaits, outcomeWait{offset: offset, mark: m, wait: w, index: i})
	woken := p.updateMarksLocked()
	p.mu.Unlock()
	woken.runBrief()
}
