// Package wait lets tests wait for something that happens in the background, without a sleep of a
// fixed time.
package wait

import (
	"fmt"
	"os"
	"testing"
	"time"
)

const (
	limit     = 30 * time.Second
	loopLimit = 2 * time.Minute // longer, since such a loop may also do the work
	maxPause  = 20 * time.Millisecond
)

// Until calls the function done repeatedly, until it returns true. After 30 s it fails the test.
// The message ends with the words "waiting until" and the text of the parameter what. The pauses
// between the calls grow to 20 ms, because the function may open connections, and shorter pauses
// could make it open too many.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	end := time.Now().Add(limit)
	for pause := time.Millisecond / 2; !done(); pause = min(2*pause, maxPause) {
		if time.Now().After(end) {
			t.Fatalf("timed out after %s, waiting until %s", limit, what)
		}
		<-time.After(pause)
	}
}

// Deadline bounds a loop that Until does not fit: one that sets its own pace, or has a state to print.
type Deadline struct {
	t     testing.TB
	begin time.Time
}

// NewDeadline returns a deadline that ends in two minutes.
func NewDeadline(t testing.TB) Deadline { return Deadline{t, time.Now()} }

// Check fails the test if the deadline has passed. The message gives the state, and what is wanted.
func (d Deadline) Check(format string, args ...any) {
	if time.Since(d.begin) > loopLimit {
		d.t.Helper()
		d.t.Fatalf("timed out after %s: %s", loopLimit, fmt.Sprintf(format, args...))
	}
}

// Long marks a test that takes several seconds, so that -short skips it. With TEST_LONG=1 it runs
// nevertheless: the race detector needs -short only for fewer random operations.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("TEST_LONG") == "" {
		t.Skip("a long test: skipped by -short")
	}
}
