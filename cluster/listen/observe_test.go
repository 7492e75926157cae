package listen

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// recorder is an observer that sends what it is notified of to channels.
type recorder struct {
	responses chan message.Response
	times     chan Times
}

func (o recorder) ObserveResponse(_ wire.APIKey, m message.Response) { o.responses <- m }
func (o recorder) ObserveRequest(_ *Request, t Times)                { o.times <- t }

// The time in which a request waits is not counted as work on it, whether the reader waits itself
// or another goroutine answers later.
func TestTimesOfARequest(t *testing.T) {
	observer := recorder{make(chan message.Response, 1), make(chan Times, 1)}
	worked, waited := make(chan time.Duration, 1), make(chan time.Duration, 1)
	l := startListener(t, Options{Observer: observer}, func(r *Request) {
		begun := time.Now()
		<-time.After(time.Millisecond)
		worked <- time.Since(begun)
		finish := func() {
			begun := time.Now()
			<-time.After(time.Millisecond)
			waited <- time.Since(begun)
			r.Reply(&message.HeartbeatResponse{})
		}
		if r.Header.CorrelationID == 1 {
			r.BeginWait()
			finish()
			return
		}
		returned := make(chan struct{})
		defer close(returned)
		go func() {
			<-returned
			wait.Until(t, "the reader has noted that Handle has returned", func() bool { return r.localEnd.Load() != 0 })
			finish()
		}()
	})
	c := dial(t, l)
	for id := range int32(2) {
		begun := time.Now()
		write(t, c, heartbeat(id, 1))
		if _, _, err := readResponse(c); err != nil {
			t.Fatal(err)
		}
		times := <-observer.times
		all := time.Since(begun)
		if least := <-worked; times.Local < least {
			t.Errorf("request %d: the local time is %s, want at least the %s of work", id, times.Local, least)
		}
		if least := <-waited; times.Remote < least {
			t.Errorf("request %d: the remote time is %s, want at least the wait of %s", id, times.Remote, least)
		}
		if times.Send <= 0 || times.Total() > all {
			t.Errorf("request %d: %+v, want a time for the write, and at most %s in all", id, times, all)
		}
		if _, ok := (<-observer.responses).(*message.HeartbeatResponse); !ok {
			t.Errorf("request %d: the observer got another response", id)
		}
	}
}
