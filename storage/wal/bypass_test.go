package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// measuredDisk returns the model after small writes and then large ones, which all began now.
func measuredDisk(latency time.Duration, bytesPerSecond int64) diskModel {
	m := unmeasuredDisk
	for _, bytes := range []int64{1, 512 << 10} {
		took := latency + time.Duration(bytes*int64(time.Second)/bytesPerSecond)
		for range 100 {
			m = m.after(writeSample{inFlight: bytes, backlog: bytes, begun: time.Now(), took: took})
		}
	}
	return m
}

func TestTheBacklogLimitFollowsTheDisk(t *testing.T) {
	for name, c := range map[string]struct {
		latency     time.Duration
		rate, limit int64
		overlaps    bool
	}{
		"a basic volume":      {time.Millisecond, 100e6, 300e3, true},
		"twenty times slower": {20 * time.Millisecond, 5e6, 300e3, true},
		"a fast volume":       {time.Millisecond, 1000e6, maxBacklog, true},
		"a crowded volume":    {time.Millisecond, 1e6, minBacklog, true},
		"a local SSD":         {50 * time.Microsecond, 2000e6, maxBacklog, false},
	} {
		m := measuredDisk(c.latency, c.rate)
		if got := m.backlogLimit(m.measuredAt); got < c.limit*99/100 || got > c.limit*101/100 || m.gainsByOverlap() != c.overlaps {
			t.Errorf("%s: the limit is %d, and writes overlap: %t; want %d and %t", name, got, m.gainsByOverlap(), c.limit, c.overlaps)
		}
		if m.afterIdle(c.latency/2) != m || m.afterIdle(time.Second).backlogLimit(m.measuredAt) != maxBacklog {
			t.Errorf("%s: want the same limit after a short pause, and the highest after a long one", name)
		}
		if got := m.backlogLimit(m.measuredAt.Add(time.Minute)); got != maxBacklog {
			t.Errorf("%s: after a minute without writes the limit is %d, want the highest", name, got)
		}
	}
}

func TestSlowSyncsRaiseTheBacklogLimit(t *testing.T) {
	disk := measuredDisk(time.Millisecond, 100e6)
	now := disk.measuredAt
	for name, c := range map[string]struct {
		wait        time.Duration
		syncs       int
		least, most int64
	}{
		"quick syncs":     {2 * time.Millisecond, 100, 295e3, 305e3},
		"a slow journal":  {7 * time.Millisecond, 100, 590e3, 610e3},
		"a single stall":  {time.Minute, 1, 295e3, 305e3},
		"a lasting stall": {time.Minute, 100, maxBacklog, maxBacklog},
	} {
		m := disk
		for range c.syncs {
			m = m.afterSync(minBypassBytes, c.wait, now)
		}
		if got := m.backlogLimit(now); got < c.least || got > c.most {
			t.Errorf("%s: the limit is %d, want %d to %d", name, got, c.least, c.most)
		}
		// The write-ahead log is in use meanwhile, so its load is still known.
		m.measuredAt = now.Add(time.Minute)
		if got, want := m.backlogLimit(m.measuredAt), disk.backlogLimit(now); got != want {
			t.Errorf("%s: after a minute without syncs the limit is %d, want %d again", name, got, want)
		}
	}
}

// Keyed producers give each log one batch after the other. No log has a large backlog until all have one.
func TestASaturatedDirectoryDecidesForAllItsLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{FS: testFS(t), Dir: "/d"})
		defer l.Close()
		clients := make([]*Client, 201)
		for i := range clients {
			key := partition0
			key.Partition += wire.Partition(i)
			clients[i] = mustClient(t, l, key, newDurableWaiter())
		}
		quiet, busy := clients[0], clients[1:]
		check := func(when string, backlog, n int64, want bool) {
			t.Helper()
			for _, c := range busy {
				c.SetBypassed(backlog)
			}
			busy[0].ShouldBypass(16 << 10)
			if got := quiet.ShouldBypass(n); got != want {
				t.Fatalf("%s: %d bytes of a quiet log bypass: %t, want %t", when, n, got, want)
			}
			<-time.After(100 * time.Millisecond) // longer than a single log keeps its choice
		}
		check("beside logs that have too little for a sync each", 30<<10, 16<<10, false)
		check("beside logs that have enough", 64<<10, 16<<10, true)
		check("a small append beside these", 64<<10, 100, true) // the log has only just bypassed
		for range 5 {
			check("while their syncs keep the backlogs short", 20<<10, 16<<10, true)
		}
		<-time.After(time.Second)
		check("after the load", 0, 16<<10, false)
		check("a small append of a log that has not bypassed", 64<<10, 100, false)
	})
}

func TestOnlyBusyLogsOfABusyDiskBypass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{FS: testFS(t), Dir: "/d", MinFileBytes: 1 << 20})
		defer l.Close()
		addFile(t, l)
		l.mu.disk = measuredDisk(time.Millisecond, 100e6)
		synctest.Wait()
		c, other := mustClient(t, l, partition0, newDurableWaiter()), mustClient(t, l, partition1, newDurableWaiter())
		check := func(when string, n int64, want bool) {
			t.Helper()
			if got := c.ShouldBypass(n); got != want {
				t.Fatalf("%s: %d bytes bypass: %t, want %t", when, n, got, want)
			}
		}
		check("on an idle disk", 200<<10, false)
		other.SetBypassed(1 << 20)
		check("beside a busy log", 16<<10, false)
		c.Stage(0, 0, make([]byte, 40<<10), 1, 0)
		check("behind other bytes of the log", 16<<10, true)
		c.Write(true)
		check("between two bursts", 1, true)
		<-time.After(time.Second)
		check("after the bursts", 16<<10, false)
		check("beside a busy log", 40<<10, true)
		<-time.After(time.Second)
		l.mu.disk = measuredDisk(time.Millisecond, 100e6)
		syncSlowly := func() {
			for range 100 {
				other.NoteSyncWait(minBypassBytes, 200*time.Millisecond)
			}
			other.SetBypassed(500 << 10)
		}
		syncSlowly()
		check("beside a log with slow syncs", 40<<10, false)
		other.SetBypassed(5 << 20)
		check("behind megabytes", 40<<10, true)
		<-time.After(100 * time.Millisecond)
		syncSlowly()
		check("after syncs that were slow for their megabytes", 40<<10, true)
		<-time.After(time.Second)
		other.Close()
		check("after the busy log was closed", 200<<10, false)
		check("on an idle disk", 1<<20, true)
	})
}
