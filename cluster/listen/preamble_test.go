package listen

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire/message"
)

var loopbackProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

func proxyHeader(t testing.TB, version byte, client string) string {
	address := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(client))
	h := proxyproto.HeaderProxyFromAddrs(version, address, address)
	if err := h.SetTLVs([]proxyproto.TLV{{Type: proxyproto.PP2_TYPE_AUTHORITY, Value: []byte("name")}}); err != nil {
		t.Fatal(err)
	}
	b, err := h.Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// clientHello returns the first message of a TLS client that asks for a name.
func clientHello(name string) []byte {
	client, server := net.Pipe()
	defer server.Close()
	go tls.Client(client, &tls.Config{ServerName: name}).Handshake() // fails when server is closed
	b := make([]byte, maxHelloBytes)
	n, _ := server.Read(b)
	return b[:n]
}

func send(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	if _, err := c.Write(b); err != nil {
		t.Fatal(err)
	}
}

func wantClosed(t *testing.T, what string, c net.Conn) {
	t.Helper()
	if n, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%s: read %d bytes, %v; want the connection closed", what, n, err)
	}
}

func TestOnlyNamedProxiesSayWhoTheClientIs(t *testing.T) {
	peers := make(chan string, 1)
	handle := func(r *Request) {
		peers <- r.Conn.RemoteAddr()
		r.Reply(&message.HeartbeatResponse{})
	}
	behind := startListener(t, Options{Proxies: loopbackProxies}, handle)
	for header, want := range map[string]string{
		proxyHeader(t, 1, "192.0.2.7:50"): "192.0.2.7:50", proxyHeader(t, 2, "192.0.2.8:51"): "192.0.2.8:51",
		proxyHeader(t, 1, "[2001:db8::1]:52"): "[2001:db8::1]:52", proxyHeader(t, 2, "[2001:db8::2]:53"): "[2001:db8::2]:53",
		"PROXY UNKNOWN\r\n": "127.0.0.1:", string(proxyproto.SIGV2) + "\x20\x00\x00\x00": "127.0.0.1:", // health checks
	} {
		c := dial(t, behind)
		send(t, c, append([]byte(header), heartbeat(1, 1)...)) // in one packet, of which no byte may get lost
		if _, _, err := readResponse(c); err != nil {
			t.Fatalf("after %q: %v", header, err)
		}
		if got := <-peers; !strings.HasPrefix(got, want) {
			t.Errorf("after %q the client is %s, want %s", header, got, want)
		}
	}
	for _, header := range []string{"", "PROXY TCP4 a b c d\r\n", "PROXY " + strings.Repeat("x", 200), string(proxyproto.SIGV2) + "\x21\x11\xff\xff"} {
		c := dial(t, behind)
		send(t, c, append([]byte(header), heartbeat(1, 1)...))
		wantClosed(t, "after "+header, c)
	}
	for _, config := range []func() *tls.Config{nil, func() *tls.Config { return &tls.Config{} }} {
		var log bytes.Buffer
		elsewhere := startListener(t, Options{Proxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, TLS: config, Log: slog.New(slog.NewTextHandler(&log, nil))}, handle)
		for _, version := range []byte{1, 2} {
			c := dial(t, elsewhere)
			send(t, c, append([]byte(proxyHeader(t, version, "192.0.2.7:50")), heartbeat(1, 1)...))
			wantClosed(t, "a header of a peer that is no proxy", c)
		}
		if err := elsewhere.Close(t.Context()); err != nil || strings.Count(log.String(), "proxy.protocol.addresses") != 2 {
			t.Errorf("the log has %q (%v); want that it names the setting twice", &log, err)
		}
	}
}

// echoRoute passes the name "other" to a server that returns all bytes, once it has them all.
func echoRoute(t *testing.T) Route {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	go func() {
		for c, err := server.Accept(); err == nil; c, err = server.Accept() {
			go func() {
				defer c.Close()
				all, _ := io.ReadAll(c)
				_, _ = c.Write(all)
			}()
		}
	}()
	return func(_ context.Context, name string, _ net.Addr) (net.Conn, error) {
		if name != "other" {
			return nil, errors.New("no such broker")
		}
		return net.Dial("tcp", server.Addr().String())
	}
}

// All bytes arrive in both directions, also those behind which a side has ended its writing.
func TestPassedBytesArriveUnchanged(t *testing.T) {
	l := startListener(t, Options{Route: echoRoute(t)}, nil)
	rest := make([]byte, 5<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(rest)
	want := append(clientHello("other"), rest...)
	c := dial(t, l)
	send(t, c, want[:3])
	send(t, c, want[3:])
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes back (%v), want the %d that were sent", len(got), err, len(want))
	}
	c = dial(t, l)
	send(t, c, clientHello("unknown"))
	wantClosed(t, "a name without a broker", c)
	wait.Until(t, "no connection counts any more", func() bool { return l.Connections() == 0 })
}

// Connections count for the limits while they are silent, and while they are passed on. Behind a proxy,
// they count for the client's address. The listener's Close ends both kinds.
func TestArrivalsCountForTheLimits(t *testing.T) {
	l := startListener(t, Options{Route: echoRoute(t), Proxies: loopbackProxies, Limiter: NewLimiter(Limits{Connections: 3, PerIP: 1})}, nil)
	open := func(client string, wantCounted int) net.Conn {
		c := dial(t, l)
		send(t, c, append([]byte(proxyHeader(t, 2, client)), clientHello("other")...))
		wait.Until(t, "the connections are counted", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return len(l.mu.byIP) == wantCounted
		})
		return c
	}
	first, second := open("192.0.2.1:1", 1), open("192.0.2.2:1", 2)
	wantClosed(t, "a second connection of one client", open("192.0.2.1:2", 2))
	silent := dial(t, l)
	if fourth, err := net.Dial("tcp", l.Addr().String()); err == nil { // the reset may come before Dial returns
		defer fourth.Close()
		_ = fourth.SetDeadline(time.Now().Add(20 * time.Second))
		wantClosed(t, "a fourth connection", fourth)
	}
	if n := l.Connections(); n != 3 {
		t.Errorf("%d connections count, want 3", n)
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []net.Conn{first, second, silent} {
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("a connection is open after Close")
		}
	}
}

func TestAnArrivalThatSaysTooLittleOrTooMuchIsClosed(t *testing.T) {
	c := dial(t, startListener(t, Options{Route: echoRoute(t), SetupTimeout: 50 * time.Millisecond}, nil))
	send(t, c, clientHello("other")[:20])
	wantClosed(t, "half a hello", c)
	record := append([]byte{22, 3, 1, 0x40, 0, 1, 0, 0xff, 0}, make([]byte, 16<<10-4)...) // begins a hello of 65,280 bytes
	c = dial(t, startListener(t, Options{Route: echoRoute(t), SetupTimeout: time.Hour}, nil))
	_, _ = c.Write(bytes.Repeat(record, 3)) // may meet the reset
	wantClosed(t, "a long hello", c)
}

// bytesConn is a connection from which given bytes are read.
type bytesConn struct {
	net.Conn
	r *bytes.Reader
}

func (c bytesConn) Read(p []byte) (int, error) { return c.r.Read(p) }
func (c bytesConn) RemoteAddr() net.Addr       { return &net.TCPAddr{} }

func FuzzFirstBytes(f *testing.F) {
	f.Add([]byte(proxyHeader(f, 1, "192.0.2.7:50")))
	f.Add([]byte(proxyHeader(f, 2, "[2001:db8::2]:53")))
	f.Add(clientHello("broker-1.example"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		if address, err := readProxyHeader(bytesConn{r: r}); (address == nil) == (err == nil) || len(b)-r.Len() > proxyHeadBytes+maxProxyHeaderBytes {
			t.Errorf("got %v, %v after %d bytes", address, err, len(b)-r.Len())
		}
		r.Reset(b)
		if _, read, _ := readServerName(bytesConn{r: r}); !bytes.Equal(read, b[:len(b)-r.Len()]) {
			t.Errorf("%d bytes were read, and %d others are returned", len(b)-r.Len(), len(read))
		}
	})
}
