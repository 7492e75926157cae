package replication

import (
	"testing"
	"time"
)

// windowAfter returns a window with nothing in flight, whose round trips took these times.
func windowAfter(roundTrips ...time.Duration) *Window {
	w := new(Window)
	w.Fetched(0)
	for _, took := range roundTrips {
		w.Sent(0, 0)
		w.Fetched(took)
	}
	return w
}

func TestAWindowBoundsWhatIsInFlight(t *testing.T) {
	w := windowAfter(40 * time.Millisecond)
	wantRoom := func(when string, want int) {
		t.Helper()
		if got := w.Room(1000); got != want {
			t.Errorf("%s: room for %d bytes, want %d", when, got, want)
		}
	}
	w.Sent(0, 600)
	wantRoom("after one response", 400)
	w.Sent(0, 700) // a batch is sent whole
	wantRoom("after too many bytes", 0)
	w.Fetched(40 * time.Millisecond)
	wantRoom("after the first response was confirmed", 300)
	for range maxResponsesInFlight - 1 {
		w.Sent(0, 1)
	}
	wantRoom("after too many responses", 0)
	for range maxResponsesInFlight {
		w.Fetched(40 * time.Millisecond)
	}
	wantRoom("after all were confirmed", 1000)
	if w.IsAhead() {
		t.Error("the window is ahead; want that the last fetch needs a response")
	}
}

func TestALeaderRunsAheadOnlyOnALongLink(t *testing.T) {
	const near, far = 200 * time.Microsecond, 40 * time.Millisecond
	nowFar := []time.Duration{near}
	for range 50 {
		nowFar = append(nowFar, far)
	}
	for name, c := range map[string]struct {
		roundTrips []time.Duration
		want       bool
	}{
		"unknown":                 {nil, false},
		"near":                    {[]time.Duration{near}, false},
		"far":                     {[]time.Duration{far}, true},
		"a slow first response":   {[]time.Duration{far, near}, false},
		"a follower that is busy": {[]time.Duration{near, far, far, far}, false},
		"a route that is longer":  {nowFar, true},
	} {
		w := windowAfter(c.roundTrips...)
		if room := w.Room(1000); room != 1000 {
			t.Errorf("%s: a fetch that has arrived gets %d bytes, want 1000", name, room)
		}
		w.Sent(0, 1)
		if got := w.Room(1000) > 0; got != c.want {
			t.Errorf("%s: the leader runs ahead: %t, want %t", name, got, c.want)
		}
	}
}

func TestRecordsLingerOnce(t *testing.T) {
	const ms = time.Millisecond
	w := windowAfter(64 * ms)
	wantLinger := func(when string, now time.Duration, bytes int, want time.Duration) {
		t.Helper()
		if got := w.Linger(now, bytes); got != want {
			t.Errorf("%s: a linger of %s, want %s", when, got, want)
		}
	}
	w.Sent(100*ms, 1)
	wantLinger("the first record", 110*ms, 1, 2*ms)
	wantLinger("the second record", 111*ms, 2, ms)
	wantLinger("a large batch", 111*ms, bulkBytes, 3*ms)
	wantLinger("a full response", 111*ms, fullResponseBytes, 0)
	wantLinger("afterwards", 113*ms, 3, 0)
	w.Sent(113*ms, 3)
	wantLinger("with two responses in flight", 114*ms, 1, 4*ms)
}
