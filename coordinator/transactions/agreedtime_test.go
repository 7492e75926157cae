package transactions

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

func TestTimeoutsAreMonotonicAndExpiryWaitsForAnAgreedTime(t *testing.T) {
	for _, jump := range []time.Duration{1000 * time.Hour, -1000 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var offset atomic.Int64
			var isAgreed atomic.Bool
			w := newWorld(t, 1, 2)
			defer w.closeLogs()
			w.journal.FailsRandomly = false
			w.agreedTime = func() (time.Time, bool) { return time.Now().Add(time.Duration(offset.Load())), isAgreed.Load() }
			store, err := kv.OpenFS("store", vfs.NewMem())
			if err != nil {
				t.Fatal(err)
			}
			c := w.start(store)
			p := &producer{w: w, name: "a"}
			p.init()
			for partition := range wire.Partition(2) {
				if code := p.write(wire.TopicPartition{Topic: "t", Partition: partition}, "value"); code != wire.ErrNone {
					t.Error(code)
				}
				offset.Store(int64(jump))
			}
			wantAfter := func(wait time.Duration, want string) {
				<-time.After(wait)
				if got := stateOf(c, "a"); got != want {
					t.Errorf("jump of %s: %s later, the state is %q, want %q", jump, wait, got, want)
				}
			}
			wantAfter(50*time.Second, "Ongoing")
			wantAfter(20*time.Second, "CompleteAbort")
			offset.Store(int64(2 * jump.Abs()))
			wantAfter(2*time.Hour, "CompleteAbort")
			isAgreed.Store(true)
			wantAfter(2*time.Hour, "")
			w.stop(c)
			if err := store.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
