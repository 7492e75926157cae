package backoff

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsTimeOrItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if isLive := Sleep(ctx, time.Second); !isLive || time.Since(start) != time.Second {
			t.Errorf("got %t after %s, want true after 1s", isLive, time.Since(start))
		}
		if isLive := Sleep(ctx, time.Hour); isLive || time.Since(start) != time.Minute {
			t.Errorf("got %t after %s, want false after 1m", isLive, time.Since(start))
		}
		if Sleep(ctx, 0) {
			t.Error("got true without a delay, want false since the context has ended")
		}
	})
}
