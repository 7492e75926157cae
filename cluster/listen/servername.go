package listen

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// maxHelloBytes bounds the first message of a TLS client. With keys against quantum computers and a
// session ticket, it has a few KiB.
const maxHelloBytes = 32 << 10

// readServerName reads the first message of a TLS client, and returns the server name in it, and all bytes
// that it has read. The name is "" if there is none, or if the bytes are not TLS: the handshake reports that.
func readServerName(c net.Conn) (name string, read []byte, err error) {
	r := &helloRecorder{Conn: c}
	_ = tls.Server(r, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		name = hello.ServerName
		return nil, errors.ErrUnsupported // ends the handshake
	}}).Handshake()
	return name, r.read, r.err
}

// helloRecorder keeps what is read from a connection, and drops what is written to it.
type helloRecorder struct {
	net.Conn
	read []byte
	err  error // of a read
}

func (r *helloRecorder) Read(p []byte) (n int, err error) {
	if len(r.read) == maxHelloBytes {
		r.err = fmt.Errorf("the first TLS message of the client has more than %d bytes", maxHelloBytes)
		return 0, r.err
	}
	n, r.err = r.Conn.Read(p[:min(len(p), maxHelloBytes-len(r.read))])
	r.read = append(r.read, p[:n]...)
	return n, r.err
}

func (r *helloRecorder) Write(p []byte) (int, error) { return len(p), nil }
