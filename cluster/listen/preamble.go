package listen

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

// Some listeners read the first bytes of a connection before they serve it: the header of a proxy, which
// has the client's address, or the TLS server name, which says what broker the client wants. Meanwhile the
// connection is an arrival. It stays one for as long as its bytes are passed to another broker.

// Route returns a connection to the broker that a TLS server name stands for, or nil if this broker is to
// serve the client. After an error, the client's connection is closed.
type Route func(ctx context.Context, serverName string, client net.Addr) (net.Conn, error)

// arrival is a connection that counts for the listener's limits, although the listener does not serve it.
type arrival struct {
	socket net.Conn
	cancel context.CancelFunc
	ip     string // the client's, for which the arrival counts; "": not known yet
	entry  entry
	// arrivedAt, in unix nanoseconds, stands for the last activity: passed bytes are not watched.
	arrivedAt atomic.Int64
}

// enter starts to read the first bytes of a connection, unless there are too many connections.
func (s *Listener) enter(c net.Conn) {
	ctx, cancel := context.WithCancel(context.Background())
	a := &arrival{socket: c, cancel: cancel}
	if !s.isProxy(c.RemoteAddr()) {
		a.ip = ipOf(c.RemoteAddr())
	}
	a.arrivedAt.Store(time.Now().UnixNano())
	a.entry = entry{lastActive: &a.arrivedAt, close: cancel}
	victim, reason := s.addArrival(a)
	closeVictim(victim)
	if reason != "" {
		s.warnOfLimit("connection refused", c.RemoteAddr(), reason)
		cancel()
		reset(c)
		return
	}
	go func() {
		defer s.running.Done()
		defer cancel()
		client, broker, err := s.identify(ctx, a)
		if broker != nil {
			pass(ctx, c, broker, s.opts.WriteTimeout)
		}
		s.removeArrival(a)
		if err == nil && broker == nil {
			s.admit(client, s.opts.TLS != nil)
			return
		}
		reset(c)
		// The health checks of load balancers hang up at once.
		if err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
			s.opts.Log.Warn("connection closed", "listener", s.opts.Name, "peer", client.RemoteAddr(), "reason", err)
		}
	}()
}

// identify reads the first bytes of an arrival. If the client wants another broker, identify returns a
// connection to it, on which these bytes were sent. Otherwise the result client reads them again.
func (s *Listener) identify(ctx context.Context, a *arrival) (client *introducedConn, broker net.Conn, err error) {
	client = &introducedConn{Conn: a.socket, client: a.socket.RemoteAddr()}
	ctx, cancel := context.WithTimeout(ctx, s.opts.SetupTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { reset(a.socket) })() // ends the reads
	defer func() {
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err = errors.New("the connection was not set up within " + s.opts.SetupTimeout.String())
		}
	}()
	if a.ip == "" {
		address, err := readProxyHeader(a.socket)
		if err != nil {
			return client, nil, err
		}
		if client.client = address; s.opts.Route == nil {
			return client, nil, nil
		}
		if err := s.setArrivalIP(a, ipOf(address)); err != nil {
			return client, nil, err
		}
	}
	name, hello, err := readServerName(a.socket)
	if client.unread = hello; err != nil {
		return client, nil, err
	}
	if broker, err = s.opts.Route(ctx, name, client.client); broker == nil {
		return client, nil, err
	}
	defer context.AfterFunc(ctx, func() { broker.Close() })()
	if _, err := broker.Write(hello); err != nil {
		return client, nil, errors.Join(err, broker.Close())
	}
	client.unread = nil
	return client, broker, nil
}

// AdmitPassed serves a connection that another broker passes on, for a client with the given address.
// It is not passed on again. The listener's TLS, limits and authentication apply.
func (s *Listener) AdmitPassed(c net.Conn, client net.Addr) {
	s.admit(&introducedConn{Conn: c, client: client}, s.opts.TLS != nil)
}

func (s *Listener) isProxy(peer net.Addr) bool {
	address, err := netip.ParseAddr(ipOf(peer))
	return err == nil && slices.ContainsFunc(s.opts.Proxies, func(p netip.Prefix) bool { return p.Contains(address.Unmap().WithZone("")) })
}

func ipOf(a net.Addr) string {
	ip, _, _ := net.SplitHostPort(a.String())
	return ip
}

func (s *Listener) addArrival(a *arrival) (victim *entry, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if victim, reason = s.enrollLocked(&a.entry, a.ip); reason != "" {
		return nil, reason
	}
	if s.mu.arrivals[a] = struct{}{}; a.ip != "" {
		s.mu.byIP[a.ip]++
	}
	s.observeLocked()
	s.running.Add(1)
	return victim, ""
}

// setArrivalIP lets an arrival from a proxy count for the address of its client.
func (s *Listener) setArrivalIP(a *arrival, ip string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if reason := s.opts.Limiter.refuseAddress(ip, s.mu.byIP[ip]); reason != "" {
		return errors.New(reason)
	}
	a.ip = ip
	s.opts.Limiter.roster.setIP(&a.entry, ip)
	s.mu.byIP[ip]++
	return nil
}

func (s *Listener) removeArrival(a *arrival) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.arrivals, a)
	s.opts.Limiter.roster.remove(&a.entry)
	s.uncountLocked(a.ip)
}

// closeArrivals ends all arrivals. The listener cannot see where a response ends in bytes that it passes
// on, so it does not wait for one.
func (s *Listener) closeArrivals() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.mu.arrivals {
		a.cancel()
	}
}

// introducedConn is a connection whose first bytes were read, or whose client is not its peer.
type introducedConn struct {
	net.Conn
	client net.Addr
	unread []byte // Read returns these first; only on a listener with TLS, which never reads the socket directly
}

func (c *introducedConn) RemoteAddr() net.Addr { return c.client }

// NetConn returns the connection that c wraps. Package socket needs it for system calls.
func (c *introducedConn) NetConn() net.Conn { return c.Conn }

func (c *introducedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		c.unread = nil
	}
	return n, nil
}
