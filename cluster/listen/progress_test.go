package listen

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// bytesResponse is a response whose body is any bytes.
type bytesResponse struct {
	message.Response // nil; makes this type a message.Response
	body             []byte
}

func (a *bytesResponse) Size(int16) int                    { return len(a.body) }
func (a *bytesResponse) AppendTo(b []byte, _ int16) []byte { return append(b, a.body...) }

// encryptedListener accepts connections that are encrypted before the tested listener gets them, as
// connections between brokers are. There is one encryptedConn around the TCP connection, and
// another one around the TLS connection. The tested listener finds the TCP connection by their
// method NetConn.
type encryptedListener struct {
	net.Listener
	config *tls.Config
}

type encryptedConn struct{ net.Conn }

func (c encryptedConn) NetConn() net.Conn { return c.Conn }

func (l encryptedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return encryptedConn{socket.TLSServer(encryptedConn{c}, l.config)}, nil
}

// A client on a slow line needs three times the timeouts for a large request and its response. It
// is served, since bytes get through all the time.
func TestSlowClientsAreServed(t *testing.T) {
	wait.Long(t)
	o := Options{PartialTimeout: time.Second, WriteTimeout: time.Second, MaxOtherFrame: 8 << 20}
	handle := func(r *Request) { r.Reply(&bytesResponse{body: make([]byte, 4<<20)}) }
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		exchangeSlowly(t, dial(t, startListener(t, o, handle)))
	})
	t.Run("encrypted before it was accepted", func(t *testing.T) {
		t.Parallel()
		server, roots := certificate(t, "broker")
		n, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l := serve(t, encryptedListener{n, &tls.Config{Certificates: []tls.Certificate{server}}}, o, handle)
		exchangeSlowly(t, tls.Client(dial(t, l), &tls.Config{RootCAs: roots, ServerName: "broker"}))
	})
}

// exchangeSlowly sends a request of 1 MB in three seconds, and reads a response of 4 MB as slowly.
func exchangeSlowly(t *testing.T, c net.Conn) {
	t.Helper()
	const steps, stepBytes = 60, 16 << 10
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	request := heartbeat(1, 1)
	request = append(request, make([]byte, steps*stepBytes)...) // the handler does not decode the body
	binary.BigEndian.PutUint32(request, uint32(len(request)-4))
	for len(request) > 0 {
		n := min(stepBytes, len(request))
		if _, err := c.Write(request[:n]); err != nil {
			t.Fatalf("write a request slowly: %v", err)
		}
		request = request[n:]
		<-pace.C
	}
	read := 0
	b := make([]byte, 64<<10)
	for read < 4<<20 {
		n, err := io.ReadFull(c, b)
		if err != nil {
			t.Fatalf("read a response slowly: %v after %d bytes", err, read)
		}
		read += n
		<-pace.C
	}
}

// A client that reads a part of a response and then stops, or sends a part of a request, is
// disconnected one timeout after it has stopped. The bytes that got through before do not give it
// more time.
func TestStalledClientsAreClosed(t *testing.T) {
	const timeout = 2 * time.Second
	for name, begin := range map[string]func(c net.Conn) error{
		"reads": func(c net.Conn) error {
			if _, err := c.Write(heartbeat(1, 1)); err != nil {
				return err
			}
			_, err := io.CopyN(io.Discard, c, 1<<20)
			return err
		},
		"sends": func(c net.Conn) error {
			_, err := c.Write(append(wire.AppendInt32(nil, 1<<20), make([]byte, 512<<10)...)) // Produce v0, half of it
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := startListener(t, Options{PartialTimeout: timeout, WriteTimeout: timeout}, func(r *Request) {
				r.Reply(&bytesResponse{body: make([]byte, 32<<20)}) // more than the buffers of both sockets hold
			})
			c := dial(t, l)
			if err := begin(c); err != nil {
				t.Fatal(err)
			}
			stopped := time.Now()
			for l.Connections() > 0 {
				// If the bytes from before the stop gave the client more time, it would be
				// disconnected after two timeouts.
				if waited := time.Since(stopped); waited > timeout*7/4 {
					t.Fatalf("the connection is still open %s after the client has stopped, want it closed after %s", waited, timeout)
				}
				<-time.After(time.Millisecond)
			}
		})
	}
}
