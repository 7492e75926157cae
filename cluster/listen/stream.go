package listen

import "slices"

// Detach completes a request whose response is not tied to it, as in a stream whose responses may
// precede their requests. Handle must call it before it does anything else with the request. Responses
// are made with [Request.NewResponse]. The reader writes none of them, so it goes on reading even if
// the peer reads nothing until its own write has ended.
func (r *Request) Detach() {
	c := r.Conn
	c.mu.Lock()
	c.mu.queue = slices.DeleteFunc(c.mu.queue, func(queued *Request) bool { return queued == r })
	c.mu.Unlock()
	r.ReleaseBody()
	r.BeginLongWork()
}

// NewResponse returns a request that stands for the next response on the connection of a detached
// request. The caller must complete it at once. Any goroutine may call NewResponse.
func (r *Request) NewResponse(correlationID int32) *Request {
	next := &Request{Conn: r.Conn, Header: r.Header, begun: r.begun}
	next.Header.CorrelationID = correlationID
	next.localEnd.Store(r.localEnd.Load())
	c := r.Conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isClosedLocked() {
		c.mu.queue = append(c.mu.queue, next)
	}
	return next
}
