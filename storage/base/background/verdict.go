package background

import "time"

// Limits say when a trouble counts as lasting.
type Limits struct {
	// A part is failing after this many failed attempts in a row, if the first and the last of them
	// are at least Failing apart. Time alone is no evidence, since the cause may be gone.
	Attempts int
	Failing  time.Duration
	// Overdue is how late a worker may be.
	Overdue time.Duration
}

// defaultLimits outlast an election, the restart of a node, and the sync of a large file on a slow
// disk.
var defaultLimits = Limits{Attempts: 3, Failing: time.Minute, Overdue: 5 * time.Minute}

// evidence is what a worker has reported. All times are of the board's clock.
type evidence struct {
	isExpected bool
	expectedAt time.Duration      // of its next call
	failures   map[string]failure // by part
}

// failure is the failed attempts of a part since its last success.
type failure struct {
	attempts        int
	firstAt, lastAt time.Duration
	err             error // the last one
}

// judge returns the parts that keep failing, in any order, and whether the worker is overdue.
func (l Limits) judge(e evidence, now time.Duration) (failing []string, isOverdue bool) {
	for part, f := range e.failures {
		if f.attempts >= l.Attempts && f.lastAt-f.firstAt >= l.Failing {
			failing = append(failing, part)
		}
	}
	return failing, e.isExpected && now-e.expectedAt > l.Overdue
}
