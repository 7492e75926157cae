package simnodes

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// simNet is a network in memory, for simulations with the fake clock of package synctest. This
// clock advances only while all goroutines wait for something that synctest knows, such as a
// channel, a timer or a sync.Cond. So the goroutines of simNet wait for nothing else.
//
// The streams of connections are ordered and buffered. While two hosts are disconnected, the bytes
// between them are kept, and arrive later, as with TCP. Datagrams are lost, delayed and reordered.
type simNet struct {
	mu        sync.Mutex // no other lock is taken under it
	random    *rand.Rand
	loss      float64           // the share of datagrams that are lost
	latency   time.Duration     // the mean time until a message arrives
	cuts      map[[2]string]int // by sending and receiving host: how many present faults disconnect them
	listeners map[string]*simListener
	sockets   map[string]*simSocket
	streams   map[*simStream]struct{}
	detached  map[string]bool // the hosts whose process has ended; its goroutines may still run

	sent sync.Map // by host: an *atomic.Int64 with the bytes that it has sent

	metadataLags     map[string]time.Duration // by receiving host: see delayMetadata
	areLagsSuspended atomic.Bool

	gates                          []*simGate           // those that are closed
	refusedAt                      map[string]time.Time // by listening host: when a gate last refused a connection
	nodeRoundTrip, clientRoundTrip time.Duration        // see setDistances
}

// newSimNet returns a network without faults and hosts.
func newSimNet(random *rand.Rand) *simNet {
	return &simNet{
		random: random, cuts: map[[2]string]int{}, listeners: map[string]*simListener{}, sockets: map[string]*simSocket{}, streams: map[*simStream]struct{}{}, detached: map[string]bool{},
		metadataLags: map[string]time.Duration{}, refusedAt: map[string]time.Time{},
	}
}

// sentBy returns the counter of the bytes that a host has sent.
func (n *simNet) sentBy(host string) *atomic.Int64 {
	counter, ok := n.sent.Load(host)
	if !ok {
		counter, _ = n.sent.LoadOrStore(host, new(atomic.Int64))
	}
	return counter.(*atomic.Int64)
}

// delay returns a random time for the next message, between half and one and a half of the latency.
func (n *simNet) delay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.latency/2 + time.Duration(n.random.Int64N(int64(n.latency)+1))
}

// randomTime returns a random time from 0 to most.
func (n *simNet) randomTime(most time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.random.Int64N(int64(most) + 1))
}

// dropsDatagram decides at random whether the next datagram is lost.
func (n *simNet) dropsDatagram() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Float64() < n.loss
}

// isCut reports whether a fault disconnects one host from another in this direction.
func (n *simNet) isCut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[[2]string{from, to}] > 0
}

// setCut disconnects one host from another in one direction, or with cut=false ends one such fault.
func (n *simNet) setCut(from, to string, cut bool) {
	n.mu.Lock()
	if cut {
		n.cuts[[2]string{from, to}]++
	} else {
		n.cuts[[2]string{from, to}]--
	}
	var woken []*simStream
	for s := range n.streams {
		woken = append(woken, s)
	}
	n.mu.Unlock()
	for _, s := range woken {
		s.wake()
	}
}

// detach cuts off a host whose process has ended. The goroutines of that process can send nothing
// any more.
func (n *simNet) detach(host string) {
	n.mu.Lock()
	n.detached[host] = true
	n.mu.Unlock()
	n.closeSockets(host)
}

// attach lets a host have a process again, after detach.
func (n *simNet) attach(host string) {
	n.mu.Lock()
	delete(n.detached, host)
	n.mu.Unlock()
}

// isDetached reports whether the process of a host has ended.
func (n *simNet) isDetached(host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.detached[host]
}

// closeSockets is called when the process of a host has ended, and does what a kernel then does
// with the open sockets. The listeners of the host refuse connections, its connections are reset,
// and its sockets for datagrams receive nothing any more.
func (n *simNet) closeSockets(host string) {
	n.mu.Lock()
	var gone []*simStream
	for s := range n.streams {
		if s.from == host || s.to == host {
			gone = append(gone, s)
			delete(n.streams, s)
		}
	}
	var listeners []*simListener
	for a, l := range n.listeners {
		if h, _, _ := net.SplitHostPort(a); h == host {
			listeners = append(listeners, l)
			delete(n.listeners, a)
		}
	}
	for a, s := range n.sockets {
		if s.host == host {
			delete(n.sockets, a)
		}
	}
	n.mu.Unlock()
	for _, l := range listeners {
		_ = l.Close()
	}
	for _, s := range gone {
		s.reset(errSimReset)
	}
}

// tcpAddr returns the address HOST:PORT as a net.Addr.
func tcpAddr(address string) *net.TCPAddr {
	host, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	return &net.TCPAddr{IP: net.ParseIP(host), Port: number}
}

// dialer returns the function with which the host from connects to other hosts.
func (n *simNet) dialer(from string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		to, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		fail := func(err error) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: tcpAddr(address), Err: err}
		}
		select {
		case <-time.After(n.delay() + 2*n.distance(from, to)):
		case <-ctx.Done():
			return fail(ctx.Err())
		}
		for gate := n.gateFor(from, address); gate != nil || n.isCut(from, to) || n.isCut(to, from); gate = n.gateFor(from, address) {
			if gate != nil && gate.refuses {
				return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
			}
			select {
			case <-time.After(200 * time.Millisecond): // the pause until TCP sends the SYN again
			case <-ctx.Done():
				return fail(ctx.Err())
			}
		}
		n.mu.Lock()
		l := n.listeners[address]
		n.mu.Unlock()
		if n.isDetached(from) {
			return fail(net.ErrClosed)
		}
		if l == nil {
			return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
		}
		toRemote, toLocal := newSimStream(n, from, to, from, address), newSimStream(n, to, from, from, address)
		near := &simConn{in: toLocal, out: toRemote, local: tcpAddr(from + ":40000"), remote: tcpAddr(address), hasDialled: true}
		far := &simConn{in: toRemote, out: toLocal, local: tcpAddr(address), remote: near.local}
		select {
		case l.incoming <- far:
			return near, nil
		case <-l.done:
			return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
		case <-ctx.Done():
			return fail(ctx.Err())
		}
	}
}

// simListener is a net.Listener of a host.
type simListener struct {
	net      *simNet
	address  string
	incoming chan net.Conn
	done     chan struct{}
	once     sync.Once
}

// listen opens a listener. The address is HOST:PORT.
func (n *simNet) listen(address string) *simListener {
	l := &simListener{net: n, address: address, incoming: make(chan net.Conn, 128), done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[address] = l
	return l
}

func (l *simListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *simListener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		if l.net.listeners[l.address] == l {
			delete(l.net.listeners, l.address)
		}
		l.net.mu.Unlock()
		close(l.done)
		for {
			select {
			case c := <-l.incoming:
				_ = c.Close()
				continue
			default:
			}
			return
		}
	})
	return nil
}

func (l *simListener) Addr() net.Addr { return tcpAddr(l.address) }

// simStream is one direction of a connection, with the bytes that were written and not yet read.
type simStream struct {
	net      *simNet
	from, to string
	// The host that has opened the connection, and the address that it has dialled.
	dialler, dialled string

	hasMetadata atomic.Bool // see markMetadata

	mu            sync.Mutex // the lock of the network may be taken under it, and no other
	cond          *sync.Cond // is woken after each change of the fields below, and of the network's cuts
	chunks        []simChunk
	buffered      int       // the bytes in chunks
	lastArrival   time.Time // when the last chunk arrives
	writerClosed  bool      // the writer has closed its end
	readerClosed  bool      // the reader has closed its end
	resetErr      error     // the connection was reset; nil: it was not
	readDeadline  time.Time // the deadline of reads
	writeDeadline time.Time // the deadline of writes
}

// simChunk has the bytes of one write.
type simChunk struct {
	arrival time.Time // when they arrive
	b       []byte
}

// simWindow is how many bytes a stream buffers before writes wait.
const simWindow = 4 << 20

// These are errors of the net package, since clients decide by the kind of an error whether to
// retry.
var (
	errSimReset = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
	errSimPipe  = &net.OpError{Op: "write", Net: "tcp", Err: os.NewSyscallError("write", syscall.EPIPE)}
)

// newSimStream adds a stream between two hosts to the network.
func newSimStream(n *simNet, from, to, dialler, dialled string) *simStream {
	s := &simStream{net: n, from: from, to: to, dialler: dialler, dialled: dialled}
	s.cond = sync.NewCond(&s.mu)
	n.mu.Lock()
	n.streams[s] = struct{}{}
	n.mu.Unlock()
	return s
}

// wake makes waiting reads and writes check their conditions again.
func (s *simStream) wake() {
	s.mu.Lock()
	s.cond.Broadcast()
	s.mu.Unlock()
}

// reset ends the stream with an error for reads and writes.
func (s *simStream) reset(err error) {
	s.mu.Lock()
	s.resetErr = err
	s.cond.Broadcast()
	s.mu.Unlock()
}

// waitUntil waits until the stream's condition is woken, or until the time t. Zero means no time
// limit. The caller holds the stream's lock.
func (s *simStream) waitUntil(t time.Time) {
	if !t.IsZero() {
		timer := time.AfterFunc(max(time.Until(t), 1), s.wake)
		defer timer.Stop()
	}
	s.cond.Wait()
}

// isPast reports whether the deadline t has passed. Zero means no deadline.
func isPast(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// read reads bytes that have arrived, and waits until there are any.
func (s *simStream) read(p []byte) (int, error) {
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
func (s *simStream) write(p []byte) (int, error) {
	at := time.Now().Add(s.net.delay() + s.net.distance(s.from, s.to) + s.metadataLag())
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
			return 0, errSimPipe
		case s.buffered < simWindow:
			if at.Before(s.lastArrival) {
				at = s.lastArrival
			}
			s.lastArrival = at
			s.chunks = append(s.chunks, simChunk{at, append([]byte(nil), p...)})
			s.buffered += len(p)
			s.cond.Broadcast()
			return len(p), nil
		}
		s.waitUntil(s.writeDeadline)
	}
}

// forget removes the stream from the network's streams if both of its ends are closed.
func (s *simStream) forget() {
	s.mu.Lock()
	over := s.writerClosed && s.readerClosed
	s.mu.Unlock()
	if over {
		s.net.mu.Lock()
		delete(s.net.streams, s)
		s.net.mu.Unlock()
	}
}

// simConn is one end of a connection.
type simConn struct {
	in, out       *simStream
	local, remote net.Addr
	hasDialled    bool // this end has opened the connection
	hasWritten    atomic.Bool
}

func (c *simConn) Read(p []byte) (int, error) { return c.in.read(p) }
func (c *simConn) LocalAddr() net.Addr        { return c.local }
func (c *simConn) RemoteAddr() net.Addr       { return c.remote }

func (c *simConn) Write(p []byte) (int, error) {
	if c.hasDialled {
		c.markMetadata(p)
	}
	c.out.net.sentBy(c.out.from).Add(int64(len(p)))
	return c.out.write(p)
}

func (c *simConn) Close() error {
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

func (c *simConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *simConn) SetReadDeadline(t time.Time) error {
	c.in.mu.Lock()
	c.in.readDeadline = t
	c.in.cond.Broadcast()
	c.in.mu.Unlock()
	return nil
}

func (c *simConn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	c.out.writeDeadline = t
	c.out.cond.Broadcast()
	c.out.mu.Unlock()
	return nil
}

// simSocket is a net.PacketConn of a host, for datagrams.
type simSocket struct {
	net     *simNet
	host    string
	address string
	in      chan simPacket
	done    chan struct{}
	once    sync.Once
}

// simPacket is one datagram.
type simPacket struct {
	from net.Addr
	b    []byte
}

// socket opens a socket for datagrams. The address is HOST:PORT.
func (n *simNet) socket(address string) *simSocket {
	host, _, _ := net.SplitHostPort(address)
	s := &simSocket{net: n, host: host, address: address, in: make(chan simPacket, 1024), done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sockets[address] = s
	return s
}

func (s *simSocket) ReadFrom(p []byte) (int, net.Addr, error) {
	select {
	case x := <-s.in:
		return copy(p, x.b), x.from, nil
	case <-s.done:
		return 0, nil, net.ErrClosed
	}
}

func (s *simSocket) WriteTo(p []byte, to net.Addr) (int, error) {
	n := s.net
	host, _, err := net.SplitHostPort(to.String())
	if err != nil {
		return 0, err
	}
	n.sentBy(s.host).Add(int64(len(p)))
	if n.isDetached(s.host) || n.isCut(s.host, host) || n.dropsDatagram() {
		return len(p), nil
	}
	packet := simPacket{&net.UDPAddr{IP: net.ParseIP(s.host), Port: tcpAddr(s.address).Port}, append([]byte(nil), p...)}
	time.AfterFunc(n.delay()+n.distance(s.host, host), func() {
		n.mu.Lock()
		target := n.sockets[to.String()]
		n.mu.Unlock()
		if target == nil || n.isCut(s.host, host) {
			return
		}
		select {
		case target.in <- packet:
		default: // the buffer of the receiver is full, so the datagram is lost
		}
	})
	return len(p), nil
}

func (s *simSocket) Close() error {
	s.once.Do(func() {
		s.net.mu.Lock()
		if s.net.sockets[s.address] == s {
			delete(s.net.sockets, s.address)
		}
		s.net.mu.Unlock()
		close(s.done)
	})
	return nil
}

func (s *simSocket) LocalAddr() net.Addr              { return tcpAddr(s.address) }
func (s *simSocket) SetDeadline(time.Time) error      { return nil }
func (s *simSocket) SetReadDeadline(time.Time) error  { return nil }
func (s *simSocket) SetWriteDeadline(time.Time) error { return nil }
