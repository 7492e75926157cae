package bucketlink

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// One late request costs a second of direct traffic. While the bucket is down, an attempt delays
// producers only once in maxPause.
const (
	firstPause = time.Second
	maxPause   = 30 * time.Second
)

// maxSlowRequests in a row count as a failure. A slow one takes more than half of its timeout.
const maxSlowRequests = 3

// breaker is a circuit breaker for one kind of request.
type breaker struct {
	transport    *Transport
	part         string       // its name in the health
	slowRequests atomic.Int32 // in a row

	mu      sync.Mutex
	pause   time.Duration // the last one; 0: all is well
	retryAt time.Time
}

func (b *breaker) allows() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !time.Now().Before(b.retryAt)
}

// try makes a request with a timeout, and notes its result. After an error, the request may still be running:
// a library that waits for credentials does not heed its context, and producers must not wait with it.
func (b *breaker) try(ctx context.Context, request func(context.Context) error) error {
	timeout := b.transport.timeout()
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	begin := time.Now()
	result := make(chan error, 1)
	go func() { result <- request(bounded) }()
	var err error
	select {
	case err = <-result:
	case <-bounded.Done():
		err = bounded.Err()
	}
	switch {
	case err == nil && time.Since(begin) > timeout/2:
		if b.slowRequests.Add(1) >= maxSlowRequests {
			b.fail(fmt.Errorf("the bucket is slow: its last requests took more than %s each", timeout/2))
		}
	case err == nil:
		b.slowRequests.Store(0)
		b.succeed()
	case ctx.Err() != nil: // the connection has ended, which says nothing about the bucket
	case bounded.Err() != nil:
		b.fail(fmt.Errorf("the request took more than %s: %w", timeout, err))
	default:
		b.fail(err)
	}
	return err
}

func (b *breaker) fail(err error) {
	t := b.transport
	t.failures.Add(1)
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if now.Before(b.retryAt) {
		return // requests that fail together count once
	}
	b.pause = backoff.Double(b.pause, firstPause, maxPause)
	b.retryAt = now.Add(b.pause)
	t.opts.Duty.Report(b.part, err)
	t.opts.Log.Warn("replication through the bucket has failed; records cross racks directly for now", "part", b.part, "retry_in", b.pause, "error", err)
}

// succeed shortens the pause only a little. If every second request fails, nearly all records go
// directly, and the health must say so.
func (b *breaker) succeed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pause -= b.pause / 16
	if b.pause < firstPause/2 {
		b.pause = 0
		b.transport.opts.Duty.Report(b.part, nil)
	}
}

// forgetIfIdle drops a failure after which nothing has failed for long, as when the traffic has ended.
func (b *breaker) forgetIfIdle() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.retryAt) > 2*maxPause {
		b.pause = 0
		b.transport.opts.Duty.Forget(b.part)
	}
}
