package storage

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// A producer saturates the write-ahead log, whose writes take 10 ms. The clock is simulated.
func TestALogBypassesOnlyIfItsSyncsAreQuicker(t *testing.T) {
	const appends = 60 // they fit into one file of the write-ahead log, so no checkpoint syncs the log
	for syncTime, wantsBypass := range map[time.Duration]bool{2 * time.Millisecond: true, 30 * time.Millisecond: false} {
		synctest.Test(t, func(t *testing.T) {
			var writeTime atomic.Int64
			fs := vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
				if op == vfs.OpSync && strings.HasSuffix(name, ".log") {
					<-time.After(syncTime)
				} else if op == vfs.OpSync {
					<-time.After(time.Duration(writeTime.Load()))
				}
				return nil
			})
			c := testConfig(fs, &testCheckpointStore{})
			c.WAL = wal.New(wal.Options{FS: fs, Dir: "/data", MinFileBytes: 32 << 20})
			defer c.WAL.Close()
			durable := make(chan struct{}, 1)
			c.Schedule, c.OnDurable = nil, func(wire.Offset) { durable <- struct{}{} }
			l, _, err := Open(c, Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Abandon()
			countBypasses := func(appends, valueBytes int) (bypasses int) {
				for range appends {
					mustAppend(t, l, testBatch{valueBytes: valueBytes})
					l.mu.Lock()
					if l.wal.bypassed > 0 {
						bypasses++
					}
					l.mu.Unlock()
					<-durable
					synctest.Wait()
				}
				return bypasses
			}
			writeTime.Store(int64(time.Millisecond))
			countBypasses(50, 100) // the write-ahead log gets a file, and learns the latency
			writeTime.Store(int64(10 * time.Millisecond))
			if got := countBypasses(appends, 200<<10); got > appends/2 != wantsBypass {
				t.Errorf("with syncs of %s, %d of %d appends bypass; want most of them: %t", syncTime, got, appends, wantsBypass)
			}
		})
	}
}

// Each write of the write-ahead log takes 10 ms, and syncs of the segment take longer.
func TestWritebackPortionsGrowWhileTheDiskIsTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
			if op == vfs.OpSync && strings.HasSuffix(name, ".log") {
				<-time.After(30 * time.Millisecond)
			} else if op == vfs.OpSync {
				<-time.After(10 * time.Millisecond)
			}
			return nil
		})
		c := testConfig(fs, &testCheckpointStore{})
		c.WAL = wal.New(wal.Options{FS: fs, Dir: "/data", MinFileBytes: 32 << 20})
		defer c.WAL.Close()
		durable := make(chan struct{}, 1)
		c.Schedule, c.OnDurable = nil, func(wire.Offset) { durable <- struct{}{} }
		l, _, err := Open(c, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Abandon()
		isDue := func(bytes int64) bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.wal.lastWriteback = time.Time{}
			return l.wal.isWritebackDueLocked(bytes)
		}
		if !isDue(100 << 10) {
			t.Error("100 KiB are no portion on an idle disk, want one")
		}
		for range 120 {
			mustAppend(t, l, testBatch{valueBytes: 200 << 10})
			<-durable
			synctest.Wait()
		}
		if isDue(100<<10) || !isDue(largeWritebackBytes) {
			t.Errorf("on a saturated disk, 100 KiB are a portion: %t, and 256 KiB: %t; want only the second", isDue(100<<10), isDue(largeWritebackBytes))
		}
	})
}
