package simulated

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// stream is one direction of a connection, with the bytes that were written and not yet read.
type stream struct {
	net      *Net
	from, to string
	// The host that has opened the connection, and the address that it has dialled.
	dialler, dialled string

	hasMetadata, isRaft atomic.Bool // see markMetadata

	mu            sync.Mutex // the lock of the network may be taken under it, and no other
	cond          *sync.Cond // is woken after each change of the fields below, and of the network's cuts
	chunks        []chunk
	buffered      int       // the bytes in chunks
	lastArrival   time.Time // when the last chunk arrives
	writerClosed  bool      // the writer has closed its end
	readerClosed  bool      // the reader has closed its end
	resetErr      error     // the connection was reset; nil: it was not
	readDeadline  time.Time // the deadline of reads
	writeDeadline time.Time // the deadline of writes
}

// chunk has the bytes of one write.
type chunk struct {
	arrival time.Time // when they arrive
	b       []byte
}

// window is how many bytes a stream buffers before writes wait.
const window = 4 << 20

// These are errors of the net package, since clients decide by the kind of an error whether to
// retry.
var (
	errReset = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
	errPipe  = &net.OpError{Op: "write", Net: "tcp", Err: os.NewSyscallError("write", syscall.EPIPE)}
)

// newStream adds a stream between two hosts to the network.
func newStream(n *Net, from, to, dialler, dialled string) *stream {
	s := &stream{net: n, from: from, to: to, dialler: dialler, dialled: dialled}
	s.cond = sync.NewCond(&s.mu)
	n.mu.Lock()
	n.streams[s] = struct{}{}
	n.mu.Unlock()
	return s
}

// wake makes waiting reads and writes check their conditions again.
func (s *stream) wake() {
	s.mu.Lock()
	s.cond.Broadcast()
	s.mu.Unlock()
}

// reset ends the stream with an error for reads and writes.
func (s *stream) reset(err error) {
	s.mu.Lock()
	s.resetErr = err
	s.cond.Broadcast()
	s.mu.Unlock()
}

// waitUntil waits until the stream's condition is woken, or until the time t. Zero means no time
// limit. The caller holds the stream's lock.
func (s *stream) waitUntil(t time.Time) {
	if !t.IsZero() {
		timer := time.AfterFunc(max(time.Until(t), 1), s.wake)
		defer timer.Stop()
	}
	s.cond.Wait()
}

// isPast reports whether the deadline t has passed. Zero means no deadline.
func isPast(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// read reads bytes that have arrived, and waits until there are any.
func (s *stream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		cut := s.net.isCut(s.from, s.to)
		until := s.readDeadline
		switch {
		case s.readerClosed:
			return 0, net.ErrClosed
		case isPast(s.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case s.resetErr != nil && !cut:
			return 0, s.resetErr
		case len(s.chunks) > 0 && !cut:
			c := &s.chunks[0]
			if !time.Now().Before(c.arrival) {
				n := copy(p, c.b)
				if c.b = c.b[n:]; len(c.b) == 0 {
					s.chunks = s.chunks[1:]
				}
				s.buffered -= n
				s.cond.Broadcast()
				return n, nil
			}
			if until.IsZero() || c.arrival.Before(until) {
				until = c.arrival
			}
		case s.writerClosed && len(s.chunks) == 0 && !cut:
			return 0, io.EOF
		}
		s.waitUntil(until)
	}
}

// write writes p, which arrives after the delay of the network. It waits while the buffer is full.
func (s *stream) write(p []byte) (int, error) {
	at := time.Now().Add(s.net.delay() + s.net.distance(s.from, s.to) + s.metadataLag() + s.raftDelay() + s.net.retransmissions(s.from, s.to))
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.writerClosed:
			return 0, net.ErrClosed
		case isPast(s.writeDeadline):
			return 0, os.ErrDeadlineExceeded
		case s.resetErr != nil:
			return 0, s.resetErr
		case s.readerClosed && !s.net.isCut(s.to, s.from):
			return 0, errPipe
		case s.buffered < window:
			if at.Before(s.lastArrival) {
				at = s.lastArrival
			}
			s.lastArrival = at
			s.chunks = append(s.chunks, chunk{at, append([]byte(nil), p...)})
			s.buffered += len(p)
			s.cond.Broadcast()
			return len(p), nil
		}
		s.waitUntil(s.writeDeadline)
	}
}

// forget removes the stream from the network's streams if both of its ends are closed.
func (s *stream) forget() {
	s.mu.Lock()
	over := s.writerClosed && s.readerClosed
	s.mu.Unlock()
	if over {
		s.net.mu.Lock()
		delete(s.net.streams, s)
		s.net.mu.Unlock()
	}
}

// conn is one end of a connection.
type conn struct {
	in, out       *stream
	local, remote net.Addr
	hasDialled    bool // this end has opened the connection
	hasWritten    atomic.Bool
}

func (c *conn) Read(p []byte) (int, error) { return c.in.read(p) }
func (c *conn) LocalAddr() net.Addr        { return c.local }
func (c *conn) RemoteAddr() net.Addr       { return c.remote }

func (c *conn) Write(p []byte) (int, error) {
	if c.hasDialled {
		c.markMetadata(p)
	}
	c.out.net.SentBy(c.out.from).Add(int64(len(p)))
	return c.out.write(p)
}

func (c *conn) Close() error {
	c.out.mu.Lock()
	c.out.writerClosed = true
	c.out.cond.Broadcast()
	c.out.mu.Unlock()
	c.in.mu.Lock()
	c.in.readerClosed = true
	c.in.cond.Broadcast()
	c.in.mu.Unlock()
	c.in.forget()
	c.out.forget()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.mu.Lock()
	c.in.readDeadline = t
	c.in.cond.Broadcast()
	c.in.mu.Unlock()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	c.out.writeDeadline = t
	c.out.cond.Broadcast()
	c.out.mu.Unlock()
	return nil
}
