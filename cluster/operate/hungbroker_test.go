package operate

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestAnAttemptThatIgnoresItsTimeoutIsLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		got, err := RequestAnyBroker(t.Context(), func(context.Context) (int32, error) {
			attempt := attempts.Add(1)
			if attempt == 1 {
				<-t.Context().Done()
			}
			return attempt, nil
		})
		if got != 2 || err != nil {
			t.Errorf("got the result of attempt %d and %v, want that of the second", got, err)
		}
	})
}
