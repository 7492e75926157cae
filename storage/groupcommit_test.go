package storage

import (
	"sync/atomic"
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
			}), &testCheckpointStore{})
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

// On a fast disk, a slow sync has only queued behind the bytes of other logs.
func TestOneQuickSyncShowsThatTheDiskIsFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncTime atomic.Int64
		c := testConfig(vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
			if op == vfs.OpSync {
				<-time.After(time.Duration(syncTime.Load()))
			}
			return nil
		}), &testCheckpointStore{})
		c.Schedule = func(*Log) {}
		l, _, err := Open(c, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Abandon()
		// delayOf syncs some appends, and returns how long the sync has waited for more.
		delayOf := func(appends int, took time.Duration) time.Duration {
			syncTime.Store(int64(took))
			for range appends {
				mustAppend(t, l, testBatch{valueBytes: 100})
			}
			begun := time.Now()
			l.RunSync()
			return time.Since(begun) - took
		}
		const slow, quick = 2 * minSlowSync, minSlowSync / 2
		for range minSlowSyncs {
			delayOf(5, slow)
		}
		if delay := delayOf(1, quick); delay != slow/2 {
			t.Errorf("after only slow syncs, a lone append waits for %s; want %s", delay, slow/2)
		}
		delayOf(5, slow)
		if delay := delayOf(1, slow); delay != 0 {
			t.Errorf("after a quick sync and a slow one, a lone append waits for %s; want no wait", delay)
		}
	})
}
