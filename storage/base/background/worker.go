package background

import (
	"context"
	"maps"
	"time"
)

// Worker is one loop that does a duty. Goroutines that can hang apart need one each.
type Worker struct {
	board   *TaskStatuses
	ctx     context.Context
	place   string
	history *history
	evidence
}

// update calls change with the board's lock. The error of work that was cancelled does not count.
func (w *Worker) update(change func(now time.Duration)) {
	if w == nil || w.ctx.Err() != nil {
		return
	}
	w.board.mu.Lock()
	defer w.board.mu.Unlock()
	change(w.board.nowLocked())
}

// Expect says that the worker will show progress within a time, such as a pause or a timeout.
// [Limits.Overdue] is added to that, so 0 fits a step that takes seconds.
func (w *Worker) Expect(within time.Duration) {
	const century = 100 * 365 * 24 * time.Hour // a setting may be the largest duration
	w.update(func(now time.Duration) {
		w.isExpected = true
		w.expectedAt = now + min(within, century)
	})
}

// Progress says that the work goes on. A worker that rests stays at rest.
func (w *Worker) Progress() {
	w.update(func(now time.Duration) { w.expectedAt = max(w.expectedAt, now) })
}

// Rest says that nothing is due until the next [Worker.Expect]. Failures stay.
func (w *Worker) Rest() { w.update(func(time.Duration) { w.isExpected = false }) }

// Report notes the result of an attempt, and counts as progress. part is what was tried, such as a
// partition, or "". Clients that may describe the cluster and its settings see part and err, so
// these must name no secret and no group.
func (w *Worker) Report(part string, err error) {
	w.update(func(now time.Duration) {
		w.expectedAt = max(w.expectedAt, now)
		if err == nil {
			w.history.succeededAt = now
			delete(w.failures, part)
			return
		}
		w.history.failedAt = now
		if w.failures == nil {
			w.failures = map[string]failure{}
		}
		before, isKnown := w.failures[part]
		if !isKnown {
			before.firstAt = now
		}
		w.failures[part] = failure{attempts: before.attempts + 1, firstAt: before.firstAt, lastAt: now, err: err}
	})
}

// Forget drops the failure of a part that needs this worker no more.
func (w *Worker) Forget(part string) { w.update(func(time.Duration) { delete(w.failures, part) }) }

// KeepOnly is [Worker.Forget] for all other parts.
func (w *Worker) KeepOnly(parts map[string]bool) {
	w.update(func(time.Duration) {
		maps.DeleteFunc(w.failures, func(part string, _ failure) bool { return !parts[part] })
	})
}

// End removes the worker with its failures.
func (w *Worker) End() { w.update(func(time.Duration) { delete(w.board.workers, w) }) }
