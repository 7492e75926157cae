package listen

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A client has MaxPipelined requests in work, so its connection is not read. If the client hangs up
// then, this is noticed nevertheless. Otherwise its requests would stay in work until their maximum
// wait is over, which may take weeks, and its connection would count against the limits.
func TestAClientThatHangsUpWhileItsRequestsWaitIsNoticed(t *testing.T) {
	requests := make(chan *Request, 2)
	// The short timeout makes Listener.sweep check the connections every 100 ms.
	l := startListener(t, Options{MaxPipelined: 2, WriteTimeout: time.Second}, func(r *Request) { requests <- r })
	c := dial(t, l)
	for i := range int32(3) {
		if _, err := c.Write(heartbeat(i, 1)); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		r := <-requests
		defer r.NoReply()
	}
	c.Close()
	for deadline := time.Now().Add(10 * time.Second); l.Connections() > 0; {
		if time.Now().After(deadline) {
			t.Fatal("the connection is still open 10 s after the client hung up")
		}
	}
}

// BeginLongWork writes the responses of earlier requests. It does not wait for a client that does
// not read them.
func TestBeginLongWorkDoesNotWaitForTheClient(t *testing.T) {
	first, hasReturned := make(chan *Request, 1), make(chan struct{})
	l := startListener(t, Options{}, func(r *Request) {
		if r.Header.CorrelationID == 0 {
			first <- r
			return
		}
		const size = 32 << 20 // more than the buffers of both sockets hold
		(<-first).ReplyPieces([]Piece{{Bytes: append(wire.AppendInt32(nil, size), make([]byte, size)...)}}, nil)
		r.BeginLongWork()
		close(hasReturned)
		r.Reply(&message.HeartbeatResponse{})
	})
	c := dial(t, l)
	if _, err := c.Write(append(heartbeat(0, 1), heartbeat(1, 1)...)); err != nil {
		t.Fatal(err)
	}
	select {
	case <-hasReturned:
	case <-time.After(10 * time.Second):
		t.Error("BeginLongWork has not returned after 10 s; want that it does not wait for a client that does not read")
	}
	for i := range int32(2) {
		if id, _, err := readResponse(c); id != i || err != nil {
			t.Fatalf("response %d: got id %d and error %v, want id %d", i, id, err, i)
		}
	}
}

// A throttled connection gets its response at once, and its next request waits.
func TestThrottledConnectionsAreNotRead(t *testing.T) {
	const pause = 200 * time.Millisecond
	served := make(chan time.Time, 2)
	l := startListener(t, Options{}, func(r *Request) {
		now := time.Now()
		served <- now
		if len(served) == 1 {
			r.Throttle(now.Add(pause))
			r.Throttle(now) // a shorter throttling does not end the longer one
		}
		r.Reply(&message.HeartbeatResponse{})
	})
	c := dial(t, l)
	if _, err := c.Write(append(heartbeat(1, 10), heartbeat(2, 10)...)); err != nil {
		t.Fatal(err)
	}
	for want := int32(1); want <= 2; want++ {
		if id, _, err := readResponse(c); err != nil || id != want {
			t.Fatalf("response %d, %v; want %d", id, err, want)
		}
	}
	if first, second := <-served, <-served; second.Sub(first) < pause {
		t.Errorf("the second request was served after %s, want at least %s", second.Sub(first), pause)
	}
}

// Another goroutine throttles the connection when it completes a request. By then the reader
// already waits for the next request. That request is throttled too.
func TestThrottlingHoldsBackTheNextRequest(t *testing.T) {
	const pause = 300 * time.Millisecond
	requests := make(chan *Request, 2)
	l := startListener(t, Options{}, func(r *Request) { requests <- r })
	c := dial(t, l)
	write(t, c, heartbeat(1, 10))
	first := <-requests
	<-time.After(20 * time.Millisecond) // meanwhile the handler returns, and the reader waits for the next request
	throttledAt := time.Now()
	first.Throttle(throttledAt.Add(pause))
	first.Reply(&message.HeartbeatResponse{})
	expectResponse(t, c, "the first request")
	write(t, c, heartbeat(2, 10))
	second := <-requests
	if waited := time.Since(throttledAt); waited < pause {
		t.Errorf("the second request was served %s after the throttling began, want at least %s", waited, pause)
	}
	second.Reply(&message.HeartbeatResponse{})
	expectResponse(t, c, "the second request")
}

// A producer with acks=0 gets no responses, and may hang up as soon as it has sent its records. If
// it is throttled then, its requests are served when the throttling is over.
func TestRequestsOfAThrottledClientThatHangsUpAreServed(t *testing.T) {
	const requests, pause = 3, 500 * time.Millisecond
	for name, isSentAtOnce := range map[string]bool{"sent at once": true, "sent while throttled": false} {
		t.Run(name, func(t *testing.T) {
			served := make(chan int32, requests)
			// The short timeout makes Listener.sweep check the connections every 10 ms.
			l := startListener(t, Options{WriteTimeout: 100 * time.Millisecond}, func(r *Request) {
				r.Throttle(time.Now().Add(pause))
				id := r.Header.CorrelationID
				r.NoReply()
				served <- id
			})
			c := dial(t, l)
			first, rest := heartbeat(0, 1), append(heartbeat(1, 1), heartbeat(2, 1)...)
			if isSentAtOnce {
				write(t, c, append(first, rest...))
			} else {
				write(t, c, first)
				served <- <-served // wait until the first one is served, and put its id back for the loop below
				write(t, c, rest)
			}
			c.Close()
			for want := range int32(requests) {
				select {
				case got := <-served:
					if got != want {
						t.Fatalf("request %d was served, want request %d", got, want)
					}
				case <-time.After(10 * time.Second):
					t.Fatalf("request %d was not served after 10 s", want)
				}
			}
		})
	}
}

// If a throttled client hangs up and has sent nothing more, its connection closes soon, and not
// only when the throttling is over. Otherwise it would count against the limits.
func TestAThrottledClientThatHangsUpIsNoticed(t *testing.T) {
	// The short timeout makes Listener.sweep check the connections every 100 ms.
	l := startListener(t, Options{WriteTimeout: time.Second}, func(r *Request) {
		r.Throttle(time.Now().Add(time.Hour))
		r.Reply(&message.HeartbeatResponse{})
	})
	c := dial(t, l)
	write(t, c, heartbeat(1, 1))
	expectResponse(t, c, "the request")
	c.Close()
	for deadline := time.Now().Add(10 * time.Second); l.Connections() > 0; {
		if time.Now().After(deadline) {
			t.Fatal("the connection is still open 10 s after the client hung up")
		}
		<-time.After(time.Millisecond)
	}
}

// When a throttling is over, throttledUntil becomes 0 again, so that later requests need no clock.
func TestAThrottlingIsForgottenWhenItIsOver(t *testing.T) {
	throttledUntil := make(chan int64, 2)
	l := startListener(t, Options{}, func(r *Request) {
		throttledUntil <- r.throttledUntil.Load()
		if r.Header.CorrelationID == 0 {
			r.Throttle(time.Now().Add(10 * time.Millisecond))
		}
		r.Reply(&message.HeartbeatResponse{})
	})
	c := dial(t, l)
	for i := range int32(2) {
		write(t, c, heartbeat(i, 1))
		expectResponse(t, c, "a request")
		if got := <-throttledUntil; got != 0 {
			t.Errorf("request %d was served with the end of a throttling at %d, want 0", i, got)
		}
	}
}
