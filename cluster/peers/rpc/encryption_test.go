package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/wire"
)

// recordTraffic changes the options o. All connections that are dialled with them then copy the
// bytes that they send and receive to the parameter traffic.
func recordTraffic(o *Options, traffic *lockedText) {
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		return &recordedConn{c, traffic}, err
	}
}

type recordedConn struct {
	net.Conn
	traffic *lockedText
}

func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	_, _ = c.traffic.Write(b[:n])
	return n, err
}

func (c *recordedConn) Write(b []byte) (int, error) {
	_, _ = c.traffic.Write(b)
	return c.Conn.Write(b)
}

// A stream is encrypted if the nodes have a secret.
func TestWhichStreamsAreEncrypted(t *testing.T) {
	for _, c := range []struct {
		name              string
		dialler, acceptor func(*Options) // change the options; nil: no change
		wantEncrypted     bool
		wantErr           string // a part of the dialler's error; "": none
	}{
		{"both have the secret", nil, nil, true, ""},
		{"neither has a secret", noSecret, noSecret, false, ""},
		{"the dialler has another secret", func(o *Options) { o.Secrets = secrets.NewRing([]byte("x")) }, nil, false, "all nodes need the same --secret-file"},
		{"only the dialler has a secret", nil, noSecret, false, "has no --secret-file"},
		{"only the acceptor has a secret", noSecret, nil, false, reasonPlain},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, _ := listen(t, nodeOptions(1, c.acceptor))
			traffic := &lockedText{}
			o := nodeOptions(2, c.dialler)
			recordTraffic(&o, traffic)
			stream, err := Dial(t.Context(), o, l.Addr().String(), KindRaft, wire.UUID{1})
			if c.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), c.wantErr) {
					t.Fatalf("got error %v; want one with the text %q", err, c.wantErr)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer stream.Close()
			in, err := l.Streams(KindRaft).Accept()
			if err != nil {
				t.Fatal(err)
			}
			if stream.Peer.Broker != 1 || in.(*Conn).Peer.Broker != 2 {
				t.Errorf("the peers are brokers %d and %d; want 1 and 2", stream.Peer.Broker, in.(*Conn).Peer.Broker)
			}
			text := []byte("this is in a record")
			if _, err := stream.Write(text); err != nil {
				t.Fatal(err)
			}
			got := make([]byte, len(text))
			if _, err := io.ReadFull(in, got); err != nil || !bytes.Equal(got, text) {
				t.Fatalf("read %q, %v; want %q", got, err, text)
			}
			if seen := strings.Contains(traffic.String(), string(text)); seen == c.wantEncrypted {
				t.Errorf("the text was sent in clear: %t; want %t", seen, !c.wantEncrypted)
			}
		})
	}
}

// A dialler that has a secret never sends its handshake in clear. This is so even if the
// other side accepts only plain connections.
func TestADiallerThatEncryptsSendsNothingPlain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		c, err := l.Accept()
		if err == nil {
			_ = refuse(c, refused, "plain connections only")
			_ = c.Close()
		}
	}()
	traffic := &lockedText{}
	o := nodeOptions(2, nil)
	recordTraffic(&o, traffic)
	if _, err := Dial(t.Context(), o, l.Addr().String(), KindRPC, wire.UUID{}); err == nil {
		t.Error("Dial returned no error for a node that does not encrypt; want one")
	}
	if strings.Contains(traffic.String(), handshakeMagic) {
		t.Error("the dialler sent its handshake in clear; want only TLS")
	}
}

// echo is a handler that returns the body of every call.
type echo struct{}

func (echo) Handle(_ context.Context, _ Identity, _ Method, body []byte) ([]byte, error) {
	return body, nil
}

func (echo) HandleNotification(Identity, Method, []byte) error { return errors.ErrUnsupported }

// Many encrypted streams can be opened at the same time.
func TestManyEncryptedStreams(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, nil))
	l.Serve(echo{})
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			c := NewClient(nodeOptions(2, nil), l.Addr().String(), wire.UUID{1})
			defer c.Close()
			large := bytes.Repeat([]byte{byte(i)}, 1<<20)
			if response, err := c.Call(t.Context(), 7, large); err != nil || !bytes.Equal(response, large) {
				t.Errorf("stream %d: the response has %d bytes, and is equal to the call: %t (%v); want the %d bytes of the call", i, len(response), bytes.Equal(response, large), err, len(large))
			}
		})
	}
	all.Wait()
}

// A joining node of release 0.7 has the secret, and first dials without TLS. It dials again with TLS only
// after this refusal.
func TestReleasedRefusalOfAPlainConnection(t *testing.T) {
	const why = "the nodes of this cluster encrypt their connections, which needs kraftgo 0.2 or newer"
	l, _ := listen(t, nodeOptions(1, nil))
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	o := nodeOptions(2, nil)
	_, err = o.dialHandshake(c, o.Secrets.Newest(), KindRPC, wire.UUID{1})
	if !errors.Is(err, statusErrors[4]) || !strings.HasSuffix(err.Error(), "it says: "+why) {
		t.Errorf("got %v; want the status 4 with the reason %q", err, why)
	}
}
