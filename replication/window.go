package replication

import (
	"slices"
	"time"
)

// Window decides when the leader of a stream may answer a fetch that has not arrived yet. The follower
// sends one fetch after each response, so a response is in flight until that fetch arrives. The zero
// value is a window with nothing in flight.
//
// One goroutine at a time may use a Window.
type Window struct {
	inFlight  []flight      // oldest first
	bytes     int           // of the records in flight
	roundTrip time.Duration // of the network; 0: it is not known yet
	dueAt     time.Duration // when the records that linger are sent; 0: none linger
	bulkDueAt time.Duration // the same if they have bulkBytes
}

type flight struct {
	sentAt time.Duration
	bytes  int
}

const (
	// maxResponsesInFlight bounds the responses that wait in the leader's memory for a slow follower.
	maxResponsesInFlight = 32
	// minLinger is the resolution of Go's timers in an idle process.
	minLinger = time.Millisecond
	// minRoundTrip is the round trip below which the leader does not run ahead. The next fetch would
	// mostly come before the end of the linger, and the wait for it collects records at no cost.
	minRoundTrip = 2 * minLinger
	// Records of bulkBytes mostly cost the follower a sync of each partition's own file. They linger for
	// bulkLinger, which is a few such syncs, so that later batches share these.
	bulkBytes, bulkLinger = 32 << 10, 4 * time.Millisecond
	// fullResponseBytes is the size at which a response does not linger for more records.
	fullResponseBytes = 1 << 20
)

// Fetched notes the arrival of a fetch.
func (w *Window) Fetched(now time.Duration) {
	if len(w.inFlight) == 0 { // the first fetch of the stream
		return
	}
	oldest := w.inFlight[0]
	w.inFlight = slices.Delete(w.inFlight, 0, 1)
	w.bytes -= oldest.bytes
	took := now - oldest.sentAt
	if w.roundTrip == 0 {
		w.roundTrip = took
	}
	// The estimate falls at once, and rises slowly. A long time mostly shows a busy broker, which more
	// responses would make busier.
	w.roundTrip = min(took, w.roundTrip+w.roundTrip/16)
}

// Sent notes a response with so many bytes of records.
func (w *Window) Sent(now time.Duration, bytes int) {
	w.inFlight = append(w.inFlight, flight{now, bytes})
	w.bytes += bytes
	w.dueAt = 0
}

// IsAhead reports whether all fetches that have arrived are answered. Then another one is sure to come.
func (w *Window) IsAhead() bool { return len(w.inFlight) > 0 }

// Room returns how many bytes of records the next response may have, if the follower allows maxBytes
// in flight. If the leader is ahead and there is no room, it must wait for the next fetch.
func (w *Window) Room(maxBytes int) int {
	if w.IsAhead() && (len(w.inFlight) >= maxResponsesInFlight || w.roundTrip < minRoundTrip) {
		return 0
	}
	return max(maxBytes-w.bytes, 0)
}

// Linger returns how long a leader that is ahead still holds back a response with so many bytes of
// records. The time counts from the first call for that response.
func (w *Window) Linger(now time.Duration, bytes int) time.Duration {
	if bytes >= fullResponseBytes {
		return 0
	}
	if w.dueAt == 0 {
		// Each response costs the follower a sync and two messages, however few records it has. So the
		// linger grows with the responses in flight. A steady flow gets about six in a round trip.
		share := w.roundTrip * time.Duration(len(w.inFlight)) / maxResponsesInFlight
		w.dueAt = now + max(share, minLinger)
		w.bulkDueAt = now + max(share, bulkLinger)
	}
	if bytes >= bulkBytes {
		return max(w.bulkDueAt-now, 0)
	}
	return max(w.dueAt-now, 0)
}
