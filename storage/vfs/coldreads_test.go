package vfs

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The window of a disk that serves its queue in order settles where syncs wait little, the disk stays busy, and
// the readers have a third of it at least.
func TestTheReadWindowFollowsTheDisk(t *testing.T) {
	for name, c := range map[string]struct {
		latency     time.Duration
		rate        float64
		writesQueue int64 // bytes that writers keep in flight
		want        int64
	}{
		"a basic volume":          {time.Millisecond, 125e6, 0, 500e3},
		"a fast volume":           {time.Millisecond, 1000e6, 0, 4e6},
		"a distant volume":        {10 * time.Millisecond, 125e6, 0, 2750e3},
		"a local SSD":             {100 * time.Microsecond, 3000e6, 0, 6.6e6},
		"a slow disk":             {time.Millisecond, 10e6, 0, minReadWindow},
		"light writes":            {time.Millisecond, 125e6, 100e3, 400e3},
		"writes that saturate it": {time.Millisecond, 125e6, 4e6, 2e6},
	} {
		syncTime := time.Duration(0)
		for range 100 {
			syncTime = nextSyncTime(syncTime, c.latency, true)
		}
		for _, window := range []int64{minReadWindow, maxReadWindow} {
			for range 200 {
				took := max(c.latency, time.Duration(float64(window+c.writesQueue)/c.rate*1e9))
				syncTime = nextSyncTime(syncTime, took, false)
				window = nextReadWindow(window, readSample{inFlight: window, took: took, written: c.writesQueue}, syncTime)
			}
			if window < c.want*95/100 || window > c.want*105/100 {
				t.Errorf("%s: the window is %d, want about %d", name, window, c.want)
			}
		}
	}
}

func TestColdReadsStayWithinTheirWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c coldReads
		var readers sync.WaitGroup
		var most atomic.Int64
		for range 20 {
			readers.Go(func() {
				for piece := range int64(8) {
					n, inFlight := c.admit(1 + piece*50<<10)
					if inFlight > minReadWindow {
						most.Store(inFlight)
					}
					time.Sleep(time.Second) // so slow that the window cannot grow
					c.release(n, true, readSample{inFlight: inFlight, took: time.Second})
				}
			})
		}
		readers.Wait()
		if most.Load() != 0 || c.inFlight.Load() != 0 {
			t.Errorf("%d bytes were in flight, and %d still are; want at most %d, and none", most.Load(), c.inFlight.Load(), minReadWindow)
		}
	})
}

// A window can shrink below a piece that was cut for a larger one. If it never went, the bubble would deadlock.
func TestAWaitingPieceOutlastsItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coldReads{window: 2 * maxPieceBytes, streams: readStreams{budget: maxPieceBytes}}
		first, _ := c.admit(maxPieceBytes)
		second, _ := c.admit(maxPieceBytes)
		inFlight := make(chan int64)
		go func() {
			_, bytes := c.admit(maxPieceBytes)
			inFlight <- bytes
		}()
		synctest.Wait()
		c.window = minReadWindow
		c.release(first, false, readSample{})
		c.release(second, false, readSample{})
		if got := <-inFlight; got != maxPieceBytes {
			t.Errorf("%d bytes were in flight with the third piece, want only its own %d", got, maxPieceBytes)
		}
	})
}

// A read first waits for its pieces, so it no longer hangs in a call that the file counts.
func TestAPieceThatHangsIsDetected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := Watch(NewMem())
		hangsWithinAMinute := func() (hangs bool) {
			stop := make(chan struct{})
			time.AfterFunc(time.Minute, func() { close(stop) })
			w.WatchForHang(stop, time.Second, 10*time.Second, func(time.Duration) { hangs = true })
			<-stop
			return hangs
		}
		n, _ := w.cold.admit(1)
		during := hangsWithinAMinute()
		if w.cold.release(n, false, readSample{}); !during || hangsWithinAMinute() {
			t.Error("want a hang while a piece is in flight, and none after it")
		}
	})
}

// Each wrapper of a node's files must lead to the reads of its disk, or these would never hear of a write.
func TestAWriteMakesItsDiskContended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := (&DeferredSyncFS{FS: Watch(NewMem())}).Create("/f")
		if err != nil {
			t.Fatal(err)
		}
		c := coldReadsOf(&roomFile{File: f})
		before := c.isContended()
		if _, err := f.WriteAt([]byte{1}, 0); err != nil {
			t.Fatal(err)
		}
		during := c.isContended()
		time.Sleep(contendedTime)
		if after := c.isContended(); before || !during || after {
			t.Errorf("contended before a write: %t, after it: %t, later: %t; want it only after the write", before, during, after)
		}
	})
}

// The caller keeps a file open until it is done, also for a load that is dropped.
func TestEachLoadAheadEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := Watch(NewMem()).Create("/f")
		if err != nil {
			t.Fatal(err)
		}
		hang := make(chan struct{})
		for range maxLoaders {
			LoadAhead(f, "log", 0, 1, func() { <-hang })
		}
		synctest.Wait()
		var ended atomic.Int64
		for range maxQueuedLoads + 3 {
			LoadAhead(f, "log", 0, 1, func() { ended.Add(1) })
		}
		dropped := ended.Load()
		close(hang)
		if synctest.Wait(); dropped != 3 || ended.Load() != maxQueuedLoads+3 {
			t.Errorf("%d loads were dropped, and %d have ended; want 3 and %d", dropped, ended.Load(), maxQueuedLoads+3)
		}
	})
}
