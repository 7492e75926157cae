package api

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// maxTargetsOnWaker is how many partitions a fetch can have at most, without the parked ones, if the goroutine that ends its
// wait also reads the partitions. A larger fetch is read on a goroutine of its own.
const maxTargetsOnWaker = 8

// maxKeptResults is the largest number of results that stay in memory while a fetch waits, or while
// its response is written. Both may take long. A result has about 200 bytes, and a fetch may name a
// hundred thousand partitions.
const maxKeptResults = 10_000

// startWait arranges that resume is called when a partition may have something new, when the
// throttle may allow more, or at the deadline. If waits is false, the wait is over already, and the
// caller must read again. Then cancelled says that the response must be sent, even without new
// records.
func (f *fetch) startWait() (waits, cancelled bool) {
	f.releaseRecords()
	timeout := time.Until(f.deadline)
	if f.isHeldBack {
		timeout = min(timeout, f.broker.Partitions.SendThrottle().WaitTime())
	}
	if f.bucket != nil && f.bucket.isCollecting {
		timeout = min(timeout, time.Until(f.session.CollectsUntil))
	}
	var w *replica.FetchWait
	var stop func() bool
	// A fetch that waits for a single byte will read only what was just written. This takes so
	// little time that the goroutine which ends the wait may do it. But for an old client the
	// records are converted, which may have to wait for other conversions.
	mayRunOnWaker := f.version >= firstVersionOfFormat2 && f.minBytes <= 1 && len(f.targets) <= maxTargetsOnWaker && !f.isHeldBack && !f.awaitsBucket
	w = replica.NewFetchWait(mayRunOnWaker, func() {
		stop()
		if f.stream != nil { // the conditions of a follower's reads change only with its next fetch
			f.stream.resume(f, func() { f.resume(w.Cancelled()) })
			return
		}
		if mayRunOnWaker && f.session.Len() > maxTargetsOnWaker && !f.checkConditions() {
			go f.resume(w.Cancelled()) // it will read all targets
			return
		}
		f.resume(w.Cancelled())
	})
	isCollecting := f.isLingering || f.bucket != nil && f.bucket.isCollecting
	if !isCollecting { // otherwise new records wait for the timeout anyway
		w.WatchParked(f.session)
	}
	for i, t := range f.targets {
		switch p := f.results[i].partition; {
		case p == nil, f.results[i].isParked, f.isLingering:
		case f.follower != wire.NoBroker:
			// If the throttle holds back records of a partition, they are there already, and
			// WatchEnd would end the wait at once.
			if !f.results[i].isHeldBack {
				w.WatchEnd(p, t.Cursor.Next().Offset, f.results[i].logStart)
			}
			if f.broker.fetchesByRack() {
				w.Watch(p, f.results[i].highWatermark)
			}
		case f.results[i].pending != nil:
			w.WatchContext(f.results[i].pending)
		default:
			w.Watch(p, f.results[i].highWatermark)
		}
	}
	if f.follower != wire.NoBroker && !f.isAhead() && !f.broker.Followers.registerWait(f.session.ID, f.sessionEpoch, w) {
		w.Cancel()
	}
	if f.broker.isStopping.Load() { // checked after the registration, so that StopWaiting misses no fetch
		w.Cancel()
	}
	if len(f.results) > maxKeptResults {
		f.results = nil
	}
	stop = context.AfterFunc(f.request.Session(), w.Cancel)
	if w.Start(max(timeout, time.Millisecond)) {
		if s := f.stream; s != nil {
			s.waiting, s.abandonWait = f, func() { w.Abandon(); stop() }
		}
		return true, false
	}
	stop()
	return false, w.Cancelled()
}

// resume reads again after a wait. Then it completes the request, or waits again. If mustRespond is
// true, the response is sent, even without new records.
func (f *fetch) resume(mustRespond bool) {
	for waits := false; !waits; {
		f.read()
		if f.isAhead() {
			f.runAhead()
			return
		}
		select {
		case <-f.request.Session().Done(): // the connection is closed, or the client may not use it any more
			f.releaseRecords()
			f.session.Release()
			f.takeResponse().NoReply()
			return
		default:
		}
		if mustRespond || f.available >= f.minBytes || f.respondNow || time.Until(f.deadline) <= 0 || f.broker.isStopping.Load() {
			f.reply()
			return
		}
		waits, mustRespond = f.startWait()
	}
}
