package connection

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"
)

// WithReading is WithSession for a command whose work grows with the cluster. Its time limit, and the
// delay of its notice, count from the last response. So do must not repeat requests until its context ends.
// It calls StopNotice before a long output, which may wait for its reader.
func WithReading(c *cli.Context, do func(*Session) error) error {
	return WithSession(c, func(s *Session) error {
		defer s.followProgress(c.Context)()
		return do(s)
	})
}

// followProgress replaces the context of the session, until end is called.
func (s *Session) followProgress(parent context.Context) (end func()) {
	ctx, extend, cancel := withIdleTimeout(parent, RequestTimeout)
	s.Ctx = ctx
	s.responses.setCallback(func() {
		extend()
		if s.notice.Stop() {
			s.notice.Reset(noticeDelay)
		}
	})
	return func() {
		s.responses.setCallback(nil)
		cancel()
	}
}

// responseHook calls a callback after each response of a broker.
type responseHook struct {
	mu       sync.Mutex
	callback func() // may be nil
}

func (h *responseHook) setCallback(callback func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.callback = callback
}

// OnBrokerRead implements [kgo.HookBrokerRead].
func (h *responseHook) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil && h.callback != nil {
		h.callback()
	}
}

// withIdleTimeout returns a context that ends with [context.DeadlineExceeded] when extend was not called for a time.
func withIdleTimeout(parent context.Context, timeout time.Duration) (_ context.Context, extend, cancel func()) {
	inner, end := context.WithCancelCause(parent)
	timer := time.AfterFunc(timeout, func() { end(context.DeadlineExceeded) })
	extend = func() { timer.Reset(timeout) }
	cancel = func() {
		timer.Stop()
		end(nil)
	}
	return idleContext{inner, parent}, extend, cancel
}

// idleContext reports a timeout where its inner context would report a cancellation.
type idleContext struct {
	context.Context
	parent context.Context
}

// Err implements [context.Context].
func (c idleContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// Value hides the inner context. Derived contexts would otherwise find it, and take its error.
func (c idleContext) Value(key any) any { return c.parent.Value(key) }
