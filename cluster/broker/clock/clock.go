package clock

import (
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire/mutant"
)

const (
	// minValidity is how long an agreement lasts at least without a confirmation. It covers the election
	// of a controller.
	minValidity = 15 * time.Second
	// maxRoundTrip is the longest heartbeat whose verdict is used. The error of the time is as large.
	maxRoundTrip = 10 * time.Second
	// reportDelay is how long deletion waits before that is reported. A short wait is part of each start.
	reportDelay = 5 * time.Second
)

// Clock is the cluster's time on one node. Any goroutine may read it, and one may call [Clock.Adopt].
type Clock struct {
	wallError func() time.Duration
	start     time.Time // only its monotonic reading is used
	state     atomic.Pointer[state]
	// behindAll measures how long the carried time has been too early by the guesses of the controller.
	// Only Adopt uses it.
	behindAll streak
}

// state never changes, so that the time is read without a lock.
type state struct {
	basis       Basis     // of the last verdict that was adopted; "": none
	origin      time.Time // the cluster's time at Clock.start
	agreedUntil time.Duration
}

// New returns a clock that has no agreed time yet. Tests pass a function that returns how wrong the
// node's wall clock is; otherwise wallError is nil.
func New(wallError func() time.Duration) *Clock {
	c := &Clock{wallError: wallError, start: time.Now()}
	c.state.Store(&state{origin: c.ownAt(c.start)})
	return c
}

// own reads the wall clock.
func (c *Clock) own() time.Time { return c.ownAt(time.Now()) }

// ownAt returns a result of [time.Now] without its monotonic reading, which would hide steps.
func (c *Clock) ownAt(t time.Time) time.Time {
	if c.wallError != nil {
		t = t.Add(c.wallError())
	}
	return t.Round(0)
}

// Now returns the cluster's time. If isAgreed is false, the time is good enough for a stamp, but nothing
// may be deleted or refused because of it.
func (c *Clock) Now() (now time.Time, isAgreed bool) {
	s := c.state.Load()
	if s.basis == Alone || mutant.TrustOwnClock.On() {
		return c.own(), true
	}
	elapsed := time.Since(c.start)
	return s.origin.Add(elapsed), elapsed < s.agreedUntil
}

// AgreedOrOwn returns the agreed time, or the node's own if there is none.
func (c *Clock) AgreedOrOwn() time.Time {
	if now, isAgreed := c.Now(); isAgreed {
		return now
	}
	return c.own()
}

// Later returns the later one of the agreed time and the node's own. A credential must be valid by both.
func (c *Clock) Later() time.Time {
	own := c.own()
	if now := c.AgreedOrOwn(); now.After(own) {
		return now
	}
	return own
}

// Read returns the reading for a heartbeat.
func (c *Clock) Read() Reading {
	own := c.own()
	now := own
	s := c.state.Load()
	if s.basis != Alone {
		now = s.origin.Add(time.Since(c.start))
	}
	return Reading{OwnMs: own.UnixMilli(), InUseMs: now.UnixMilli(), WasAgreed: s.basis == Majority}
}

// Adopt takes the verdict of a heartbeat that has just ended, and took the time roundTrip. An agreement
// lasts at least as long as the broker's session.
func (c *Clock) Adopt(v Verdict, roundTrip, session time.Duration) {
	last := c.state.Load()
	isGuess := v.Basis != Majority && v.Basis != Alone
	if roundTrip > maxRoundTrip {
		return
	}
	now := time.Now()
	elapsed := now.Sub(c.start)
	// An agreed time is better than a guess, unless it has expired, no running clock matches it, and it is
	// earlier. That is the state after a suspension, and stamps that are too early would delete records.
	c.behindAll.note(elapsed, v.Basis == Latest && v.NowMs > last.origin.Add(elapsed+Tolerance).UnixMilli())
	isOutdated := c.behindAll.hasSettled(elapsed) && elapsed >= last.agreedUntil
	if isGuess && last.basis == Majority && !isOutdated {
		return
	}
	own := c.ownAt(now)
	next := &state{basis: v.Basis, agreedUntil: last.agreedUntil}
	matches := func(t time.Time) bool { return isWithin(t.UnixMilli(), v.NowMs, precision+roundTrip) }
	switch {
	case matches(own):
		next.origin = own.Add(-elapsed)
	case matches(last.origin.Add(elapsed)): // stamps must not jitter with the latency of heartbeats
		next.origin = last.origin
	default:
		next.origin = time.UnixMilli(v.NowMs).Add(-elapsed)
	}
	switch {
	case v.Basis == Majority:
		next.agreedUntil = elapsed + max(minValidity, session)
	case last.basis == Alone || last.basis == "": // the wait for an agreement begins now
		next.agreedUntil = elapsed
	}
	c.state.Store(next)
}

// Status returns how far the node's own clock is ahead of the cluster's time, and whether deletion by
// age has been waiting for an agreement.
func (c *Clock) Status() (offset time.Duration, isWaiting bool) {
	now, isAgreed := c.Now()
	offset = c.own().Sub(now).Round(time.Millisecond)
	return offset, !isAgreed && time.Since(c.start) > c.state.Load().agreedUntil+reportDelay
}
