package listen

import "time"

// The functions of this file share the request memory among clients.

// minCountedResponse is the size, in bytes, of the smallest response that takes memory of the
// budget.
const minCountedResponse = 2 << 10

// memoryCheckInterval is how often a request that awaits memory for its response looks for it.
const memoryCheckInterval = 50 * time.Millisecond

// newShare returns an empty share of the budget that the client uses.
func (c *Conn) newShare() share {
	s := share{budget: c.listener.opts.Budget, owner: owner{ip: c.ip}}
	if id := c.identity.Load(); id != nil {
		s.owner = owner{principal: id.Principal}
	}
	if !c.isKnown() {
		s.budget = c.listener.opts.SetupBudget
	}
	return s
}

// takeResponseMemory takes memory of the budget for the response, until the client has read it.
func (r *Request) takeResponseMemory() {
	n := 0
	for i := range r.pieces {
		n += len(r.pieces[i].Bytes)
	}
	if n >= minCountedResponse {
		r.responseShare = r.newShare()
		r.responseShare.takeAnyway(int64(n))
	}
}

// AwaitMemory waits as long as two things are true: no request memory is free, and the client holds
// at least an equal part of the budget, which is the total divided by the number of clients that
// use the budget. Most likely, the client holds this part for responses that it does not read.
// Handlers call AwaitMemory before they make a response that can be much longer than the request.
func (r *Request) AwaitMemory() {
	if r.relayed != nil {
		return
	}
	s := r.newShare()
	if !s.budget.mustAwaitMemory(s.owner) {
		return
	}
	r.BeginWait()
	c := r.Conn
	c.setReaderBlocked(true)
	defer c.setReaderBlocked(false)
	for s.budget.mustAwaitMemory(s.owner) {
		select {
		case <-time.After(memoryCheckInterval):
		case <-c.done:
			return
		}
	}
}

// LacksMemory reports whether [Request.AwaitMemory] would wait.
func (r *Request) LacksMemory() bool {
	if r.relayed != nil {
		return false
	}
	s := r.newShare()
	return s.budget.mustAwaitMemory(s.owner)
}

// PauseForMemory waits for memoryCheckInterval, or until the connection ends. Handlers call it
// between two calls of [Request.LacksMemory]. Any goroutine may call it, unless the request may
// overlap earlier ones. It returns false if the connection has ended.
func (r *Request) PauseForMemory() bool {
	select {
	case <-time.After(memoryCheckInterval):
		return true
	case <-r.Conn.done:
		return false
	}
}

func (c *Conn) setReaderBlocked(is bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.isReaderBlocked = is
}

// HeldMemory is memory that a client makes this broker keep after its request.
type HeldMemory struct{ share share }

// Release gives the memory back.
func (h *HeldMemory) Release() { h.share.release() }

// Hold takes n bytes of a budget for what the client's request makes this broker keep. If the bytes
// are not free, Hold takes them only if the client then holds at most an equal part of the budget,
// and otherwise returns nil.
func (r *Request) Hold(b *Budget, n int64) *HeldMemory {
	s := r.newShare()
	s.budget = b
	if !s.tryTake(n) && !s.takeWithinEqualPart(n) {
		return nil
	}
	return &HeldMemory{s}
}
