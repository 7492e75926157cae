package admin

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
)

// plainHTTPListener is below TLS, and leads a client that speaks plain HTTP to the https:// address.
type plainHTTPListener struct{ net.Listener }

// Accept implements [net.Listener].
func (l plainHTTPListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &plainHTTPConn{Conn: c}, nil
}

type plainHTTPConn struct {
	net.Conn
	hasRead bool
}

var errPlainHTTP = errors.New("the client has sent HTTP without TLS")

// Read implements [net.Conn]. The first call is part of the handshake, and has its deadline.
func (c *plainHTTPConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.hasRead || n == 0 {
		return n, err
	}
	c.hasRead = true
	if p[0] < 'A' || p[0] > 'Z' { // an HTTP method begins with a letter, and a TLS record does not
		return n, err
	}
	const maxRequestBytes = 16 << 10
	if r, err := http.ReadRequest(bufio.NewReader(io.MultiReader(bytes.NewReader(p[:n]), io.LimitReader(c.Conn, maxRequestBytes)))); err == nil {
		_ = pointToHTTPS(r).Write(c.Conn) // fails if the client is gone
	}
	return 0, errPlainHTTP
}

// pointToHTTPS redirects only a browser. A probe or a script could take a redirect for a success.
func pointToHTTPS(r *http.Request) *http.Response {
	target := "https://" + r.Host + r.URL.RequestURI()
	text := "this listener needs TLS: use " + target + "\n"
	response := &http.Response{
		StatusCode: http.StatusBadRequest, ProtoMajor: 1, ProtoMinor: 1, Close: true,
		Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "X-Content-Type-Options": {"nosniff"}},
		Body:   io.NopCloser(strings.NewReader(text)), ContentLength: int64(len(text)),
	}
	if r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html") {
		response.StatusCode = http.StatusTemporaryRedirect
		response.Header.Set("Location", target)
	}
	return response
}
