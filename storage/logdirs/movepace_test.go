package logdirs

import (
	"testing"
	"testing/synctest"
	"time"
)

// A move waits for as long as its rate says, and goes on soon after a low rate was raised.
func TestAMoveFollowsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		s.SetMoveRate(10)
		begun := time.Now()
		s.pace(t.Context(), 25, 0)
		if got, want := time.Since(begun), 2600*time.Millisecond; got != want {
			t.Errorf("25 bytes at 10 a second: waited %s of simulated time, want %s", got, want)
		}
		time.AfterFunc(time.Minute, func() { s.SetMoveRate(1e9) })
		begun = time.Now()
		s.pace(t.Context(), 1<<20, 0)
		if got := time.Since(begun); got < time.Minute || got > time.Minute+time.Second {
			t.Errorf("the rate was raised after a minute: waited %s of simulated time, want at most %s more", got, time.Second)
		}
	})
}
