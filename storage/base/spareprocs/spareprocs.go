// Package spareprocs raises GOMAXPROCS while many threads wait for a slow disk.
//
// A thread in a system call keeps its processor, unless the runtime's monitor sees the same call
// twice. The monitor may look only every 10 ms, so it misses syncs of a few milliseconds. On two cores,
// two such syncs then stop all other work, though both cores are idle. A monitor that looks more often,
// or processors that are always there, would cost CPU time under light load and on fast disks.
package spareprocs

import (
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// minSlowSync is the time from which a sync holds a processor for longer than a further thread costs.
	minSlowSync = 500 * time.Microsecond
	period      = 100 * time.Millisecond
	// holdPeriods is how long spare processors stay when they are not needed. Each change stops the world.
	holdPeriods = 50
	maxSpare    = 32
)

var (
	isEnabled, isAdjusting atomic.Bool
	waited                 atomic.Int64 // sum of the slow waits in this period
)

// Enable is called by a program that has its process to itself. Without it, nothing is changed.
func Enable() { isEnabled.Store(true) }

// NoteWait is called after each sync, and after a cold read beside writers, with the time that it took.
func NoteWait(took time.Duration) {
	if took < minSlowSync || !isEnabled.Load() {
		return
	}
	waited.Add(int64(took))
	if isAdjusting.CompareAndSwap(false, true) {
		go adjust()
	}
}

// adjust runs for one period, and then for as long as there are spare processors.
func adjust() {
	defer isAdjusting.Store(false)
	p := plan{usual: runtime.GOMAXPROCS(0)}
	for range time.Tick(period) {
		before := p.spare
		p = p.after(float64(waited.Swap(0)) / float64(period))
		switch {
		case p.spare == before:
		case p.spare == 0 && os.Getenv("GOMAXPROCS") == "":
			runtime.SetDefaultGOMAXPROCS() // which follows changes of a container's CPU limit again
		default:
			runtime.GOMAXPROCS(p.usual + p.spare)
		}
		if p.spare == 0 {
			return
		}
	}
}

// plan says how many processors the process has.
type plan struct {
	usual, spare int
	periodsLeft  int // until spare may fall
}

// after returns the plan after a period in which so many threads have waited for the disk, on average.
func (p plan) after(waiting float64) plan {
	needed := 0
	// The margin keeps one busy thread on two cores below the limit.
	if waiting > 0.6*float64(p.usual) {
		needed = min(int(2*waiting), maxSpare) // syncs come in bursts, and more may have lacked a processor
	}
	p.periodsLeft--
	if needed >= p.spare || p.periodsLeft <= 0 {
		p.spare, p.periodsLeft = needed, holdPeriods
	}
	return p
}
