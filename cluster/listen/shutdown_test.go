package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire/message"
)

// lateConn is a client's connection on which one request is still on its way when the broker stops.
type lateConn struct {
	net.Conn
	timelyRequests int
	stopBroker     func() error
}

func (c *lateConn) Write(b []byte) (int, error) {
	if c.timelyRequests == 0 {
		return len(b), c.stopBroker()
	}
	c.timelyRequests--
	return c.Conn.Write(b)
}

func answerVersionsAndMetadata(r *Request) {
	if r.Header.Key == message.KeyAPIVersions {
		r.Reply(&message.APIVersionsResponse{APIKeys: []message.APIVersionsResponseAPIKey{{APIKey: message.KeyMetadata, MaxVersion: 4}}})
		return
	}
	r.Reply(&message.MetadataResponse{})
}

// The client has franz-go's default retries, without AlwaysRetryEOF. Its first connection goes to a
// listener that stops before ApiVersions or before the request after it.
func TestADefaultClientRetriesWhenItsNewConnectionMeetsAShutdown(t *testing.T) {
	server, roots := certificate(t, "broker")
	withTLS := Options{TLS: func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{server}} }}
	for name, options := range map[string]Options{"plaintext": {}, "TLS": withTLS} {
		for timelyRequests := range 2 {
			t.Run(fmt.Sprint(name, "/", timelyRequests), func(t *testing.T) {
				connect := func(l *Listener) net.Conn {
					if options.TLS == nil {
						return dial(t, l)
					}
					c := tls.Client(dial(t, l), &tls.Config{RootCAs: roots, ServerName: "broker"})
					if err := c.Handshake(); err != nil {
						t.Fatal(err)
					}
					return c
				}
				stopping := startListener(t, options, answerVersionsAndMetadata)
				conns := make(chan net.Conn, 2)
				conns <- &lateConn{connect(stopping), timelyRequests, func() error { return stopping.Close(t.Context()) }}
				conns <- connect(startListener(t, options, answerVersionsAndMetadata))
				close(conns)
				wait.Until(t, "the connection is accepted", func() bool { return stopping.Connections() == 1 })
				client, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
					if c, ok := <-conns; ok {
						return c, nil
					}
					return nil, errors.New("the test has no third connection")
				}))
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				if _, err := client.Request(t.Context(), kmsg.NewPtrMetadataRequest()); err != nil {
					t.Errorf("got %v, want a response on the second connection", err)
				}
			})
		}
	}
}

func TestAConnectionThatIsAcceptedDuringAShutdownIsReset(t *testing.T) {
	l := startListener(t, Options{}, answerVersionsAndMetadata)
	// This is the state in StopAccepting before it has closed the socket.
	l.mu.Lock()
	l.mu.closed = true
	l.mu.Unlock()
	c, err := net.Dial("tcp", l.Addr().String())
	if err == nil { // the reset may already fail the dial
		defer c.Close()
		defer time.AfterFunc(time.Minute, func() { c.Close() }).Stop()
		_, err = c.Read(make([]byte, 1))
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}
