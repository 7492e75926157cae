package listen

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire/message"
)

// meterFunc is a function that meters the work of requests.
type meterFunc func(took time.Duration) int32

func (f meterFunc) ChargeWork(_ *Request, _ time.Time, took time.Duration) int32 { return f(took) }

// The work of a request ends when it begins to wait. The response has the longer of the throttle
// times: that for the work, and that of the handler.
func TestWaitingIsNoWork(t *testing.T) {
	spent := make(chan time.Duration, 2)
	l := startListener(t, Options{}, func(r *Request) {
		begun := time.Now()
		r.MeasureWork(meterFunc(func(took time.Duration) int32 {
			spent <- took
			return 2
		}))
		r.BeginWait()
		worked := time.Since(begun)
		<-time.After(time.Millisecond)
		r.ChargeWork()
		if got := time.Duration(r.work.took.Load()); got > worked {
			t.Errorf("the work was %s, want at most the %s before the wait", got, worked)
		}
		r.ReplyVersion(&message.HeartbeatResponse{ThrottleTimeMs: r.Header.CorrelationID}, 1)
	})
	c := dial(t, l)
	for i, wantMs := range []int32{2, 2, 2, 3} { // the meter's throttle time is 2 ms, the handler's is i ms
		if _, err := c.Write(heartbeat(int32(i), 1)); err != nil {
			t.Fatal(err)
		}
		_, body, err := readResponse(c)
		if err != nil {
			t.Fatal(err)
		}
		response := &message.HeartbeatResponse{}
		if err := response.Decode(body, 1); err != nil {
			t.Fatal(err)
		}
		if response.ThrottleTimeMs != wantMs {
			t.Errorf("request %d: throttled for %d ms, want %d", i, response.ThrottleTimeMs, wantMs)
		}
		if before, after := <-spent, <-spent; before <= 0 || before != after {
			t.Errorf("request %d: the work was %s and then %s, want the same twice", i, before, after)
		}
	}
}

// A client may ignore the throttle time in a response. Its next request waits nevertheless.
func TestTheThrottleTimeOfAResponseIsEnforced(t *testing.T) {
	const pause = 200 * time.Millisecond
	served := make(chan time.Time, 2)
	l := startListener(t, Options{}, func(r *Request) {
		served <- time.Now()
		r.ReplyVersion(&message.HeartbeatResponse{ThrottleTimeMs: int32(pause.Milliseconds())}, 1)
	})
	c := dial(t, l)
	write(t, c, append(heartbeat(1, 1), heartbeat(2, 1)...))
	if first, second := <-served, <-served; second.Sub(first) < pause {
		t.Errorf("the second request was served after %s, want at least %s", second.Sub(first), pause)
	}
}
