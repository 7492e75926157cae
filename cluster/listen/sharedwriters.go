package listen

import (
	"runtime"
	"sync"
)

// sharedWriters are the goroutines that write small responses when there are many of them. One of
// them serves many connections in a row, which is cheaper than to wake a goroutine for each. They
// never wait for a client or for a disk: they leave such responses to the connection's own writer.
type sharedWriters struct {
	mu      sync.Mutex // taken after Conn.mu
	due     []*Conn    // from next on: the connections with a response that is ready
	next    int
	running int
}

// connsPerWriter is how many connections a shared writer takes at a time. A further writer is
// started when more than so many are due for each running one.
const connsPerWriter = 16

// handToSharedWriters hands the writing over to the listener's shared writers. It returns false if
// the connection is closed. Then the caller still has to free the requests.
func (c *Conn) handToSharedWriters() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosedLocked() {
		return false
	}
	w := &c.listener.writers
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = append(w.due, c)
	if len(w.due)-w.next > w.running*connsPerWriter && (w.running == 0 || w.running < runtime.GOMAXPROCS(0)) {
		w.running++
		c.listener.running.Go(w.run) // the open connection keeps Listener.Close waiting until now
	}
	return true
}

// run writes until no connection is due.
func (w *sharedWriters) run() {
	var conns [connsPerWriter]*Conn
	for n := w.take(conns[:]); n > 0; n = w.take(conns[:]) {
		for _, c := range conns[:n] {
			c.writeDirectly(false)
		}
	}
}

// take moves due connections into conns, and returns their number. If that is 0, the caller must end.
func (w *sharedWriters) take(conns []*Conn) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := copy(conns, w.due[w.next:])
	if n == 0 {
		w.running--
	}
	if w.next += n; 2*w.next >= len(w.due) {
		rest := copy(w.due, w.due[w.next:])
		clear(w.due[rest:])
		w.due, w.next = w.due[:rest], 0
	}
	return n
}
