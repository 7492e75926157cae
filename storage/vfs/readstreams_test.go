package vfs

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

func TestReservationsStayWithinTheBudget(t *testing.T) {
	for name, c := range map[string]struct {
		budget, runBytes int64
		want             int
	}{
		"a basic volume":             {250e3, 1 << 20, 0},
		"a fast volume":              {2e6, 1 << 20, 1},
		"a local SSD":                {6e6, 1 << 20, 5},
		"a large read_ahead_kb":      {6e6, 8 << 20, 0},
		"an unknown size of the run": {maxReadWindow, 0, 0},
	} {
		s := readStreams{budget: c.budget, runBytes: c.runBytes}
		got := 0
		for i := range 24 {
			if s.reserve(strconv.Itoa(i), time.Time{}) {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%s: %d of 24 streams got a reservation, want %d", name, got, c.want)
		}
	}
}

func TestAReservationFollowsTheRealReads(t *testing.T) {
	const run = 1 << 20
	s := readStreams{budget: run, runBytes: run}
	s.reserve("log", time.Time{})
	for _, step := range []struct {
		name string
		took time.Duration
		want bool
	}{
		{"bytes that are ready", time.Microsecond, true},
		{"a disk that is a little slower", minReadDelay * 3 / 2, true},
		{"a disk that is much slower", minReadDelay * 3, false},
	} {
		for range 200 {
			s.noteSample(readSample{isReal: true, inFlight: run, took: step.took})
		}
		if s.reserve("another log", time.Time{}) {
			t.Errorf("%s: a second stream got a reservation with a budget of %d, want none", step.name, s.budget)
		}
		if got := s.reserve("log", time.Time{}); got != step.want {
			t.Errorf("%s: reserved is %t, want %t", step.name, got, step.want)
		}
	}
}

// The kernel keeps reading ahead of a stream that needs no load, so its run stays reserved until it stops.
func TestAStreamKeepsItsReservationWhileItReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := Watch(NewMem()).Create("/f")
		if err != nil {
			t.Fatal(err)
		}
		s := &coldReadsOf(f).streams
		s.budget, s.runBytes = maxPieceBytes, maxPieceBytes
		s.reserve("log", time.Now())
		for range 4 {
			time.Sleep(streamIdleTime / 2)
			NeedsLoad(f, "log", 0)
			NeedsLoad(f, "another log", 0)
		}
		during := s.reserve("another log", time.Now())
		time.Sleep(streamIdleTime)
		if after := s.reserve("another log", time.Now()); during || !after {
			t.Errorf("another stream got the reservation beside the first: %t, after it: %t; want it only after it", during, after)
		}
	})
}

// One reader has two pieces in flight. Its hints must show that a disk is fast, and no busy writers may.
func TestOnlyAFastDiskGetsRealReads(t *testing.T) {
	for name, disk := range map[string]struct {
		syncTime    time.Duration
		rate        float64
		writesQueue int64 // bytes that writers keep in flight
		isFast      bool
	}{
		"a fast volume":                  {time.Millisecond, 1000e6, 0, true},
		"a basic volume":                 {time.Millisecond, 125e6, 0, false},
		"a basic volume with slow syncs": {20 * time.Millisecond, 125e6, 0, false},
		"a saturated basic volume":       {time.Millisecond, 125e6, 8e6, false},
	} {
		c := coldReads{streams: readStreams{runBytes: maxPieceBytes}}
		c.syncTime.Store(int64(disk.syncTime))
		var piece int64
		for range 200 {
			piece, _ = c.admit(1 << 30)
			took := time.Millisecond + time.Duration(float64(2*piece+disk.writesQueue)/disk.rate*1e9)
			c.release(piece, true, readSample{inFlight: 2 * piece, took: took, written: disk.writesQueue})
		}
		if isReal := c.streams.reserve("log", time.Time{}); isReal != disk.isFast || (piece > slowPieceBytes) != disk.isFast {
			t.Errorf("%s: real reads: %t, pieces of %d bytes; want real reads and large pieces: %t", name, isReal, piece, disk.isFast)
		}
	}
}

func TestRealReadsLoadTheirRange(t *testing.T) {
	const size = 3 * maxPieceBytes
	f, err := Watch(OS).Create(t.TempDir() + "/f")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.WriteAt(make([]byte, size), 0)
	if err := errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	DropCache(f)
	c := coldReadsOf(f)
	c.window, c.streams.budget = maxReadWindow, maxReadWindow
	fd, _ := Descriptor(f)
	c.loadInPieces(fd, 0, size, true)
	for _, at := range []int64{size - 1, size / 2, 0} {
		if platform.IsKnownCold(fd, at) {
			t.Errorf("byte %d is not in the page cache, want the whole range there", at)
		}
	}
}
