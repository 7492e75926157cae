package shard

import (
	"math"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// Shard runs the [Machine] of one partition. It has its own goroutine, which calls the methods of
// the machine. Any goroutine may call Post and IsStopped. Only the shard's goroutine may call the
// other exported methods.
type Shard struct {
	applier
	driver  *Driver
	epoch   wire.LeaderEpoch
	machine Machine // nil: not loaded yet

	inbox struct {
		sync.Mutex // no other mutex is locked while this one is
		phase      phase
		tasks      []task
		changed    chan struct{} // a token for the goroutine of the shard: there are new tasks, or the shard was stopped
	}

	isAtDamage  bool                          // the store is behind because its next batch is damaged
	storeBehind bool                          // the store may lack records that are in the log
	open        *pendingBatch                 // the batch that is being filled; nil: there is none
	inFlight    []*pendingBatch               // batches that were appended and are not committed yet, in order
	newest      map[string]*pendingBatch      // for each owner (see WriteFor), the newest uncommitted batch that has records of the owner
	awaiting    map[*awaitingRequest]struct{} // the requests that wait for something outside of the shard

	lost       map[string][]Record // the owners whose state must be loaded again, with their barriers: see Lose
	nextReload time.Duration       // no lost state is loaded before that time, except for a request

	nextWake    time.Duration // the machine has no work that is due before that time
	lastWake    time.Duration // when the machine was last woken
	lastWarning time.Duration // when it was last logged that records were not committed; 0: never
}

// phase says how a shard treats requests.
type phase uint8

const (
	phaseLoading phase = iota // requests wait until the state is loaded
	phaseOverdue              // loading takes too long: requests are refused
	phaseServing
	phaseStopped
)

// task is a function for the shard's goroutine. If it serves a client's request, refuse is set, and
// is called instead of run if the shard ends or if loading the state takes too long.
type task struct {
	run    func(m Machine)
	refuse func(code wire.ErrorCode)
}

func newShard(d *Driver, id wire.TopicIDPartition, epoch wire.LeaderEpoch) *Shard {
	s := &Shard{
		applier: newApplier(&d.opts, id), driver: d, epoch: epoch,
		newest: map[string]*pendingBatch{}, awaiting: map[*awaitingRequest]struct{}{}, nextWake: never, lost: map[string][]Record{}, nextReload: never,
	}
	s.inbox.changed = make(chan struct{}, 1)
	return s
}

// Partition returns the number of the partition.
func (s *Shard) Partition() wire.Partition { return s.id.Partition }

// Epoch returns the leader epoch in which this broker leads the partition.
func (s *Shard) Epoch() wire.LeaderEpoch { return s.epoch }

// Now returns the time on the shard's clock, which never goes back, and the time of day.
func (s *Shard) Now() (now time.Duration, wall wire.Timestamp) {
	wall, _ = s.AgreedTime()
	return s.opts.Now().Sub(s.driver.start), wall
}

// AgreedTime returns the time of day, and whether anything may expire by it.
func (s *Shard) AgreedTime() (wall wire.Timestamp, isAgreed bool) {
	if s.opts.AgreedTime == nil {
		return wire.Timestamp(s.opts.Now().UnixMilli()), true
	}
	t, isAgreed := s.opts.AgreedTime()
	return wire.Timestamp(t.UnixMilli()), isAgreed
}

// Store returns the partition's part of the store for reading. It has all committed records. If the
// store may lack records of the log, Store applies the rest of the log first. The result ok is
// false if that fails, and then the store must not be read.
func (s *Shard) Store() (store *kv.Partition, ok bool) {
	if s.storeBehind {
		s.catchUp()
	}
	return s.store, !s.storeBehind
}

// Table returns the partition's table. After a successful call of Store, the state that the table
// has in memory agrees with the store.
func (s *Shard) Table() Table { return s.table }

// Confirm is for a response that depends on the state, and on no record that was written for its request.
// It calls send if no other broker has been the coordinator since, up to maxAge ago. Otherwise it calls
// refuse with NOT_COORDINATOR. Any goroutine may call the two, also after the shard has ended.
func (s *Shard) Confirm(maxAge time.Duration, send func(), refuse func(code wire.ErrorCode)) {
	if s.opts.Confirm == nil {
		send()
		return
	}
	s.opts.Confirm(s.id, s.epoch, maxAge, func(isConfirmed bool) {
		if isConfirmed {
			send()
		} else {
			refuse(wire.ErrNotCoordinator)
		}
	})
}

// submit puts a client's request into the inbox. The shard's goroutine calls run, or refuse is
// called with an error code. Exactly one of them is called, perhaps before submit returns.
func (s *Shard) submit(run func(m Machine), refuse func(code wire.ErrorCode)) {
	s.inbox.Lock()
	phase := s.inbox.phase
	if phase == phaseLoading || phase == phaseServing {
		s.inbox.tasks = append(s.inbox.tasks, task{run, refuse})
	}
	s.inbox.Unlock()
	switch phase {
	case phaseOverdue:
		refuse(wire.ErrCoordinatorLoadInProgress)
	case phaseStopped:
		refuse(wire.ErrNotCoordinator)
	default:
		s.signal()
	}
}

// Post puts f into the inbox, behind the requests that wait there. The shard's goroutine calls f
// when the state is loaded. If the shard is stopped before, f is not called. Any goroutine may call
// Post.
func (s *Shard) Post(f func()) { s.enqueue(task{run: func(Machine) { f() }}) }

// enqueue puts a task that serves no request into the inbox.
func (s *Shard) enqueue(t task) {
	s.inbox.Lock()
	if s.inbox.phase != phaseStopped {
		s.inbox.tasks = append(s.inbox.tasks, t)
	}
	s.inbox.Unlock()
	s.signal()
}

// refuseIfStillLoading is called when the shard has had [MaxLoadWait] to load the state. If the
// state is not loaded yet, refuseIfStillLoading refuses the waiting requests, and makes submit
// refuse further ones until the state is loaded.
func (s *Shard) refuseIfStillLoading() {
	s.inbox.Lock()
	if s.inbox.phase != phaseLoading {
		s.inbox.Unlock()
		return
	}
	s.inbox.phase = phaseOverdue
	waiting := s.inbox.tasks
	s.inbox.tasks = nil
	for _, e := range waiting {
		if e.refuse == nil {
			s.inbox.tasks = append(s.inbox.tasks, e)
		}
	}
	s.inbox.Unlock()
	for _, e := range waiting {
		if e.refuse != nil {
			e.refuse(wire.ErrCoordinatorLoadInProgress)
		}
	}
}

// takeTasks returns and removes all tasks in the inbox; ok is false if the shard was stopped.
func (s *Shard) takeTasks() (tasks []task, ok bool) {
	s.inbox.Lock()
	defer s.inbox.Unlock()
	if s.inbox.phase == phaseStopped {
		return nil, false
	}
	tasks = s.inbox.tasks
	s.inbox.tasks = nil
	return tasks, true
}

func (s *Shard) signal() {
	select {
	case s.inbox.changed <- struct{}{}:
	default:
	}
}

// stop makes the shard end, and does not wait for that.
func (s *Shard) stop() {
	s.inbox.Lock()
	s.inbox.phase = phaseStopped
	s.inbox.Unlock()
	s.applier.stop()
	s.signal()
}

// run loads the state and serves requests until stop is called. It is the shard's own goroutine.
func (s *Shard) run() {
	if s.load() {
		s.serve()
	}
	s.refuseAll()
}

// never is a time on the shard's clock that is not reached.
const never = time.Duration(math.MaxInt64)

// maxWakeInterval is the time between two calls of wake while the inbox is never empty. So the
// machine's work begins at most this long after it is due.
const maxWakeInterval = 100 * time.Millisecond

func (s *Shard) serve() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		tasks, ok := s.takeTasks()
		if !ok {
			return
		}
		for _, e := range tasks {
			e.run(s.machine)
		}
		s.flush()
		now, _ := s.Now()
		if len(tasks) > 0 {
			if now-s.lastWake >= maxWakeInterval { // the timer is checked only when the inbox is empty
				s.wake()
			}
			continue
		}
		timer.Reset(max(s.nextWake-now, 0))
		select {
		case <-s.inbox.changed:
		case <-timer.C:
			s.wake()
		}
	}
}

// WakeAt makes the shard wake the machine at a time on the shard's clock, or earlier. Before the
// shard calls [Machine.Wake], it forgets the times of all earlier calls of WakeAt.
func (s *Shard) WakeAt(at time.Duration) { s.nextWake = min(s.nextWake, at) }

// wake makes the machine do its due work.
func (s *Shard) wake() {
	s.lastWake, _ = s.Now()
	if s.nextWake <= s.lastWake {
		s.nextWake = never
		s.reloadLost(s.lastWake)
		s.watchDamage(s.lastWake)
		s.machine.Wake()
		s.flush()
	}
}

// refuseAll refuses all waiting requests. It is called when the shard ends.
func (s *Shard) refuseAll() {
	for _, e := range s.inbox.tasks { // after stop, no task is added
		if e.refuse != nil {
			e.refuse(wire.ErrNotCoordinator)
		}
	}
	for w := range s.awaiting {
		w.refuse(wire.ErrNotCoordinator)
	}
	if s.machine != nil {
		s.machine.Stop()
	}
	unanswered := s.inFlight
	if s.open != nil {
		unanswered = append(unanswered, s.open)
	}
	for _, b := range unanswered {
		for _, reply := range b.replies {
			reply(wire.ErrNotCoordinator)
		}
	}
	s.inFlight, s.open, s.machine, s.awaiting = nil, nil, nil, nil
}

// awaitingRequest is a request that waits for something outside of the shard.
type awaitingRequest struct{ refuse func(code wire.ErrorCode) }

// Await is for a request that waits for something outside of the shard, such as the response of
// another broker. It returns the function resume. When the wait is over, any goroutine may call
// resume, once, with a function run. Then the shard's goroutine calls run. If the shard ends before
// that, refuse is called instead. Exactly one of run and refuse is called.
func (s *Shard) Await(refuse func(code wire.ErrorCode)) (resume func(run func())) {
	w := &awaitingRequest{refuse}
	s.awaiting[w] = struct{}{}
	return func(run func()) {
		s.Post(func() {
			delete(s.awaiting, w)
			run()
		})
	}
}
