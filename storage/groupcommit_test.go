package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// A producer sends a batch whenever it has fewer than some in flight. The clock is simulated.
func TestRequestsInFlightShareASync(t *testing.T) {
	const syncTime, sendTime, rounds = 4 * time.Millisecond, 100 * time.Microsecond, 100
	for _, inFlight := range []wire.Offset{1, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := testConfig(vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
				if op == vfs.OpSync {
					<-time.After(syncTime)
				}
				return nil
			}), &testKeeper{})
			synced := make(chan struct{}, rounds*inFlight)
			c.Schedule, c.OnDurable = nil, func(wire.Offset) { synced <- struct{}{} }
			l, _, err := Open(c, Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Abandon()
			begun, all := time.Now(), rounds*inFlight-1 // the last sync waits in vain
			for deadline := wait.NewDeadline(t); l.Durable() < all; {
				deadline.Check("%d batches are durable, want %d", l.Durable(), all)
				if l.End() == min(l.Durable()+inFlight, all) {
					<-synced
					continue
				}
				<-time.After(sendTime)
				mustAppend(t, l, testBatch{valueBytes: 100})
			}
			synctest.Wait()
			if round := time.Since(begun) / rounds; round > syncTime*5/4 || l.wal.bypassed != 0 {
				t.Errorf("%d in flight: a round takes %s, and %d bytes still count as waiting; want about one sync, and none", inFlight, round, l.wal.bypassed)
			}
		})
	}
}
