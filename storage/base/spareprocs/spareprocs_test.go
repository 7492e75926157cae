package spareprocs

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestProcessorsAreSpareOnlyWhileSlowSyncsOverlap(t *testing.T) {
	t.Setenv("GOMAXPROCS", "2")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	defer isEnabled.Store(false)
	synctest.Test(t, func(t *testing.T) {
		run := func(threads int, took, length time.Duration, isMore bool) {
			t.Helper()
			for range length / took {
				<-time.After(took)
				for range threads {
					NoteWait(took)
				}
			}
			if got := runtime.GOMAXPROCS(0); got < 2 || got > 2+maxSpare || got > 2 != isMore {
				t.Errorf("%d threads with syncs of %s for %s: %d processors, want spare ones: %t", threads, took, length, got, isMore)
			}
		}
		run(8, time.Millisecond, time.Second, false)
		Enable()
		run(1, time.Millisecond, time.Second, false)
		run(8, 200*time.Microsecond, time.Second, false)
		run(2, time.Millisecond, time.Second, true)
		run(100, time.Millisecond, time.Second, true)
		run(0, time.Second, time.Second, true)
		run(0, time.Second, time.Minute, false)
	})
}
