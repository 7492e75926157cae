package listen

import (
	"context"
	"net"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
)

// maxPassedStall is how long one side of a passed connection may take no bytes. The broker that serves
// the client has shorter limits. This one only frees a connection whose other side has ended unnoticed.
const maxPassedStall = 10 * time.Minute

// pass copies the bytes of a client to a broker and back, and closes both connections at the end. When one
// direction has ended, the other may go on for the time grace, so that bytes on their way still arrive.
func pass(ctx context.Context, client, broker net.Conn, grace time.Duration) {
	closeBoth := func() {
		client.Close()
		broker.Close()
	}
	defer closeBoth()
	defer context.AfterFunc(ctx, closeBoth)()
	forward := func(to, from net.Conn) *time.Timer {
		if hasCopied := copyBytes(to, from); !hasCopied && to == client {
			reset(client)
		}
		if half, ok := to.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
			return time.AfterFunc(min(grace, time.Second), closeBoth) // the end cannot be passed on
		}
		return time.AfterFunc(grace, closeBoth)
	}
	other := make(chan *time.Timer)
	go func() { other <- forward(client, broker) }()
	timer := forward(broker, client)
	(<-other).Stop()
	timer.Stop()
}

// reset closes a connection as if its port were closed. A client then tries again. If its connection just
// ended during the TLS handshake, franz-go would take that for a broker without TLS, and give up.
func reset(c net.Conn) {
	if introduced, ok := c.(*introducedConn); ok {
		c = introduced.Conn
	}
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if it is closed
	}
	c.Close()
}

// copyBytes copies until a read or a write fails. While a TCP connection is idle, it holds no buffer.
func copyBytes(to, from net.Conn) (hasCopied bool) {
	var b *Buffer
	get := func() []byte {
		if b == nil {
			b = GetBuffer(socket.MaxSyscallBytes)
		}
		return b.B[:cap(b.B)]
	}
	drop := func() {
		if b != nil {
			b.Release()
			b = nil
		}
	}
	defer drop()
	read := func() (int, error) { return from.Read(get()) }
	if raw := socket.RawIfPlain(from); raw != nil {
		read = func() (int, error) { return socket.Read(raw, get, drop) }
	}
	write := to.Write
	if raw := socket.RawIfPlain(to); raw != nil {
		write = func(p []byte) (int, error) { return socket.Write(raw, p, true) }
	}
	var renewedAt time.Time
	for {
		n, err := read()
		if err != nil {
			return hasCopied
		}
		hasCopied = true
		if now := time.Now(); now.Sub(renewedAt) > time.Minute {
			renewedAt = now
			_ = to.SetWriteDeadline(now.Add(maxPassedStall)) // if the connection is closed, the write fails too
		}
		if _, err := write(b.B[:n]); err != nil {
			return true
		}
	}
}
