package socket

import "net"

// Unread returns a connection whose Read returns the byte first, and then what c reads. It is for a
// connection whose first byte was read ahead, for example to find out whether it is encrypted.
func Unread(c net.Conn, first byte) net.Conn { return &unreadConn{Conn: c, first: first} }

type unreadConn struct {
	net.Conn
	first    byte
	returned bool // Read has returned the first byte
}

// NetConn returns the connection below.
func (c *unreadConn) NetConn() net.Conn { return c.Conn }

// Read implements [net.Conn].
func (c *unreadConn) Read(p []byte) (int, error) {
	if c.returned || len(p) == 0 {
		return c.Conn.Read(p)
	}
	c.returned = true
	p[0] = c.first
	return 1, nil
}
