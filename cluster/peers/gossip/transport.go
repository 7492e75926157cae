package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/cluster/peers/preauth"
)

// transport is memberlist's transport, over sockets that are bound already. It also receives the
// hellos of new nodes, which arrive at the same TCP port.
type transport struct {
	tcp       net.Listener
	udp       net.PacketConn
	advertise string
	dialer    Dialer
	hello     func(net.Conn) // serves a hello, after the first byte of the stream was read

	packets      chan *memberlist.Packet
	streams      chan net.Conn
	stop         chan struct{}
	ctx          context.Context // ends with stop
	cancel       func()
	shutdownOnce sync.Once
	running      sync.WaitGroup
	// pending has each open stream that was not passed to memberlist. Either
	// its first byte has not arrived yet, or it is a hello.
	pending *preauth.Limiter

	isCut atomic.Bool // for tests: the network of this node does not work
}

const (
	// maxPendingStreams is how many such streams may be open at a time: streams whose first byte
	// has not arrived yet, and hellos.
	maxPendingStreams = 128
	// firstByteTimeout is how long the first byte of a stream may take.
	firstByteTimeout = 5 * time.Second
	maxDatagram      = 64 << 10 // bytes
)

func newTransport(o *Options, hello func(net.Conn)) *transport {
	t := &transport{
		tcp: o.TCP, udp: o.UDP, advertise: o.Advertise, dialer: o.Dial, hello: hello, packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn),
		stop: make(chan struct{}), pending: preauth.New(maxPendingStreams),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.running.Add(2)
	go t.accept()
	go t.receive()
	return t
}

func (t *transport) accept() {
	defer t.running.Done()
	for {
		c, err := t.tcp.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			select {
			case <-time.After(50 * time.Millisecond): // most likely out of file descriptors
				continue
			case <-t.stop:
				return
			}
		}
		guest := t.pending.Enter(c)
		if guest == nil {
			continue
		}
		t.running.Add(1)
		go func() {
			defer t.running.Done()
			t.route(c, guest)
		}()
	}
}

// route reads the first byte of a stream, and passes the stream to memberlist or to hello.
func (t *transport) route(c net.Conn, guest *preauth.Guest) {
	defer guest.Leave()
	defer t.closeOnShutdown(c)()
	if c.SetDeadline(time.Now().Add(firstByteTimeout)) != nil || t.isCut.Load() {
		_ = c.Close() // the client has disconnected, or a test has cut off this node
		return
	}
	first, err := guest.ReadFirstByte()
	if err != nil {
		_ = c.Close() // no byte arrived
		return
	}
	if first == helloMagic {
		t.hello(c)
		_ = c.Close() // the response is sent
		return
	}
	if c.SetDeadline(time.Time{}) != nil {
		_ = c.Close() // the client has disconnected
		return
	}
	guest.Leave()
	select {
	case t.streams <- socket.Unread(c, first):
	case <-t.stop:
		_ = c.Close() // memberlist takes no more streams
	}
}

// closeOnShutdown closes c when the transport shuts down, unless the returned function is called
// first.
func (t *transport) closeOnShutdown(c net.Conn) func() {
	done := make(chan struct{})
	t.running.Add(1)
	go func() {
		defer t.running.Done()
		select {
		case <-t.stop:
			_ = c.Close() // ends a read or write that blocks
		case <-done:
		}
	}()
	return func() { close(done) }
}

func (t *transport) receive() {
	defer t.running.Done()
	b := make([]byte, maxDatagram)
	for {
		n, from, err := t.udp.ReadFrom(b)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil || n == 0 || t.isCut.Load():
			continue
		}
		p := &memberlist.Packet{Buf: append([]byte(nil), b[:n]...), From: from, Timestamp: time.Now()}
		select {
		case t.packets <- p:
		case <-t.stop:
			return
		default: // memberlist is behind: drop it, as the network might
		}
	}
}

// FinalAdvertiseAddr implements [memberlist.Transport].
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a, err := net.ResolveTCPAddr("tcp", t.advertise)
	if err != nil {
		return nil, 0, fmt.Errorf("gossip address %s: %w", t.advertise, err)
	}
	return a.IP, a.Port, nil
}

var errCut = errors.New("cut off by a test")

// WriteTo implements [memberlist.Transport].
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	if t.isCut.Load() {
		// Do as if the packet were lost on the way. After an error, memberlist would assume a fault
		// of this node, and would not suspect that the other node has died. But the tests need this
		// suspicion.
		return time.Now(), nil
	}
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.udp.WriteTo(b, to)
	return time.Now(), err
}

// PacketCh implements [memberlist.Transport].
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// DialTimeout implements [memberlist.Transport].
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if t.isCut.Load() {
		return nil, errCut
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.dialer.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &dialled{c, context.AfterFunc(t.ctx, func() { _ = c.Close() })}, nil
}

// dialled is a connection that is closed when the transport shuts down. Otherwise a stream to a
// machine that is off could block the shutdown.
type dialled struct {
	net.Conn
	stopWatch func() bool // ends the wait for the shutdown
}

func (d *dialled) Close() error {
	d.stopWatch()
	return d.Conn.Close()
}

// WriteToAddress implements [memberlist.NodeAwareTransport].
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// DialAddressTimeout implements [memberlist.NodeAwareTransport].
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// StreamCh implements [memberlist.Transport].
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements [memberlist.Transport].
func (t *transport) Shutdown() error {
	var err error
	t.shutdownOnce.Do(func() {
		close(t.stop)
		t.cancel()
		err = errors.Join(t.tcp.Close(), t.udp.Close())
	})
	t.running.Wait()
	return err
}

// hostPort splits an address into host and port. It returns an error if the port is not a number.
func hostPort(address string) (string, int, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return host, int(n), err
}
