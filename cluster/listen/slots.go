package listen

import (
	"container/list"
	"context"
	"runtime"
	"sync"
	"time"
)

// slots bounds how many goroutines do expensive work for clients at a time. Go's scheduler has no
// priorities: behind a thousand runnable handshakes, each step of a heartbeat would wait for all of
// them. Here they are parked instead, and the addresses take turns.
//
// The holder of a slot only computes. It never waits for a client, a disk or another node.
type slots struct {
	size int

	mu        sync.Mutex
	free      int
	queues    map[string]*slotQueue // by address; none is empty
	order     list.List             // of the queues; the first is served next
	yieldedAt time.Time
}

// slotQueue has the waiters of one address.
type slotQueue struct {
	ip           string
	place        *list.Element // in slots.order
	begun, fresh list.List     // of *slotWaiter, the oldest first
	served       int           // of fresh
}

type slotWaiter struct {
	since   time.Time
	granted chan struct{}
}

const (
	// maxOrderlyWait is the wait from which a queue counts as overloaded.
	maxOrderlyWait = 500 * time.Millisecond
	// oldestEvery says how often an overloaded queue still serves its oldest waiter, so none starves.
	oldestEvery = 4
	// yieldInterval is how long expensive work may run before all other goroutines get to run.
	yieldInterval = 2 * time.Millisecond
)

func newSlots(count int) *slots {
	return &slots{size: count, free: count, queues: map[string]*slotQueue{}}
}

// prefersNewest reports whether a queue serves its newest waiter next. If it kept the order under
// overload, it would work only for clients that are about to give up.
func prefersNewest(longestWait time.Duration, served int) bool {
	return longestWait > maxOrderlyWait && served%oldestEvery != 0
}

// tryAcquire takes a slot if one is free.
func (s *slots) tryAcquire() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free == 0 {
		return false
	}
	s.free--
	return true
}

// acquire takes a slot, or returns false when ctx ends. Work that is begun goes before other work
// of its address, since what it has cost would otherwise be lost.
func (s *slots) acquire(ctx context.Context, ip string, isBegun bool) bool {
	w := &slotWaiter{since: time.Now(), granted: make(chan struct{})}
	s.mu.Lock()
	q := s.queues[ip]
	if q == nil {
		q = &slotQueue{ip: ip}
		q.place = s.order.PushBack(q)
		s.queues[ip] = q
	}
	waiters := &q.fresh
	if isBegun {
		waiters = &q.begun
	}
	place := waiters.PushBack(w)
	s.grantLocked()
	s.mu.Unlock()
	select {
	case <-w.granted:
		return true
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-w.granted:
		s.free++
		s.grantLocked()
	default:
		waiters.Remove(place)
		s.dropIfEmptyLocked(q)
	}
	return false
}

// release gives a slot back.
func (s *slots) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.yieldedAt) > yieldInterval {
		// With one processor, each goroutine would find the slot free, and none would be parked. So
		// the others run while it is still held.
		s.mu.Unlock()
		runtime.Gosched()
		s.mu.Lock()
		s.yieldedAt = time.Now()
	}
	s.free++
	s.grantLocked()
}

func (s *slots) grantLocked() {
	if s.free == 0 || s.order.Len() == 0 {
		return
	}
	q := s.order.Front().Value.(*slotQueue)
	s.free--
	close(q.takeNext().granted)
	s.order.MoveToBack(q.place)
	s.dropIfEmptyLocked(q)
}

func (s *slots) dropIfEmptyLocked(q *slotQueue) {
	if q.begun.Len()+q.fresh.Len() == 0 {
		s.order.Remove(q.place)
		delete(s.queues, q.ip)
	}
}

func (q *slotQueue) takeNext() *slotWaiter {
	if first := q.begun.Front(); first != nil {
		return q.begun.Remove(first).(*slotWaiter)
	}
	q.served++
	next := q.fresh.Front()
	if prefersNewest(time.Since(next.Value.(*slotWaiter).since), q.served) {
		next = q.fresh.Back()
	}
	return q.fresh.Remove(next).(*slotWaiter)
}
