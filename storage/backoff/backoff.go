// Package backoff has the waits of retry loops in all layers: exponential backoff with and without
// jitter, and a sleep that a context cancels.
package backoff

import (
	"context"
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
