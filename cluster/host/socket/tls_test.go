package socket

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// countingConn counts the calls of Write.
type countingConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// tlsPair returns both sides of a TLS connection, and the connection below the server's side.
func tlsPair(t *testing.T) (client, server *TLSConn, below *countingConn) {
	t.Helper()
	authority, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	node, err := authority.IssueNode("node", []string{"node"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(node.PEM(), node.PEM())
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.CertificatePEM())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialled, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialled.Close(); accepted.Close() })
	below = &countingConn{Conn: accepted}
	return TLSClient(dialled, &tls.Config{RootCAs: roots, ServerName: "node"}), TLSServer(below, &tls.Config{Certificates: []tls.Certificate{pair}}), below
}

// sendAndCheck sends a message from one side to the other, and checks that it arrives as it was
// sent.
func sendAndCheck(t *testing.T, from, to net.Conn, message []byte) {
	t.Helper()
	sent := make(chan error, 1)
	go func() {
		_, err := from.Write(message)
		sent <- err
	}()
	got := make([]byte, len(message))
	if _, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, message) {
		t.Fatalf("message of %d bytes: %v, equal %t; want it as it was sent", len(message), err, bytes.Equal(got, message))
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

// Messages of any length arrive as they were sent, in both directions. A long one takes far fewer
// writes than it has TLS records.
func TestLongMessagesTakeFewWrites(t *testing.T) {
	client, server, below := tlsPair(t)
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1, 100, maxRecordBytes, maxRecordBytes + 1, 300_000, 5_000_000} {
		message := make([]byte, size)
		for i := range message {
			message[i] = byte(random.Uint32())
		}
		sendAndCheck(t, client, server, message)
		before := below.writes.Load()
		sendAndCheck(t, server, client, message)
		if records, got := int64(size/maxRecordBytes), below.writes.Load()-before; size > 1e6 && got > records/4 {
			t.Errorf("%d records took %d writes, want at most %d", records, got, records/4)
		}
	}
}

// The reader of a connection may stop in the middle of a long message, or between two messages. In
// both cases, the connection keeps no buffer for bytes that were read ahead.
func TestReadAheadHoldsNoBufferWhenTheReaderStops(t *testing.T) {
	client, server, _ := tlsPair(t)
	sendAndCheck(t, client, server, []byte("makes the handshake"))
	sent := make(chan error, 1)
	go func() {
		_, err := client.Write(make([]byte, 1_000_000))
		sent <- err
	}()
	for _, size := range []int{4 << 10, 300_000, 4 << 10, 100_000, 4 << 10} {
		if _, err := io.ReadFull(server, make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		if server.records.aheadBuffer != nil {
			t.Errorf("after a read of %d bytes, the connection has read %d more bytes ahead, and keeps a buffer of %d bytes for them; want no buffer", size, len(server.records.ahead), maxAheadBytes)
		}
	}
	if _, err := io.CopyN(io.Discard, server, 1_000_000-3*4<<10-400_000); err != nil {
		t.Fatal(err)
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

// The first write makes the handshake, even if it is a long message.
func TestTheFirstMessageMayBeLong(t *testing.T) {
	client, server, _ := tlsPair(t)
	for _, c := range []net.Conn{client, server} {
		if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	sendAndCheck(t, client, server, make([]byte, 2*maxRecordBytes))
}
