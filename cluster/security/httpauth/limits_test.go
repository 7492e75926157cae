package httpauth

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var (
	proxyAddress = netip.MustParseAddr("2001:db8::1")
	errWrong     = errors.New("wrong password")
)

func accept() error { return nil }

// Callers fail for a minute of the bubble's clock, from addresses of one network. Meanwhile a user logs in.
func TestFailuresAreBoundedAndLockNoOtherCallerOut(t *testing.T) {
	outdated := func(int64) (string, string) { return "alice", "old" }
	oneName := func(n int64) (string, string) { return "alice", fmt.Sprint(n) }
	manyNames := func(n int64) (string, string) { return fmt.Sprint(n), "guess" }
	for name, c := range map[string]struct {
		callers   int
		guess     func(n int64) (user, password string)
		maxChecks int64
		user      string
		from      netip.Addr
		maxWait   time.Duration
	}{
		"an outdated password of the same name": {200, outdated, 610, "alice", proxyAddress, 0},
		"guesses for the same name":             {1, oneName, 36, "alice", proxyAddress, 4 * time.Second},
		"guesses for another name":              {200, oneName, 36, "bob", proxyAddress, 0},
		"guesses from another network":          {200, oneName, 36, "alice", netip.MustParseAddr("2001:db8:1::1"), 0},
		"many names, and a new user":            {20, manyNames, 660, "bob", proxyAddress, 3 * time.Second},
		"many names, and a regular user":        {200, manyNames, 660, "regular", proxyAddress, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l Limits
			var sent, checks atomic.Int64
			var callers sync.WaitGroup
			_ = l.Try(t.Context(), proxyAddress, "regular", "right", accept)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for i := range c.callers {
				callers.Go(func() {
					for ctx.Err() == nil && checks.Load() <= c.maxChecks {
						user, password := c.guess(sent.Add(1))
						_ = l.Try(ctx, netip.MustParseAddr(fmt.Sprint("2001:db8::", i+1)), user, password, func() error { checks.Add(1); return errWrong })
					}
				})
			}
			begin := <-time.After(30 * time.Second)
			if err := l.Try(ctx, c.from, c.user, "right", accept); err != nil || time.Since(begin) > c.maxWait {
				t.Errorf("%s: the valid login got %v after %v; want success within %v", name, err, time.Since(begin), c.maxWait)
			}
			callers.Wait()
			if checks.Load() > c.maxChecks {
				t.Errorf("%s: over %d wrong passwords were checked in a minute", name, c.maxChecks)
			}
		})
	}
}

func TestFailuresOfManyAddressesTakeBoundedMemory(t *testing.T) {
	var l Limits
	address := netip.MustParseAddr("10.0.0.0")
	for range maxQueues {
		address = address.Next()
		_ = l.Try(t.Context(), address, "alice", "guess", func() error { return errWrong })
	}
	if err := l.Try(t.Context(), proxyAddress, "alice", "right", accept); err != nil || len(l.queues) > maxQueues {
		t.Errorf("got %v with %d queues; want success with at most %d", err, len(l.queues), maxQueues)
	}
}
