package listen

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// certificate makes a self-signed certificate for a server or a client, and a pool that trusts it.
func certificate(t *testing.T, name string) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name, Organization: []string{"Acme"}}, DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, pool
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(lockedWriter{&b.mu, &b.text}, nil))
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// waitFor returns when the log contains want.
func (b *logBuffer) waitFor(t *testing.T, want string) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); ; {
		text := b.String()
		if strings.Contains(text, want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("log %q, want it to contain %q", text, want)
		}
	}
}

// Requests and responses, small and large, pass through TLS. The principal comes from the client's
// certificate.
func TestTLSClientsAreServed(t *testing.T) {
	server, roots := certificate(t, "broker")
	client, clientCAs := certificate(t, "alice")
	large := bytes.Repeat([]byte("0123456789abcdef"), 40_000)
	var ranges atomic.Int64
	l := startListener(t, Options{TLS: func() *tls.Config {
		return &tls.Config{Certificates: []tls.Certificate{server}, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clientCAs}
	}}, func(r *Request) {
		// The correlation id says how many bytes of the variable large the client wants.
		caller := r.Caller()
		body := append([]byte(caller.Principal.String()+" "+caller.Mechanism+" "), large[:int(r.Header.CorrelationID)%len(large)]...)
		b := wire.AppendInt32(wire.AppendInt32(nil, int32(4+len(body))), r.Header.CorrelationID)
		ranges.Add(1)
		half := len(body) / 2
		r.ReplyPieces([]Piece{{Bytes: b}, {Bytes: body[:half]}, {File: noSendfile{fakeRange{body[half:], &ranges}}}}, nil)
	})
	for want, config := range map[string]*tls.Config{
		"User:CN=alice,O=Acme SSL ": {RootCAs: roots, ServerName: "broker", Certificates: []tls.Certificate{client}},
		"User:ANONYMOUS  ":          {RootCAs: roots, ServerName: "broker"},
	} {
		c := tls.Client(dial(t, l), config)
		for _, id := range []int32{1, 100, 20_000, 600_000} {
			if _, err := c.Write(heartbeat(id, 10+int(id)/100)); err != nil {
				t.Fatal(err)
			}
			got, body, err := readResponse(c)
			if err != nil || got != id || string(body) != want+string(large[:id]) {
				t.Fatalf("%s request %d: got id %d, %d bytes %.40q, %v", want, id, got, len(body), body, err)
			}
		}
	}
}

// A client that sends a request without TLS to a TLS listener, or sends nothing, is disconnected.
// The log has a reason that an operator can act on.
func TestTLSListenerLogsWhyItDisconnects(t *testing.T) {
	server, _ := certificate(t, "broker")
	var log logBuffer
	l := startListener(t, Options{Log: log.logger(), SetupTimeout: 100 * time.Millisecond, TLS: func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{server}} }},
		func(*Request) { t.Error("a request came through without a handshake") })
	plain := dial(t, l)
	if _, err := plain.Write(heartbeat(1, 10)); err != nil {
		t.Fatal(err)
	}
	log.waitFor(t, "the client does not speak TLS")
	// A health check connects and hangs up. That is no fault.
	dial(t, l).Close()
	silent := dial(t, l)
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("a client that sends nothing is still connected; want it disconnected")
	}
	log.waitFor(t, "no TLS handshake within")
	if text := log.String(); strings.Contains(text, "EOF") {
		t.Errorf("log %q, want no line about the client that hung up", text)
	}
}

// plainAlerts is a client's connection. It replaces what the client writes after its first message
// by an unencrypted alert about an unknown authority, as OpenSSL sends it.
type plainAlerts struct {
	net.Conn
	hasBegun bool
}

func (c *plainAlerts) Write(b []byte) (int, error) {
	sent := b
	if c.hasBegun {
		sent = []byte{21, 3, 3, 0, 2, 2, 48}
	}
	c.hasBegun = true
	_, err := c.Conn.Write(sent)
	return len(b), err
}

// If a certificate is refused, the log says whose it is, and what to do.
func TestTLSListenerSaysWhoseCertificateIsRefused(t *testing.T) {
	server, roots := certificate(t, "broker")
	alice, clientCAs := certificate(t, "alice")
	mallory, _ := certificate(t, "mallory")
	var log logBuffer
	l := startListener(t, Options{Log: log.logger(), TLS: func() *tls.Config {
		return &tls.Config{Certificates: []tls.Certificate{server}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clientCAs}
	}}, func(*Request) { t.Error("a request came through, want the client refused") })
	for _, test := range []struct {
		config *tls.Config
		want   string
	}{
		{&tls.Config{RootCAs: clientCAs, ServerName: "broker", Certificates: []tls.Certificate{alice}}, "the client refuses the certificate of this listener (tls: bad certificate): it must trust"},
		{&tls.Config{RootCAs: roots, ServerName: "other", Certificates: []tls.Certificate{alice}}, "connect by a name that the certificate has"},
		{&tls.Config{RootCAs: roots, ServerName: "broker"}, "client didn't provide a certificate"},
		{&tls.Config{RootCAs: roots, ServerName: "broker", GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &mallory, nil }}, "the client's certificate (CN=mallory,O=Acme) is refused: x509: "},
	} {
		c := tls.Client(dial(t, l), test.config)
		_ = c.Handshake() // in TLS 1.3, it can succeed on the side of a client that is refused
		log.waitFor(t, test.want)
	}
	// The TLS library expects an encrypted record, so it reports the plain alert as a damaged one.
	_ = tls.Client(&plainAlerts{Conn: dial(t, l)}, &tls.Config{RootCAs: clientCAs, ServerName: "broker"}).Handshake()
	log.waitFor(t, "the client refuses the certificate of this listener (tls: bad record MAC)")
}

// gate authenticates a client as alice if it sends the bare SASL message "open" after its first
// request.
type gate struct{ conn *Conn }

func (g gate) Handle(r *Request) bool {
	switch {
	case r.Conn.IsAuthenticated():
		return false
	case !r.IsSASLMessage():
		g.conn.ExpectSASLMessage()
		r.Reply(&message.HeartbeatResponse{})
	case string(r.Body) == "open":
		g.conn.SetIdentity(Identity{Principal: auth.User("alice"), Mechanism: "TEST"})
		r.ReplySASLMessage([]byte("welcome"))
	default:
		r.Abort("wrong message")
	}
	return true
}

// No request reaches the handler before its client is authenticated, even if the client sends the
// request together with its credential.
func TestRequestsWaitForTheAuthentication(t *testing.T) {
	var log logBuffer
	l := startListener(t, Options{Log: log.logger(), SetupTimeout: 200 * time.Millisecond, Authenticate: func(c *Conn) Authentication { return gate{c} }}, func(r *Request) {
		if got := r.Caller().Principal; got != auth.User("alice") {
			t.Errorf("a request of %s reached the handler, want only those of alice", got)
		}
		r.Reply(&message.HeartbeatResponse{})
	})
	saslMessage := func(s string) []byte { return append(wire.AppendInt32(nil, int32(len(s))), s...) }
	c := dial(t, l)
	if _, err := c.Write(bytes.Join([][]byte{heartbeat(1, 10), saslMessage("open"), heartbeat(2, 10)}, nil)); err != nil {
		t.Fatal(err)
	}
	if id, _, err := readResponse(c); err != nil || id != 1 {
		t.Fatalf("first response: got id %d and error %v, want id 1", id, err)
	}
	welcome := make([]byte, 11)
	if _, err := c.Read(welcome); err != nil || string(welcome) != string(saslMessage("welcome")) {
		t.Fatalf("response to the SASL message: got %q and error %v, want %q", welcome, err, saslMessage("welcome"))
	}
	if id, _, err := readResponse(c); err != nil || id != 2 {
		t.Fatalf("response after the authentication: got id %d and error %v, want id 2", id, err)
	}
	wrong := dial(t, l)
	if _, err := wrong.Write(append(heartbeat(1, 10), saslMessage("let me in")...)); err != nil {
		t.Fatal(err)
	}
	log.waitFor(t, "wrong message")
	if _, err := dial(t, l).Read(make([]byte, 1)); err == nil {
		t.Error("a client that does not authenticate is still connected; want it disconnected")
	}
	log.waitFor(t, "did not authenticate within")
}

// A TLS connection whose client does not read is closed at once. Otherwise the next connections
// would have to wait, since one goroutine closes all of them, one after the other.
func TestClosingDoesNotWaitForTLSClients(t *testing.T) {
	server, roots := certificate(t, "broker")
	// A response of this size fits a chunk (see chunkBytes). All responses together are more than
	// the buffers of both sockets hold, so the connection has to wait until the client reads.
	const size, requests = 200 << 10, 150
	l := startListener(t, Options{TLS: func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{server}} }}, func(r *Request) {
		r.ReplyPieces([]Piece{{Bytes: append(wire.AppendInt32(nil, size), make([]byte, size)...)}}, nil)
	})
	const clients = 8 // if each close waited for the 5 s of package tls, the deadline below would pass
	for range clients {
		if _, err := tls.Client(dial(t, l), &tls.Config{RootCAs: roots, ServerName: "broker"}).Write(bytes.Repeat(heartbeat(1, 10), requests)); err != nil {
			t.Fatal(err)
		}
	}
	isNotStuck := func(c *Conn) bool { return c.writeBegunAt.Load() == 0 || c.canWrite() }
	conns := l.openConns()
	for deadline := time.Now().Add(20 * time.Second); len(conns) < clients || slices.ContainsFunc(conns, isNotStuck); conns = l.openConns() {
		if time.Now().After(deadline) {
			t.Fatalf("got %d connections after 20 s, want %d whose write waits for the client", len(conns), clients)
		}
		<-time.After(time.Millisecond)
	}
	var closed atomic.Int32
	go func() {
		for _, c := range conns {
			c.close()
			closed.Add(1)
		}
	}()
	wait.Until(t, "the connections are closed", func() bool { return closed.Load() == clients })
}

// Clients that are not authenticated share a small budget of their own. They take nothing from the
// budget of authenticated clients.
func TestUnknownClientsHoldLittleMemory(t *testing.T) {
	const total = 64 << 10
	free := func(b *Budget) int64 {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.mu.free
	}
	body := make([]byte, 40<<10)
	partialFrame := append(wire.AppendInt32(nil, int32(len(body))), body[:30<<10]...)
	for _, isSASLMessage := range []bool{false, true} {
		setup := NewBudget(total)
		l := startListener(t, Options{SetupBudget: setup, Authenticate: func(c *Conn) Authentication { return gate{c} }}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
		for range 4 {
			c := dial(t, l)
			if isSASLMessage {
				write(t, c, heartbeat(1, 10))
				expectResponse(t, c, "the request before a SASL message")
			}
			write(t, c, partialFrame)
		}
		for deadline := time.Now().Add(10 * time.Second); free(setup) > total/2; {
			if time.Now().After(deadline) {
				t.Fatalf("SASL messages %t: %d bytes of the budget for unknown clients are free; want half of it taken", isSASLMessage, free(setup))
			}
		}
		if got, want := free(l.opts.Budget), l.opts.Budget.total; got != want {
			t.Errorf("SASL messages %t: %d bytes of the budget for known clients are free; want all %d", isSASLMessage, got, want)
		}
	}
}
