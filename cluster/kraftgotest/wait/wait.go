// Package wait lets tests wait for something that happens in the background, without a sleep of a
// fixed time.
package wait

import (
	"os"
	"testing"
	"time"
)

const (
	limit    = 30 * time.Second
	maxPause = 20 * time.Millisecond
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

// Long marks a test that takes several seconds, so that -short skips it. With TEST_LONG=1 it runs
// nevertheless: the race detector needs -short only for fewer random operations.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("TEST_LONG") == "" {
		t.Skip("a long test: skipped by -short")
	}
}
