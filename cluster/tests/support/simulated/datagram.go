package simulated

import (
	"net"
	"sync"
	"time"
)

// socket is a net.PacketConn of a host, for datagrams.
type socket struct {
	net     *Net
	host    string
	address string
	in      chan datagram
	done    chan struct{}
	once    sync.Once
}

// datagram is one datagram.
type datagram struct {
	from net.Addr
	b    []byte
}

// Socket opens a socket for datagrams. The address is HOST:PORT.
func (n *Net) Socket(address string) net.PacketConn {
	host, _, _ := net.SplitHostPort(address)
	s := &socket{net: n, host: host, address: address, in: make(chan datagram, 1024), done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sockets[address] = s
	return s
}

func (s *socket) ReadFrom(p []byte) (int, net.Addr, error) {
	select {
	case x := <-s.in:
		return copy(p, x.b), x.from, nil
	case <-s.done:
		return 0, nil, net.ErrClosed
	}
}

func (s *socket) WriteTo(p []byte, to net.Addr) (int, error) {
	n := s.net
	host, _, err := net.SplitHostPort(to.String())
	if err != nil {
		return 0, err
	}
	n.SentBy(s.host).Add(int64(len(p)))
	if n.isDetached(s.host) || n.isCut(s.host, host) || n.dropsDatagram() {
		return len(p), nil
	}
	packet := datagram{&net.UDPAddr{IP: net.ParseIP(s.host), Port: tcpAddr(s.address).Port}, append([]byte(nil), p...)}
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

func (s *socket) Close() error {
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

func (s *socket) LocalAddr() net.Addr              { return tcpAddr(s.address) }
func (s *socket) SetDeadline(time.Time) error      { return nil }
func (s *socket) SetReadDeadline(time.Time) error  { return nil }
func (s *socket) SetWriteDeadline(time.Time) error { return nil }
