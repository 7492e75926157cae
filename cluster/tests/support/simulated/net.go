package simulated

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Net is a network in memory, for simulations with the fake clock of package synctest. This
// clock advances only while all goroutines wait for something that synctest knows, such as a
// channel, a timer or a sync.Cond. So the goroutines of Net wait for nothing else.
//
// The streams of connections are ordered and buffered. While two hosts are disconnected, the bytes
// between them are kept, and arrive later, as with TCP. Datagrams are lost, delayed and reordered.
type Net struct {
	mu        sync.Mutex // no other lock is taken under it
	random    *rand.Rand
	loss      float64           // the share of datagrams that are lost
	latency   time.Duration     // the mean time until a message arrives
	cuts      map[[2]string]int // by sending and receiving host: how many present faults disconnect them
	listeners map[string]*listener
	sockets   map[string]*socket
	streams   map[*stream]struct{}
	detached  map[string]bool // the hosts whose process has ended; its goroutines may still run

	sent       sync.Map // by host: an *atomic.Int64 with the bytes that it has sent
	lossyHosts sync.Map // by host: the share of packets that is lost

	metadataLags     map[string]time.Duration // by receiving host: see DelayMetadata
	areLagsSuspended atomic.Bool
	raftDelays       atomic.Pointer[messageDelays] // see DelayRaftMessages; nil: there are none

	gates                          []*Gate              // those that are closed
	refusedAt                      map[string]time.Time // by listening host: when a gate last refused a connection
	nodeRoundTrip, clientRoundTrip time.Duration        // see SetDistances
}

// NewNet returns a network without faults and hosts.
func NewNet(random *rand.Rand) *Net {
	return &Net{
		random: random, cuts: map[[2]string]int{}, listeners: map[string]*listener{}, sockets: map[string]*socket{}, streams: map[*stream]struct{}{}, detached: map[string]bool{},
		metadataLags: map[string]time.Duration{}, refusedAt: map[string]time.Time{},
	}
}

// SentBy returns the counter of the bytes that a host has sent.
func (n *Net) SentBy(host string) *atomic.Int64 {
	counter, ok := n.sent.Load(host)
	if !ok {
		counter, _ = n.sent.LoadOrStore(host, new(atomic.Int64))
	}
	return counter.(*atomic.Int64)
}

// delay returns a random time for the next message, between half and one and a half of the latency.
func (n *Net) delay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.latency/2 + time.Duration(n.random.Int64N(int64(n.latency)+1))
}

// RandomTime returns a random time from 0 to most.
func (n *Net) RandomTime(most time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.random.Int64N(int64(most) + 1))
}

// dropsDatagram decides at random whether the next datagram is lost.
func (n *Net) dropsDatagram() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Float64() < n.loss
}

// isCut reports whether a fault disconnects one host from another in this direction.
func (n *Net) isCut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[[2]string{from, to}] > 0
}

// SetCut disconnects one host from another in one direction, or with cut=false ends one such fault.
func (n *Net) SetCut(from, to string, cut bool) {
	n.mu.Lock()
	if cut {
		n.cuts[[2]string{from, to}]++
	} else {
		n.cuts[[2]string{from, to}]--
	}
	var woken []*stream
	for s := range n.streams {
		woken = append(woken, s)
	}
	n.mu.Unlock()
	for _, s := range woken {
		s.wake()
	}
}

// Detach cuts off a host whose process has ended. The goroutines of that process can send nothing
// any more.
func (n *Net) Detach(host string) {
	n.mu.Lock()
	n.detached[host] = true
	n.mu.Unlock()
	n.CloseSockets(host)
}

// Attach lets a host have a process again, after Detach.
func (n *Net) Attach(host string) {
	n.mu.Lock()
	delete(n.detached, host)
	n.mu.Unlock()
}

// isDetached reports whether the process of a host has ended.
func (n *Net) isDetached(host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.detached[host]
}

// CloseSockets is called when the process of a host has ended, and does what a kernel then does
// with the open sockets. The listeners of the host refuse connections, its connections are reset,
// and its sockets for datagrams receive nothing any more.
func (n *Net) CloseSockets(host string) {
	n.mu.Lock()
	var gone []*stream
	for s := range n.streams {
		if s.from == host || s.to == host {
			gone = append(gone, s)
			delete(n.streams, s)
		}
	}
	var listeners []*listener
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
		s.reset(errReset)
	}
}

// tcpAddr returns the address HOST:PORT as a net.Addr.
func tcpAddr(address string) *net.TCPAddr {
	host, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	return &net.TCPAddr{IP: net.ParseIP(host), Port: number}
}

// Dialer returns the function with which the host from connects to other hosts.
func (n *Net) Dialer(from string) func(ctx context.Context, address string) (net.Conn, error) {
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
			if gate != nil && gate.Refuses {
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
		toRemote, toLocal := newStream(n, from, to, from, address), newStream(n, to, from, from, address)
		near := &conn{in: toLocal, out: toRemote, local: tcpAddr(from + ":40000"), remote: tcpAddr(address), hasDialled: true}
		far := &conn{in: toRemote, out: toLocal, local: tcpAddr(address), remote: near.local}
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

// listener is a net.Listener of a host.
type listener struct {
	net      *Net
	address  string
	incoming chan net.Conn
	done     chan struct{}
	once     sync.Once
}

// Listen opens a listener. The address is HOST:PORT.
func (n *Net) Listen(address string) net.Listener {
	l := &listener{net: n, address: address, incoming: make(chan net.Conn, 128), done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[address] = l
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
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

func (l *listener) Addr() net.Addr { return tcpAddr(l.address) }

// Reset resets all connections between two hosts, as a firewall does that has lost its state.
func (n *Net) Reset(one, other string) {
	n.mu.Lock()
	var gone []*stream
	for s := range n.streams {
		if s.from == one && s.to == other || s.from == other && s.to == one {
			gone = append(gone, s)
			delete(n.streams, s)
		}
	}
	n.mu.Unlock()
	for _, s := range gone {
		s.reset(errReset)
	}
}

// Slower raises the latency of the network by the given time, until undo is called.
func (n *Net) Slower(by time.Duration) (undo func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency += by
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.latency -= by
	}
}

// SetLatency sets the mean time until a message arrives.
func (n *Net) SetLatency(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = d
}

// SetLoss sets the share of datagrams that are lost.
func (n *Net) SetLoss(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = share
}

// RandomNumber returns a number from the network's source, which any goroutine may use.
func (n *Net) RandomNumber() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Uint64()
}
