package listen

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// Budget limits the memory of requests in work, and of responses that their clients have not read
// yet. Requests wait until enough bytes are free. A response never waits, so the number of free
// bytes may be negative.
//
// Free bytes are given first to requests that hold a part of the budget already. Of the others, the
// requests of the owner that holds the least come first. So a user with a thousand greedy
// connections does not keep the memory from other users.
//
// One request at a time may exceed the budget, if it holds a part of the budget already. Without
// this exception, half-received requests that together hold the whole budget would wait for one
// another. And a request that is larger than the budget would need all of the budget, so it would
// have to wait until no other request holds a part.
type Budget struct {
	total int64
	// isShort is true while the number of free bytes is negative. Every request reads it.
	isShort atomic.Bool
	mu      struct {
		sync.Mutex
		free        int64
		withheld    int64              // see Withhold; free does not include these bytes
		isOverdrawn bool               // some request has mayOverdraw
		accounts    map[owner]*account // of the owners that hold bytes, or wait for some
		waiters     []*budgetWaiter    // in the order in which they began to wait
	}
}

// Withhold sets how many bytes of the budget are reserved for owners that do not hold any bytes
// yet. It is called when the process uses too much memory. Further requests of owners that already
// hold bytes then wait until earlier requests have ended.
func (b *Budget) Withhold(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.free -= n - b.mu.withheld
	b.mu.withheld = n
	b.isShort.Store(b.mu.free < 0)
	b.grantLocked()
}

// Total returns the size of the budget in bytes.
func (b *Budget) Total() int64 { return b.total }

// owner is the client that bytes of a budget are counted for: an authenticated principal, whatever
// its address, or the address of a client that is not authenticated.
type owner struct {
	principal auth.Principal
	ip        string
}

// account has what one owner uses of a budget. Budget.mu guards it.
type account struct {
	held    int64 // bytes that are not free
	waiting int   // requests that wait for bytes
}

// share is the part of a budget that one request or response holds.
type share struct {
	budget      *Budget
	owner       owner
	bytes       int64
	mayOverdraw bool // the request may grow, and takes no further bytes of the budget for that
}

// budgetWaiter is a request that waits for bytes of the budget.
type budgetWaiter struct {
	share        share         // updated before ready is closed
	account      *account      // of the owner
	missingBytes int64         // by how many bytes the share must grow
	ready        chan struct{} // closed when the share has grown
}

// NewBudget returns a budget of n bytes.
func NewBudget(n int64) *Budget {
	b := &Budget{total: n}
	b.mu.free, b.mu.accounts = n, map[owner]*account{}
	return b
}

// grow extends a request's share to n bytes, or to the whole budget if that is less. It waits for
// free bytes for at most maxWait. It returns false if the bytes did not come free in time, if ctx
// has ended, or if the client has hung up. To notice a client that hangs up, grow calls hasHungUp
// now and then during the wait.
func (b *Budget) grow(ctx context.Context, s *share, n int64, maxWait time.Duration, hasHungUp func() bool) bool {
	more := min(n, b.total) - s.bytes
	if more <= 0 || s.mayOverdraw {
		// A request that needs no further bytes does not queue behind requests that do.
		return true
	}
	b.mu.Lock()
	if (len(b.mu.waiters) == 0 || s.bytes > 0) && b.takeLocked(s, more) {
		b.mu.Unlock()
		return true
	}
	w := &budgetWaiter{*s, b.accountLocked(s.owner), more, make(chan struct{})}
	w.account.waiting++
	b.mu.waiters = append(b.mu.waiters, w)
	b.grantLocked() // it may be the turn of w already, since its owner holds less than the others
	b.mu.Unlock()
	if !w.wait(ctx, maxWait, hasHungUp) && b.removeWaiter(w) {
		return false
	}
	*s = w.share
	return true
}

// removeWaiter removes a waiter from the queue. It returns false if the waiter is not in the queue
// any more, because it got its bytes meanwhile.
func (b *Budget) removeWaiter(w *budgetWaiter) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.mu.waiters, w)
	if i < 0 {
		return false
	}
	b.mu.waiters = slices.Delete(b.mu.waiters, i, i+1)
	b.endWaitLocked(w)
	b.grantLocked()
	return true
}

// wait returns true when the share has grown, and false if the wait ended before.
func (w *budgetWaiter) wait(ctx context.Context, maxWait time.Duration, hasHungUp func() bool) bool {
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	check := time.NewTicker(100 * time.Millisecond)
	defer check.Stop()
	for {
		select {
		case <-w.ready:
			return true
		case <-check.C:
			if hasHungUp() {
				return false
			}
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// tryTake adds n bytes to the share, and returns true. If they are not free, it adds nothing, and
// returns false.
func (s *share) tryTake(n int64) bool {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	if s.budget.mu.free < n {
		return false
	}
	s.takeAnywayLocked(n)
	return true
}

// takeWithinEqualPart adds n bytes to the share, even if they are not free, and returns true. It
// adds nothing, and returns false, if the owner would then hold more than an equal part of the
// budget: the total divided by the number of owners.
func (s *share) takeWithinEqualPart(n int64) bool {
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	held, owners := n, int64(len(b.mu.accounts))
	if a := b.mu.accounts[s.owner]; a != nil {
		held += a.held
	} else {
		owners++
	}
	if held*owners > b.total {
		return false
	}
	s.takeAnywayLocked(n)
	return true
}

// takeAnyway adds n bytes to the share, even if they are not free.
func (s *share) takeAnyway(n int64) {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	s.takeAnywayLocked(n)
}

func (s *share) takeAnywayLocked(n int64) {
	s.budget.addLocked(s.owner, n)
	s.bytes += n
}

// release gives the share back to its budget.
func (s *share) release() {
	if s.bytes == 0 {
		return
	}
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addLocked(s.owner, -s.bytes)
	if s.mayOverdraw {
		b.mu.isOverdrawn = false
	}
	if b.mu.free > b.total {
		panic("listen: more request memory released than taken")
	}
	b.grantLocked()
	*s = share{}
}

// accountLocked returns the account of an owner.
func (b *Budget) accountLocked(o owner) *account {
	a := b.mu.accounts[o]
	if a == nil {
		a = &account{}
		b.mu.accounts[o] = a
	}
	return a
}

// forgetLocked removes the account of an owner that does not use the budget any more.
func (b *Budget) forgetLocked(o owner, a *account) {
	if a.held == 0 && a.waiting == 0 {
		delete(b.mu.accounts, o)
	}
}

// addLocked counts n more bytes for an owner. The parameter n is negative if they are released.
func (b *Budget) addLocked(o owner, n int64) {
	b.mu.free -= n
	b.isShort.Store(b.mu.free < 0)
	a := b.accountLocked(o)
	a.held += n
	b.forgetLocked(o, a)
}

func (b *Budget) endWaitLocked(w *budgetWaiter) {
	w.account.waiting--
	b.forgetLocked(w.share.owner, w.account)
}

// mustAwaitMemory reports whether an owner must wait for memory before a long response is made for
// it. This is so if the number of free bytes is negative, and the owner holds at least an equal
// part of the budget: the total divided by the number of owners.
func (b *Budget) mustAwaitMemory(o owner) bool {
	if !b.isShort.Load() {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.mu.accounts[o]
	return b.mu.free < 0 && a != nil && a.held*int64(len(b.mu.accounts)) >= b.total
}

// grantLocked gives free bytes to waiters: first to those that hold a part of the budget already,
// then to those whose owner holds the least.
func (b *Budget) grantLocked() {
	serve := func(w *budgetWaiter) bool {
		served := b.takeLocked(&w.share, w.missingBytes)
		if served {
			b.endWaitLocked(w)
			close(w.ready)
		}
		return served
	}
	b.mu.waiters = slices.DeleteFunc(b.mu.waiters, func(w *budgetWaiter) bool { return w.share.bytes > 0 && serve(w) })
	for len(b.mu.waiters) > 0 && b.mu.free+b.mu.withheld > 0 {
		next := 0
		for i, w := range b.mu.waiters {
			if w.account.held < b.mu.waiters[next].account.held {
				next = i
			}
		}
		if !serve(b.mu.waiters[next]) {
			return
		}
		b.mu.waiters = slices.Delete(b.mu.waiters, next, next+1)
	}
}

// takeLocked reports whether a request may grow by a number of bytes, the parameter more. If that
// many bytes are free, takeLocked adds them to the request's share. If not, it adds nothing, but it
// may allow the share to overdraw the budget from now on. It does so if the share is not empty, and
// no other share is allowed to. If takeLocked returns false, the request has to wait.
func (b *Budget) takeLocked(s *share, more int64) bool {
	free := b.mu.free
	if a := b.mu.accounts[s.owner]; a == nil || a.held == 0 {
		free += b.mu.withheld // see Withhold
	}
	switch {
	case free >= more:
		b.addLocked(s.owner, more)
		s.bytes += more
	case s.bytes > 0 && !b.mu.isOverdrawn:
		b.mu.isOverdrawn, s.mayOverdraw = true, true
	default:
		return false
	}
	return true
}
