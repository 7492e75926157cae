package listen

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

func user(name string) owner {
	return owner{principal: auth.Principal{Type: auth.UserType, Name: name}}
}

// take starts a goroutine that takes n bytes of a budget for a user, and waits for them if they are
// not free. The goroutine then sends the share with the bytes to the channel that take returns.
func take(t *testing.T, b *Budget, name string, n int64) <-chan share {
	t.Helper()
	got := make(chan share, 1)
	go func() {
		s := share{budget: b, owner: user(name)}
		if !b.grow(context.Background(), &s, n, time.Hour, func() bool { return false }) {
			t.Error("grow returned false, want true")
		}
		got <- s
	}()
	return got
}

func awaitWaiters(t *testing.T, b *Budget, n int) {
	for deadline := wait.NewDeadline(t); ; runtime.Gosched() {
		b.mu.Lock()
		waiting := len(b.mu.waiters)
		b.mu.Unlock()
		if waiting == n {
			return
		}
		deadline.Check("%d requests wait for memory, want %d", waiting, n)
	}
}

// Free memory goes to the user that holds the least of it, and not to the one whose requests have
// waited longest.
func TestMemoryIsSharedAmongUsers(t *testing.T) {
	b := NewBudget(10)
	greedy := []share{<-take(t, b, "greedy", 5), <-take(t, b, "greedy", 5)}
	waiting := take(t, b, "greedy", 5)
	awaitWaiters(t, b, 1)
	modest := take(t, b, "modest", 5)
	awaitWaiters(t, b, 2)
	greedy[0].release()
	s := <-modest
	awaitWaiters(t, b, 1)
	greedy[1].release()
	last := <-waiting
	s.release()
	last.release()
	if b.mu.free != 10 || len(b.mu.accounts) != 0 {
		t.Errorf("in the end %d bytes are free, and %d users have an account; want 10 and none", b.mu.free, len(b.mu.accounts))
	}
}

// A client that does not read long responses gets no further responses while memory is short. Other
// clients still get theirs, as long as they hold less than an equal part of the memory.
func TestUnreadResponsesTakeMemory(t *testing.T) {
	const long = 32 << 20  // more than the buffers of a socket take, which can grow to several megabytes
	var lacked atomic.Bool // a request found that memory was short when it arrived
	l := startListener(t, Options{Budget: NewBudget(long / 2)}, func(r *Request) {
		for r.LacksMemory() && r.PauseForMemory() {
			lacked.Store(true)
		}
		r.AwaitMemory()
		r.ReplySASLMessage(make([]byte, long)) // any long response will do
	})
	b := l.opts.Budget
	c := dial(t, l)
	write(t, c, heartbeat(1, 1))
	wait.Until(t, "the response is counted", b.isShort.Load)
	write(t, c, heartbeat(1, 1))
	if !b.mustAwaitMemory(owner{ip: "127.0.0.1"}) || b.mustAwaitMemory(user("other")) {
		t.Error("want the client with the unread response to wait, and no other one")
	}
	second := dial(t, l)
	write(t, second, heartbeat(1, 1))
	wait.Until(t, "the request has found that memory is short", lacked.Load)
	for range 2 {
		expectResponse(t, c, "a request, once the earlier responses are read")
	}
	expectResponse(t, second, "a request on another connection")
	awaitBudget(t, l, b.total, 0)
}

// The memory that the broker keeps for clients after their requests is limited too. Even if one
// client holds all of this memory, another client gets an equal part.
func TestHeldMemoryIsSharedAmongClients(t *testing.T) {
	b := NewBudget(10)
	hold := func(ip string, n int64) *HeldMemory {
		return (&Request{Conn: &Conn{listener: &Listener{opts: Options{Budget: b}.withDefaults()}, ip: ip}}).Hold(b, n)
	}
	first := hold("1", 10)
	if first == nil || hold("1", 1) != nil {
		t.Error("want the first client to hold all of the memory, and no more")
	}
	if hold("2", 5) == nil || hold("2", 1) != nil {
		t.Error("want the second client to hold half of the memory, and no more")
	}
	first.Release()
	if hold("2", 5) == nil {
		t.Error("want the second client to hold all of the memory after the first one has released it")
	}
}
