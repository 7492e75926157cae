package replica

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// FetchWait is the wait of one fetch request. It ends when one of its partitions has something new,
// when this broker does not serve one of them any more, or when its time is up.
//
//	w := NewFetchWait(brief, ready)
//	w.Watch(...), for each partition
//	if !w.Start(timeout) { the wait has ended already, and ready is not called }
type FetchWait struct {
	ready func()
	brief bool

	mu struct {
		sync.Mutex
		waiting    bool // Start has returned true, so ready must be called
		ended      bool // the wait has ended
		cancelled  bool // Cancel was called
		timer      *time.Timer
		partitions []*Partition
		stops      []func() bool // end the watches of contexts
	}
}

// NewFetchWait returns a wait. If Start returns true, ready is called once, when the wait ends. The
// parameter brief says that the fetch will read only a few records, which were just written. Then
// ready may run on the goroutine that moved a mark. Otherwise it runs on a separate goroutine.
func NewFetchWait(brief bool, ready func()) *FetchWait {
	return &FetchWait{ready: ready, brief: brief}
}

// Watch ends the wait when p's high watermark moves past the given offset, or when this broker does
// not serve p any more. If the high watermark is past this offset already, the wait ends at once.
func (w *FetchWait) Watch(p *Partition, seen wire.Offset) {
	w.watch(p, p.mu.watermarkWaits, func() bool { return p.HighWatermark() > seen })
}

// WatchEnd is Watch for a follower's fetch. It ends the wait when p's log ends above the offset in
// the parameter seen, since there are new records. It also ends the wait when p's log starts above
// the offset in the parameter start, since records were deleted, and when this broker does not lead
// p any more.
func (w *FetchWait) WatchEnd(p *Partition, seen, start wire.Offset) {
	w.watch(p, p.mu.logEndWaits, func() bool {
		return p.log.End() > seen || p.log.Start() > start || p.CheckLeads(wire.NoLeaderEpoch) != wire.ErrNone
	})
}

// WatchContext ends the wait when ctx is done.
func (w *FetchWait) WatchContext(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() { w.endWait(false) })
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.stops = append(w.mu.stops, stop)
}

func (w *FetchWait) watch(p *Partition, waits map[*FetchWait]struct{}, moved func() bool) {
	w.mu.Lock()
	w.mu.partitions = append(w.mu.partitions, p)
	w.mu.Unlock()
	p.mu.Lock()
	waits[w] = struct{}{}
	p.mu.Unlock()
	// The wait is registered first and the marks are checked afterwards, so that a change in
	// between is not missed.
	if moved() {
		w.markEnded()
	}
}

// Start starts the timeout. The caller must have called Watch or WatchEnd for all partitions. Start
// does not block. It returns false if the wait has ended already: then ready is not called.
func (w *FetchWait) Start(timeout time.Duration) bool {
	w.mu.Lock()
	if w.mu.ended {
		w.mu.Unlock()
		w.unwatch()
		return false
	}
	w.mu.waiting = true
	w.mu.timer = time.AfterFunc(timeout, func() {
		if w.markEnded() {
			w.finish()
		}
	})
	w.mu.Unlock()
	return true
}

// Cancel ends the wait, so that the fetch is completed with the records that there are. If the wait
// has ended already, only the result of Cancelled changes.
func (w *FetchWait) Cancel() {
	w.mu.Lock()
	w.mu.cancelled = true
	w.mu.Unlock()
	w.endWait(false)
}

// Abandon ends the wait without a call of ready, unless it has ended already.
func (w *FetchWait) Abandon() {
	if w.markEnded() {
		w.unwatch()
	}
}

// Cancelled reports whether Cancel was called.
func (w *FetchWait) Cancelled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.cancelled
}

// endWait ends the wait. It does not block, since goroutines that move marks call it. The parameter
// mayFinishHere says that the calling goroutine may complete a brief fetch itself.
func (w *FetchWait) endWait(mayFinishHere bool) {
	if !w.markEnded() {
		return
	}
	if mayFinishHere && w.brief {
		w.finish()
	} else {
		go w.finish()
	}
}

// markEnded marks the wait as ended. It returns true if the caller must call finish.
func (w *FetchWait) markEnded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.ended {
		return false
	}
	w.mu.ended = true
	if w.mu.timer != nil {
		w.mu.timer.Stop()
	}
	return w.mu.waiting
}

// finish completes the fetch.
func (w *FetchWait) finish() {
	w.unwatch()
	w.ready()
}

// unwatch removes the wait, which has ended, from all partitions.
func (w *FetchWait) unwatch() {
	w.mu.Lock()
	partitions, stops := w.mu.partitions, w.mu.stops
	w.mu.partitions, w.mu.stops = nil, nil
	w.mu.Unlock()
	for _, stop := range stops {
		stop()
	}
	for _, p := range partitions {
		p.mu.Lock()
		delete(p.mu.watermarkWaits, w)
		delete(p.mu.logEndWaits, w)
		p.mu.Unlock()
	}
}
