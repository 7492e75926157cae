package listen

import (
	"cmp"
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire/message"
)

// awaitSlot waits for a slot. It returns false without one if ctx ends, or if the client has gone.
func (c *Conn) awaitSlot(ctx context.Context, isBegun bool) bool {
	slots := c.listener.opts.Limiter.slots
	if c.skipsAcks.Load() {
		// A producer with acks=0 may hang up while its last records wait behind this request.
		return slots.acquire(ctx, c.ip, isBegun)
	}
	c.setReaderBlocked(true)
	defer c.setReaderBlocked(false)
	if !slots.acquire(ctx, c.ip, isBegun) {
		return false
	}
	if c.hasHungUp() {
		slots.release()
		return false
	}
	return true
}

// ReplyExpensive completes the request with a response that takes much CPU and memory to make. Only
// a few of those are made at a time, so respond must not wait for anything. It is not called if the
// client disconnects while the request waits, unless it produces with acks=0. Only Handle may call
// ReplyExpensive.
func (r *Request) ReplyExpensive(respond func() message.Response) {
	slots := r.listener.opts.Limiter.slots
	if !slots.tryAcquire() && !r.awaitSlotAndMemory() {
		r.Disconnect()
		return
	}
	defer slots.release()
	r.Reply(respond())
}

func (r *Request) awaitSlotAndMemory() bool {
	if r.work != nil {
		// The wait does not count for the client's quota.
		defer func(since time.Time) { r.work.begun = r.work.begun.Add(time.Since(since)) }(time.Now())
	}
	r.writeAfterHandle() // earlier responses need not wait
	for r.awaitSlot(r.ctx, false) {
		// Other responses of the client were made during the wait, and it may not read them.
		if !r.LacksMemory() {
			return true
		}
		r.listener.opts.Limiter.slots.release()
		r.AwaitMemory()
	}
	return false
}

// handshakeSocket is the connection below TLS. During the handshake, it holds a slot from the end
// of a read to the next read or write. That is when the TLS library computes.
type handshakeSocket struct {
	net.Conn
	client *Conn
	// holdsSlot is atomic, since any goroutine that closes the connection writes an alert.
	holdsSlot, hasWritten atomic.Bool

	// Only the reader uses these.
	handshake context.Context // nil: the handshake is not running
	isBegun   bool
}

// NetConn returns the connection that s wraps. Package socket needs it for system calls.
func (s *handshakeSocket) NetConn() net.Conn { return s.Conn }

func (s *handshakeSocket) Read(p []byte) (int, error) {
	if s.handshake == nil {
		return s.Conn.Read(p)
	}
	s.releaseSlot()
	n, err := s.Conn.Read(p)
	if n == 0 {
		return 0, err
	}
	if !s.acquireSlot() {
		return 0, cmp.Or(s.handshake.Err(), io.EOF)
	}
	s.isBegun = true
	s.holdsSlot.Store(true)
	return n, err
}

func (s *handshakeSocket) acquireSlot() bool {
	slots := s.client.listener.opts.Limiter.slots
	switch {
	case slots.tryAcquire():
		return true
	case s.hasWritten.Load():
		// The client is served even if it has gone: it may have sent records with acks=0 before.
		return slots.acquire(s.handshake, s.client.ip, true)
	}
	return s.client.awaitSlot(s.handshake, s.isBegun)
}

func (s *handshakeSocket) Write(p []byte) (int, error) {
	if s.holdsSlot.Load() {
		s.hasWritten.Store(true)
		s.releaseSlot()
	}
	return s.Conn.Write(p)
}

func (s *handshakeSocket) releaseSlot() {
	if s.holdsSlot.Swap(false) {
		s.client.listener.opts.Limiter.slots.release()
	}
}

// runHandshake makes the TLS handshake of the client.
func (s *handshakeSocket) runHandshake(ctx context.Context) error {
	s.handshake = ctx
	err := s.client.tls.HandshakeContext(ctx)
	s.handshake = nil
	s.releaseSlot()
	return err
}
