package listen

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Handler serves requests.
type Handler interface {
	// Handle serves one request. Package message can decode the request's version, except for
	// ApiVersions requests, which may have any version.
	Handle(r *Request)
}

// Conn is one client connection.
type Conn struct {
	listener    *Listener
	number      uint64
	net         net.Conn
	accepted    net.Conn        // net without this listener's TLS
	plainSocket syscall.RawConn // the TCP socket, to read and write; nil: the connection encrypts
	socket      syscall.RawConn // the TCP socket, also below TLS; nil: not a TCP connection
	done        chan struct{}   // closed when the connection is closed
	ctx         context.Context
	cancel      context.CancelFunc
	// session is ctx, unless the client has to be authenticated. See Session.
	session    context.Context
	endSession context.CancelFunc
	ip         string
	tls        *socket.TLSConn  // the same as net if clients use TLS, else nil
	belowTLS   *handshakeSocket // nil without TLS
	entry      entry

	identity           atomic.Pointer[Identity] // nil: the client was not authenticated
	authentication     Authentication           // nil: the listener needs none
	expectsSASLMessage bool                     // used by the reader alone; see ExpectSASLMessage
	// setupBeginsAt is when the connection was accepted. But if [Limiter.LimitAddresses] makes the
	// connection wait, it is the end of this wait. SetupTimeout counts from then on.
	setupBeginsAt  time.Time
	isRefused      bool         // the connection is closed at setupBeginsAt, and never read
	throttledUntil atomic.Int64 // in unix nanoseconds; see Throttle
	skipsAcks      atomic.Bool  // the client has sent a request that gets no response

	software    software    // used by the reader alone
	previousKey wire.APIKey // of the last request; used by the reader alone

	// State belongs to the handler. Only the reader goroutine may use it.
	State any

	lastActive   atomic.Int64 // in unix nanoseconds: when a byte was last read or written
	frameBegunAt atomic.Int64 // in unix nanoseconds: when the arriving frame began; 0: none arrives
	writeBegunAt atomic.Int64 // in unix nanoseconds: when the write in progress began; 0: there is none
	writing      transfer     // what Listener.sweep saw last of the write in progress
	receiving    transfer     // what Listener.sweep saw last of the arriving frame

	wake chan struct{} // a value wakes the writer goroutine
	// leftover is what writeDirectly has not written. The writer goroutine writes it before other
	// responses. Only one goroutine writes at a time (see mu.isWriting), and only that one uses
	// leftover.
	leftover *leftover

	// mu is held for queue operations only, never over I/O.
	mu struct {
		sync.Mutex
		queue        []*Request // requests read and not yet written, in order
		isWriting    bool       // some goroutine writes responses
		isHandedOver bool       // the writer goroutine must go on with the writing
		isHandling   bool       // the reader is in Handle; after that it writes the responses that are ready
		queueShrunk  *sync.Cond // signalled when the queue shrinks or the connection closes
		// isReaderBlocked is true while the reader waits for queueShrunk or memory. It then does
		// not notice that the client hangs up, so Listener.sweep checks this.
		isReaderBlocked bool
		// isReaderThrottled is true while the reader waits for the end of a throttling, and all
		// that it has read was passed to the handler. Listener.sweep then also checks whether the
		// client has hung up. Requests that have arrived must still be served, so sweep closes the
		// connection only if the socket has no unread bytes either.
		isReaderThrottled bool
		isUsed            bool // a request other than ApiVersions was read
		writerStarted     bool // the writer goroutine was started
		isClosing         bool // no more requests are taken; the connection closes when the queue is empty
	}
}

// Listener returns the name of the listener that accepted the connection.
func (c *Conn) Listener() string { return c.listener.opts.Name }

// Transport returns the accepted connection, or the TLS connection over it. If another broker has
// connected, the accepted connection has a method PeerBroker that returns the broker's id.
func (c *Conn) Transport() net.Conn { return c.net }

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() string { return c.net.RemoteAddr().String() }

// RemoteIP returns the client's address without the port.
func (c *Conn) RemoteIP() string { return c.ip }

// Done is closed when the connection is closed, so that the handler can stop waiting.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Context is cancelled when the connection is closed.
func (c *Conn) Context() context.Context { return c.ctx }

// frameError says what is wrong with a request. The reader logs it as a warning, and closes the
// connection.
type frameError struct {
	key, version int16 // of the request; -1: not known
	reason       string
}

func (e *frameError) Error() string { return e.reason }

// The first record of a TLS stream begins with its type and the first half of its version. Read as
// the length of a request, these bytes mean 369 MB.
const (
	tlsHandshake = 22
	tlsMajor     = 3
)

var (
	errTLS = &frameError{-1, -1, "the client speaks TLS, and this listener does not: set security.protocol on the client"}
	// tlsRefusal is a fatal TLS alert, handshake_failure. Without the alert, a client behaves as if
	// the broker was unreachable, and retries for a minute.
	tlsRefusal = []byte{21, tlsMajor, 3, 0, 2, 2, 40}
)

// errTooFast is the reason why a connection is closed if [Limiter.LimitAddresses] refuses it.
var errTooFast = errors.New("the address opens connections faster than its quota allows")

// read is the function of the reader goroutine.
func (c *Conn) read() {
	err := c.awaitThrottle(false)
	if err == nil && c.isRefused {
		err = errTooFast
	}
	if err == nil && c.tls != nil {
		err = c.handshake()
	}
	if err == nil {
		err = c.readRequests()
	}
	if err == errTLS && !c.hasPending() {
		_ = c.net.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = c.net.Write(tlsRefusal) // best effort: the connection is closed in any case
	}
	var bad *frameError
	var setup *setupError
	switch {
	case errors.As(err, &setup):
		c.listener.opts.Log.Warn("connection closed before the client was authenticated", "listener", c.Listener(), "peer", c.RemoteAddr(), "reason", setup.reason)
	case errors.As(err, &bad):
		c.listener.opts.Log.Warn("connection closed for a bad request", "listener", c.Listener(), "peer", c.RemoteAddr(),
			"key", bad.key, "version", bad.version, "reason", bad.reason)
	case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed):
		c.listener.opts.Log.Debug("connection lost", "peer", c.RemoteAddr(), "error", err)
	}
	if c.isDraining() {
		return // graceful stop: the goroutine that writes the last response closes the connection
	}
	c.close()
}

// isDraining reports whether a graceful stop is waiting for responses of this connection.
func (c *Conn) isDraining() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.isClosing && c.hasPendingLocked()
}

func (c *Conn) hasPending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hasPendingLocked()
}

// hasPendingLocked reports whether a request still waits for its response, or responses are being
// written. Requests whose responses are being written are not in the queue any more.
func (c *Conn) hasPendingLocked() bool { return len(c.mu.queue) > 0 || c.mu.isWriting }

// readRequests passes the requests of the connection to the handler, until an error or the end of
// the connection.
func (c *Conn) readRequests() error {
	source := frameSource{conn: c}
	defer source.releaseStage()
	for {
		if err := c.awaitQueueBelow(c.listener.opts.MaxPipelined); err != nil {
			return err
		}
		// A request that left the queue meanwhile may have throttled the connection.
		if err := c.awaitThrottle(len(source.staged()) > 0); err != nil {
			return err
		}
		f, err := source.next()
		if err != nil {
			return err
		}
		c.software.noteRequest()
		r := &Request{Conn: c, frame: f}
		if c.expectsSASLMessage {
			c.expectsSASLMessage, r.isSASLMessage, r.Body = false, true, f.bytes
		} else if err := r.parse(); err != nil {
			r.free()
			return err
		}
		c.mu.Lock()
		if c.mu.isClosing {
			// A graceful stop found the connection idle while this frame was arriving, and closes
			// the connection. The request could not be answered, so it must not take effect. The
			// client will send it again.
			c.mu.Unlock()
			r.free()
			return net.ErrClosed
		}
		c.mu.queue = append(c.mu.queue, r)
		c.mu.isHandling = true
		if r.Header.Key != message.KeyAPIVersions {
			c.mu.isUsed = true
		}
		c.mu.Unlock()
		r.beginTimes()
		if c.authentication == nil || !c.authentication.Handle(r) {
			c.listener.handler.Handle(r)
		}
		r.endWork()
		r.endLocalTime()
		c.writeAfterHandle()
	}
}

// Throttle keeps the reader from reading further requests of the connection until the given time.
// It does not delay responses: a response says for how long its client is throttled (KIP-219).
func (c *Conn) Throttle(until time.Time) {
	for {
		before := c.throttledUntil.Load()
		if before >= until.UnixNano() || c.throttledUntil.CompareAndSwap(before, until.UnixNano()) {
			return
		}
	}
}

// awaitThrottle returns when the connection is no longer throttled. It returns an error if the
// connection is closed meanwhile. The parameter hasUnhandledBytes says whether the reader has bytes
// that it has not passed to the handler yet.
func (c *Conn) awaitThrottle(hasUnhandledBytes bool) error {
	for {
		until := c.throttledUntil.Load()
		if until == 0 { // the usual case needs no clock
			return nil
		}
		rest := time.Until(time.Unix(0, until))
		if rest <= 0 {
			// Without this, each further request would need the clock. The value does not change if
			// the connection was throttled again meanwhile.
			c.throttledUntil.CompareAndSwap(until, 0)
			continue
		}
		// A TLS connection is not marked as throttled, because the TLS library may hold requests
		// that the reader did not get yet. If the client has hung up, Listener.sweep would close
		// the connection before they are served.
		c.setReaderThrottled(!hasUnhandledBytes && c.plainSocket != nil)
		select {
		case <-time.After(rest):
		case <-c.done:
		}
		c.setReaderThrottled(false)
		select {
		case <-c.done:
			return net.ErrClosed
		default:
		}
	}
}

func (c *Conn) setReaderThrottled(is bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.isReaderThrottled = is
}

// isAbandoned reports whether the client has hung up while the reader waits for responses, or for
// the end of a throttling. Either wait may be long, for example if a Fetch request has a long
// maximum wait. A throttled connection is not abandoned while it has unread bytes: a producer with
// acks=0 may hang up as soon as it has sent its records. For the same reason, the connection of such
// a producer is not abandoned while a request awaits its turn.
func (c *Conn) isAbandoned() bool {
	isBlocked, isThrottled := c.readerState()
	if !isBlocked && !isThrottled || !c.hasHungUp() {
		return false
	}
	if isBlocked {
		return !c.skipsAcks.Load()
	}
	// No more bytes arrive from the client. The reader takes bytes from the socket, so the socket
	// is checked first. If it was empty, and the reader has passed all bytes to the handler
	// afterwards, then all requests were served.
	hasUnread := c.hasUnread()
	_, isThrottled = c.readerState()
	return !hasUnread && isThrottled
}

// readerState returns mu.isReaderBlocked and mu.isReaderThrottled.
func (c *Conn) readerState() (isBlocked, isThrottled bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.isReaderBlocked, c.mu.isReaderThrottled
}

// close closes the connection at once. Any goroutine may call it, more than once.
func (c *Conn) close() {
	c.mu.Lock()
	if c.isClosedLocked() {
		c.mu.Unlock()
		return
	}
	close(c.done)
	isUsed := c.mu.isUsed
	c.mu.queueShrunk.Broadcast()
	var drop []*Request
	if !c.mu.isWriting {
		drop = c.takeReadyLocked()
	}
	c.mu.Unlock()
	for _, r := range drop {
		r.free()
	}
	// franz-go takes an EOF on a new connection for missing TLS or SASL, and fails the request. After
	// a reset it retries. A used connection is not reset, since that would discard unsent responses.
	if !isUsed && c.listener.isStopping() {
		reset(c.accepted)
	}
	c.cancel()
	if c.tls != nil && (c.writeBegunAt.Load() != 0 || !c.canWrite()) {
		// Close the TCP connection first. Otherwise the TLS library would wait up to 5 s until it
		// has written an alert.
		c.tls.NetConn().Close()
	}
	c.net.Close()
	c.wakeWriter()
	c.listener.removeConn(c)
	c.listener.running.Done()
}

// closeAfterResponses makes the connection close once every request that was read is answered.
func (c *Conn) closeAfterResponses() {
	c.mu.Lock()
	c.mu.isClosing = true
	idle := !c.hasPendingLocked()
	c.mu.queueShrunk.Broadcast()
	c.mu.Unlock()
	if idle {
		c.close()
		return
	}
	// The deadline ends a read in which the reader may be waiting. Writes go on.
	c.net.SetReadDeadline(time.Unix(1, 0))
}

// takeReadyLocked removes the completed requests from the queue of a closed connection. The caller
// must free them. Requests that are completed later are freed by completeRequest.
func (c *Conn) takeReadyLocked() []*Request {
	var ready, waiting []*Request
	for _, r := range c.mu.queue {
		if r.isReady {
			ready = append(ready, r)
		} else {
			waiting = append(waiting, r)
		}
	}
	c.mu.queue = waiting
	return ready
}

// isClosedLocked reports whether close was called.
func (c *Conn) isClosedLocked() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// lastConnNumber is that of the last connection that any listener has accepted.
var lastConnNumber atomic.Uint64

// Number returns a number that is higher for a connection that was accepted later.
func (c *Conn) Number() uint64 { return c.number }
