package listen

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// withKey changes the API key of a frame. The handlers of these tests do not decode its body.
func withKey(frame []byte, key wire.APIKey) []byte {
	binary.BigEndian.PutUint16(frame[4:], uint16(key))
	return frame
}

// awaitBlockedReader waits until the only connection of a listener waits for responses.
func awaitBlockedReader(t *testing.T, l *Listener) *Conn {
	t.Helper()
	c := l.openConns()[0]
	wait.Until(t, "the reader waits for responses", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.mu.isReaderBlocked
	})
	return c
}

// Requests overlap only where the options allow it.
func TestARequestAwaitsItsTurn(t *testing.T) {
	const overlapping, overlapped, other = message.KeyHeartbeat, message.KeyJoinGroup, message.KeyLeaveGroup
	runs := [][]wire.APIKey{{other}, {other}, {overlapping, overlapping, overlapping}, {other}, {overlapping}, {overlapped, overlapping}, {other}}
	keys := slices.Concat(runs...)
	requests := make(chan *Request, len(keys))
	l := startListener(t, Options{MayOverlap: func(previous, key wire.APIKey) bool { return key == overlapping && previous != other }}, func(r *Request) { requests <- r })
	c := dial(t, l)
	for i, key := range keys {
		write(t, c, withKey(heartbeat(int32(i), 1), key))
	}
	for i, run := range runs {
		var handled []*Request
		for range run {
			handled = append(handled, <-requests)
		}
		if i < len(runs)-1 {
			awaitBlockedReader(t, l)
		}
		if len(requests) > 0 {
			t.Fatalf("a request is handled before those of run %d are answered", i)
		}
		for _, r := range slices.Backward(handled) {
			r.Reply(&message.HeartbeatResponse{})
		}
		for range run {
			expectResponse(t, c, "a request")
		}
	}
}

// A fetch may wait for weeks. A long request behind it must not keep memory from other clients, and must
// not overtake the fetch when the connection ends.
func TestARequestThatAwaitsItsTurnHoldsNothing(t *testing.T) {
	requests := make(chan *Request, 2)
	budget := NewBudget(1 << 20)
	l := startListener(t, Options{Budget: budget}, func(r *Request) { requests <- r })
	c := dial(t, l)
	write(t, c, withKey(heartbeat(0, 1), message.KeyLeaveGroup))
	write(t, c, heartbeat(1, 30_000))
	first := <-requests
	conn := awaitBlockedReader(t, l)
	all := share{budget: budget}
	if !all.tryTake(budget.Total()) {
		t.Error("the waiting request holds memory of the budget")
	}
	all.release()
	conn.close()
	first.NoReply()
	if err := l.Close(t.Context()); err != nil || len(requests) > 0 {
		t.Errorf("%d requests were handled after the end of the connection (%v), want none", len(requests), err)
	}
}

// A producer with acks=0 may hang up as soon as it has sent its records, also behind a slow request.
func TestRecordsWithoutAcksThatAwaitTheirTurnSurviveAHangUp(t *testing.T) {
	requests := make(chan *Request, 3)
	l := startListener(t, Options{}, func(r *Request) { requests <- r })
	c := dial(t, l)
	write(t, c, heartbeat(0, 1))
	write(t, c, withKey(heartbeat(1, 1), message.KeyLeaveGroup))
	write(t, c, heartbeat(2, 1))
	(<-requests).NoReply()
	slow := <-requests
	conn := awaitBlockedReader(t, l)
	c.Close()
	awaitHangUp(t, l)
	isAbandoned := conn.isAbandoned()
	slow.Reply(&message.HeartbeatResponse{})
	if isAbandoned {
		t.Error("the connection is to be closed; want it open until its last request is handled")
	}
	wait.Until(t, "the last request is handled", func() bool { return len(requests) > 0 })
	(<-requests).NoReply()
}
