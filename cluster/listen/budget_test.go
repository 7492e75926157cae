package listen

import (
	"net"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// produceOf returns the frame of a Produce request of version 0: the length, and n zero bytes. They
// begin with the API key and the version, which are both 0.
func produceOf(n int) []byte { return append(wire.AppendInt32(nil, int32(n)), make([]byte, n)...) }

// firstBufferBytes is what a long Produce request takes from the budget when it begins to arrive.
// This is the size of its first buffer: four times the 4 KiB that are read before, so that the
// buffer has room for further bytes.
const firstBufferBytes = 4 * stageSize

// awaitBudget waits until a listener's budget has the given number of free bytes, and the given
// number of frames wait for bytes.
func awaitBudget(t *testing.T, l *Listener, free int64, waiting int) {
	t.Helper()
	b := l.opts.Budget
	for deadline := time.Now().Add(10 * time.Second); ; {
		b.mu.Lock()
		f, w := b.mu.free, len(b.mu.waiters)
		b.mu.Unlock()
		if f == free && w == waiting {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("budget has %d bytes free and %d frames waiting; want %d and %d", f, w, free, waiting)
		}
	}
}

func write(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	if _, err := c.Write(b); err != nil {
		t.Fatal(err)
	}
}

// expectResponse reads a response, and fails the test if there is none. The parameter request says
// in words which request it belongs to.
func expectResponse(t *testing.T, c net.Conn, request string) {
	t.Helper()
	if _, _, err := readResponse(c); err != nil {
		t.Fatalf("got error %v, want a response to %s", err, request)
	}
}

// Several requests that have each arrived in part, and together hold the whole budget, are still
// served one after the other. A request larger than the budget is served too, while others hold a
// part of it.
func TestHalfReceivedRequestsDoNotBlockEachOther(t *testing.T) {
	const total = 8 * firstBufferBytes // which the first parts of eight requests take
	l := startListener(t, Options{Budget: NewBudget(total), BudgetWait: time.Hour}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
	frame := produceOf(100 << 10)
	var clients []net.Conn
	for range 8 {
		c := dial(t, l)
		clients = append(clients, c)
		write(t, c, frame[:10<<10])
	}
	awaitBudget(t, l, 0, 0)
	for _, c := range clients {
		write(t, c, frame[10<<10:])
	}
	for _, c := range clients {
		expectResponse(t, c, "a request that arrived in two halves")
	}
	awaitBudget(t, l, total, 0)

	write(t, clients[0], frame[:10<<10])
	awaitBudget(t, l, total-firstBufferBytes, 0)
	for range 2 {
		write(t, clients[1], produceOf(5*total))
		expectResponse(t, clients[1], "a request that is larger than the budget")
	}
	write(t, clients[0], frame[10<<10:])
	expectResponse(t, clients[0], "the request that had arrived in half before the larger ones")
	awaitBudget(t, l, total, 0)
}

// A frame that takes nothing from the budget does not wait behind frames that wait for the budget.
func TestSmallRequestsDoNotWaitForMemory(t *testing.T) {
	l := startListener(t, Options{Budget: NewBudget(firstBufferBytes), BudgetWait: time.Hour}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
	holder, waiter, small := dial(t, l), dial(t, l), dial(t, l)
	write(t, holder, produceOf(100 << 10)[:10<<10])
	awaitBudget(t, l, 0, 0)
	write(t, waiter, produceOf(100 << 10)[:10<<10])
	awaitBudget(t, l, 0, 1)
	write(t, small, heartbeat(1, 3_000))
	expectResponse(t, small, "a frame of 3 KB")
}

// While memory is withheld, a client that already holds some must wait for more. Another client
// still gets memory.
func TestWithheldMemoryIsForClientsThatHoldNone(t *testing.T) {
	b := NewBudget(100)
	take := func(ip string) bool {
		s := share{budget: b, owner: owner{ip: ip}}
		return b.grow(t.Context(), &s, 10, 10*time.Millisecond, func() bool { return false })
	}
	b.Withhold(95)
	if !take("greedy") {
		t.Error("a client that holds no memory gets none, want 10 bytes")
	}
	if take("greedy") {
		t.Error("a client that holds memory gets more while memory is withheld; want its request to wait")
	}
	if !take("modest") {
		t.Error("another client gets no memory, want 10 bytes")
	}
	b.Withhold(0)
	if !take("greedy") {
		t.Error("a client gets no memory after Withhold(0), want 10 bytes")
	}
}
