package lag

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
)

var (
	// errOffsets leaves out the cause, which may name a group.
	errOffsets = errors.New("could not read the committed offsets")
	errLeader  = errors.New("it does not say how many records are unread")
)

// report notes the result of a part of a measurement.
func (m *Monitor) report(part string, hasFailed bool, err error) {
	if !hasFailed {
		m.worker.Report(part, nil)
		return
	}
	m.worker.Report(part, err)
	m.hasFailed.Store(true)
}

// retryAfterFailureLocked schedules a measurement if a part of the last one has failed. No scrape
// may follow, and only a success ends the failure on the board.
func (m *Monitor) retryAfterFailureLocked(untilDue time.Duration) {
	if m.mu.retry != nil {
		m.mu.retry.Stop()
	}
	if !m.hasFailed.Swap(false) || m.worker == nil {
		return
	}
	m.mu.retry = time.AfterFunc(max(untilDue, background.RetryPause), func() {
		if m.opts.Stopping.Err() == nil {
			m.Lags()
		}
	})
}
