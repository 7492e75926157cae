package sockets

import (
	"errors"
	"net"
	"os"
	"time"
)

// NotReadyListener is a bound listener of a node that does not serve clients yet. It resets each
// connection at once. Otherwise a client would wait for a response until its request times out, and
// would not try another broker. A broker of Kafka binds its port only when it is ready. This node
// binds it earlier: if the port is in use, the start must fail before it has written anything.
type NotReadyListener struct {
	*net.TCPListener
	ended chan struct{} // closed when resetConnections has returned
}

// acceptRetryInterval is the pause after a connection could not be accepted.
const acceptRetryInterval = 50 * time.Millisecond

func resetUntilReady(l *net.TCPListener) *NotReadyListener {
	r := &NotReadyListener{l, make(chan struct{})}
	go r.resetConnections()
	return r
}

// resetConnections returns when StopResetting is called, or the listener is closed.
func (l *NotReadyListener) resetConnections() {
	defer close(l.ended)
	for {
		c, err := l.AcceptTCP()
		if errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		if err != nil { // most likely out of file descriptors
			time.Sleep(acceptRetryInterval)
			continue
		}
		_ = c.SetLinger(0) // Close then sends a reset, which clients take like a refused connection
		_ = c.Close()
	}
}

// StopResetting returns the listener for serving clients. Connections are not reset any more.
func (l *NotReadyListener) StopResetting() net.Listener {
	// The deadline ends the pending Accept. An error means that the listener is closed, which also
	// ends Accept.
	_ = l.SetDeadline(time.Now())
	<-l.ended
	_ = l.SetDeadline(time.Time{})
	return l.TCPListener
}
