package storage

import "time"

// checkFlushLimitsLocked is called after an append. It reports whether Options.FlushRecords
// requires a sync. For Options.FlushInterval it starts a timer, unless one is running. Without
// Options.Replicated it does nothing, because each append is then made durable at once anyway.
func (y *syncer) checkFlushLimitsLocked() bool {
	l := y.log
	o := &l.mu.options
	if !o.Replicated || l.End() <= l.Durable() {
		return false
	}
	if o.FlushInterval > 0 && !y.flushTimerRuns {
		y.flushTimerRuns = true
		time.AfterFunc(o.FlushInterval, y.requestIntervalSync)
	}
	return o.FlushRecords > 0 && int64(l.End()-l.Durable()) >= o.FlushRecords
}

// requestIntervalSync is called when a record has been in the log for Options.FlushInterval.
func (y *syncer) requestIntervalSync() {
	l := y.log
	l.mu.Lock()
	defer l.mu.Unlock()
	y.flushTimerRuns = false
	// After Close, no sync may be requested: the log directory would not wait for it any more.
	if l.checkOpenLocked() == nil && l.End() > l.Durable() {
		y.request()
	}
}
