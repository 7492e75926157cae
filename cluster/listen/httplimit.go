package listen

import (
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// MaxHTTPConnections bounds the connections of a listener for HTTP.
const MaxHTTPConnections = 10_000

// LimitHTTP returns a listener whose connections share the file descriptors with those of Kafka's
// clients. The settings for Kafka's clients do not apply to it.
func (r *Limiter) LimitHTTP(name string, l net.Listener) net.Listener {
	return &httpListener{Listener: l, name: name + " (HTTP)", roster: &r.roster, limits: &r.limits}
}

type httpListener struct {
	net.Listener
	name   string
	roster *roster
	limits *atomic.Pointer[Limits]
}

func (l *httpListener) Accept() (net.Conn, error) {
	for {
		socket, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &httpConn{Conn: socket, roster: l.roster}
		c.lastActive.Store(time.Now().UnixNano())
		c.entry = entry{source: source{l.name, ipOf(socket.RemoteAddr()), true}, lastActive: &c.lastActive, close: func() { socket.Close() }}
		whyFull := ""
		if l.roster.countOf(l.name) >= l.limits.Load().HTTP {
			whyFull = "the listener has too many connections"
		}
		victim, reason := l.roster.add(&c.entry, whyFull)
		if reason == "" {
			closeVictim(victim)
			return c, nil
		}
		socket.Close()
	}
}

type httpConn struct {
	net.Conn
	roster     *roster
	entry      entry
	lastActive atomic.Int64
}

func (c *httpConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.lastActive.Store(time.Now().UnixNano())
	return n, err
}

func (c *httpConn) Close() error {
	defer c.roster.remove(&c.entry)
	return c.Conn.Close()
}

// CloseWrite lets package http deliver a refusal to a client that is still sending its request.
func (c *httpConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
