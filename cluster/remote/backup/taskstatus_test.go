package backup

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// A repeated sweep must also keep what the roots since its first attempt name.
func TestAFailedSweepIsRepeatedWithTheLaterRoots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &controller{Service: &Service{}, lastSweep: sweep{horizon: bucket.PointName{Number: 5}}}
		started := 0
		retry := func(when string, want int) {
			t.Helper()
			c.retrySweep(t.Context(), func(func()) { started++ })
			if started != want {
				t.Fatalf("%s: %d sweeps have begun, want %d", when, started, want)
			}
		}
		retry("without a failure", 0)
		c.swept.note(errors.New("access denied"))
		retry("during the pause", 0)
		c.lastSweep.addRoots([]bucket.PointName{{Number: 4}, {Number: 9}})
		time.Sleep(background.RetryPause)
		retry("after the pause", 1)
		retry("during the sweep", 1)
		if got := c.lastSweep; got.horizon.Number != 5 || !slices.Equal(got.roots, []bucket.PointName{{Number: 9}}) {
			t.Errorf("the sweep is %+v, want the horizon 5 and the root 9", got)
		}
	})
}
