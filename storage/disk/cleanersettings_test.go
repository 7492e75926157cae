package disk

import (
	"math"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// openDirtyLog returns a directory with one log that is due for a cleaning.
func openDirtyLog(t *testing.T, o Options) (*Disk, *storage.Log) {
	t.Helper()
	d, _ := mustOpen(t, o)
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	r := Replica{TopicID: wire.TopicID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	appendKeyed(t, d.Log(r.Key()), map[string]string{}, 100)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	return d, d.Log(r.Key())
}

func TestTheCleanerWorksWithTheHighestSettings(t *testing.T) {
	for _, threads := range []int{1, math.MaxInt32} {
		d, l := openDirtyLog(t, compactedOptions(newFS(t)))
		d.SetCleaner(CleanerOptions{Threads: threads, MapBytes: math.MaxInt64, BytesPerSecond: math.MaxFloat64, Backoff: time.Hour})
		wait.Until(t, "the log is cleaned", func() bool { return l.CleanedTo() > 0 })
	}
}

// At a very low rate, the cleaner would wait an hour after its first read. It goes on at once when
// the rate is raised.
func TestAHigherRateWakesTheCleaner(t *testing.T) {
	d, l := openDirtyLog(t, compactedOptions(newFS(t)))
	d.SetCleaner(CleanerOptions{Threads: 1, BytesPerSecond: 0.1, Backoff: time.Hour})
	wait.Until(t, "the cleaner waits for its rate", func() bool { delay, _ := d.cleaner.rate.Delay(0); return delay > time.Minute })
	d.SetCleaner(CleanerOptions{Threads: 1, BytesPerSecond: 1e9, Backoff: time.Hour})
	wait.Until(t, "the log is cleaned", func() bool { return l.CleanedTo() > 0 })
}

// While the disk is too full for a cleaning, the log counts as one that cannot be cleaned, and is
// reported once. It is cleaned as soon as there is room.
func TestAFullDiskDelaysACleaning(t *testing.T) {
	var hasRoom atomic.Bool
	var attempts, reports atomic.Int32
	o := compactedOptions(vfs.Inject(newFS(t), func(op vfs.Op, name string) error {
		if op == vfs.OpWrite && strings.HasSuffix(name, ".cleaned") && !hasRoom.Load() {
			attempts.Add(1)
			return syscall.ENOSPC
		}
		return nil
	}))
	o.OnUncleanable = func(wire.TopicIDPartition, error) { reports.Add(1) }
	d, l := openDirtyLog(t, o)
	d.SetCleaner(CleanerOptions{Threads: 1})
	wait.Until(t, "the cleaner has tried three times", func() bool { return attempts.Load() >= 3 })
	if len(d.Uncleanable()) != 1 || reports.Load() != 1 {
		t.Errorf("Uncleanable returned %v, after %d reports; want the log, and one report", d.Uncleanable(), reports.Load())
	}
	hasRoom.Store(true)
	wait.Until(t, "the log is cleaned, and has no fault", func() bool { return l.CleanedTo() > 0 && len(d.Uncleanable()) == 0 })
}
