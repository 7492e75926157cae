package listen

import (
	"context"
	"crypto/tls"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The letter of a waiter is its address. With "+" its work is begun, and with "-" it gives up.
func TestOrderOfSlots(t *testing.T) {
	for _, c := range []struct {
		waiters, want string
		wait          time.Duration
	}{
		{"a1 a2 a3 b1 c1 b2", "a1 b1 c1 a2 b2 a3", 0},
		{"a1 a2+ b1 a3+", "a2+ b1 a3+ a1", 0},
		{"a1- b1 b2- b3", "b1 b3", 0},
		{"a1 a2 a3 a4 a5 a6", "a6 a5 a4 a1 a3 a2", 2 * maxOrderlyWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlots(0)
			var served []string
			for name := range strings.FieldsSeq(c.waiters) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				go func() {
					if s.acquire(ctx, name[:1], strings.HasSuffix(name, "+")) {
						served = append(served, name)
						s.release()
					}
				}()
				if strings.HasSuffix(name, "-") {
					cancel()
				}
				synctest.Wait()
			}
			time.Sleep(c.wait)
			s.release()
			synctest.Wait()
			if got := strings.Join(served, " "); got != c.want || s.free != 1 || len(s.queues) != 0 {
				t.Errorf("%+v: got %q, %d free slots and %d queues", c, got, s.free, len(s.queues))
			}
		})
	}
}

// busyLimiter returns a limiter whose only slot is taken, and a function that awaits a waiter.
func busyLimiter(t *testing.T) (_ *Limiter, awaitWaiter func()) {
	r := NewLimiter(Limits{})
	r.slots = newSlots(0)
	return r, func() {
		wait.Until(t, "a client waits for the slot", func() bool {
			r.slots.mu.Lock()
			defer r.slots.mu.Unlock()
			return len(r.slots.queues) > 0
		})
	}
}

func awaitHangUp(t *testing.T, l *Listener) {
	for _, c := range l.openConns() {
		wait.Until(t, "the end of the connection has arrived", c.hasHungUp)
	}
}

func TestExpensiveResponsesAreForClientsThatAreThere(t *testing.T) {
	limiter, awaitWaiter := busyLimiter(t)
	var made atomic.Int64
	l := startListener(t, Options{Limiter: limiter, WriteTimeout: time.Hour}, func(r *Request) {
		r.ReplyExpensive(func() message.Response {
			made.Add(1)
			return &message.SyncGroupResponse{Assignment: make([]byte, r.Header.CorrelationID)}
		})
	})
	gone := dial(t, l)
	send(t, gone, heartbeat(1, 1))
	awaitWaiter()
	gone.Close()
	awaitHangUp(t, l)
	limiter.slots.release()
	wantServed(t, dial(t, l))
	if n := made.Load(); n != 1 {
		t.Fatalf("%d responses were made, want none for the client that has gone", n)
	}
	// A client that does not read its response holds no slot.
	send(t, dial(t, l), heartbeat(15<<20, 1))
	wait.Until(t, "the long response is made", func() bool { return made.Load() == 2 })
	wantServed(t, dial(t, l))
}

func TestRecordsWithoutAcksOutliveTheWaitForASlot(t *testing.T) {
	limiter, awaitWaiter := busyLimiter(t)
	var produced atomic.Int64
	l := startListener(t, Options{Limiter: limiter}, func(r *Request) {
		if r.Header.CorrelationID == 2 {
			r.ReplyExpensive(func() message.Response { return &message.HeartbeatResponse{} })
			return
		}
		produced.Add(1)
		r.NoReply()
	})
	producer := dial(t, l)
	send(t, producer, heartbeat(1, 1))
	send(t, producer, heartbeat(2, 1))
	awaitWaiter()
	send(t, producer, heartbeat(3, 1))
	producer.Close()
	awaitHangUp(t, l)
	for _, c := range l.openConns() {
		if c.isAbandoned() {
			t.Error("the connection counts as abandoned, want its records to be read first")
		}
	}
	limiter.slots.release()
	wait.Until(t, "the connection is closed", func() bool { return l.Connections() == 0 })
	if n := produced.Load(); n != 2 {
		t.Fatalf("%d requests without a response were served, want 2", n)
	}
}

func TestHandshakesHoldASlotOnlyToCompute(t *testing.T) {
	limiter, awaitWaiter := busyLimiter(t)
	server, roots := certificate(t, "broker")
	var signed atomic.Int64
	config := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		signed.Add(1)
		return &server, nil
	}}
	l := startListener(t, Options{Limiter: limiter, SetupTimeout: time.Hour, TLS: func() *tls.Config { return config }}, replyToShop)
	hello := clientHello("broker")
	gone := dial(t, l)
	send(t, gone, hello)
	awaitWaiter()
	gone.Close()
	awaitHangUp(t, l)
	limiter.slots.release()
	wait.Until(t, "the connection is closed", func() bool { return l.Connections() == 0 })
	if signed.Load() != 0 {
		t.Fatal("the handshake was made, want none for a client that has gone")
	}
	// These clients fall silent at each step.
	for _, sent := range []int{0, 20, len(hello)} {
		send(t, dial(t, l), hello[:sent])
	}
	wait.Until(t, "the whole hello is answered", func() bool { return signed.Load() == 1 })
	wantServed(t, tls.Client(dial(t, l), &tls.Config{RootCAs: roots, ServerName: "broker"}))
}

func TestALongQueueIsReportedWithItsLargestAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter, _ := busyLimiter(t)
		for range crowdPerSlot - 1 {
			go limiter.slots.acquire(t.Context(), "a", false)
		}
		synctest.Wait()
		if got := limiter.Status().Waiting; got != nil {
			t.Errorf("a short queue is reported: %+v", got)
		}
		go limiter.slots.acquire(t.Context(), "b", true)
		synctest.Wait()
		if got := limiter.Status().Waiting; got == nil || got.Count != crowdPerSlot || got.Address != "a" {
			t.Errorf("got %+v, want %d waiters, most of them from a", got, crowdPerSlot)
		}
	})
}
