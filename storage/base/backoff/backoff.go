// Package backoff has the waits of retry loops in all layers: exponential backoff with and without
// jitter, and a sleep that a context cancels.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits for d, or until ctx ends. It reports whether ctx is still live.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Double returns the delay that follows last: twice as long, at least first, and at most limit.
// A loop starts with a last of 0, or with a delay of its own and a first of 0.
//
// Double is for the delays that jitter would harm or not help: rate limits, retries that are
// counted or batched, and polls of local state. Other retries use [Next].
func Double(last, first, limit time.Duration) time.Duration {
	return min(max(2*last, first), limit)
}

// Next is [Double] with jitter, so that nodes that failed together do not retry together. The
// jitter takes up to 20% off and never adds, so limit still bounds what a retry adds to a failover.
func Next(last, first, limit time.Duration) time.Duration {
	delay := Double(last, first, limit)
	// The clock is the seed. In a simulation the jitter thus follows from the simulated time, and
	// simulations that run in parallel share no generator.
	random := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	return delay - time.Duration(random.Float64()*float64(delay/5))
}
