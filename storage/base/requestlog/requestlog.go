// Package requestlog carries the log of --verbose in a context, and writes HTTP requests to it. It
// is in this layer since the clients of buckets use it too.
//
// Users paste the log into reports. So nothing is redacted from a full text: each line is built
// from parts that are no secrets. Headers, bodies, queries and the user in a URL are never among them.
package requestlog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// Log writes a line. It may be called concurrently, and must escape control characters.
type Log func(line string)

// Printf formats a line, and writes it.
func (l Log) Printf(format string, args ...any) { l(fmt.Sprintf(format, args...)) }

type contextKey struct{}

// NewContext returns a context whose requests are written to log.
func NewContext(parent context.Context, log Log) context.Context {
	return context.WithValue(parent, contextKey{}, log)
}

// Of returns the log of a context, or nil.
func Of(ctx context.Context) Log {
	log, _ := ctx.Value(contextKey{}).(Log)
	return log
}

// Transport returns a transport that logs the requests whose context has a log.
func Transport(next http.RoundTripper) http.RoundTripper { return transport{next} }

type transport struct{ next http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	log := Of(r.Context())
	if log == nil {
		return t.next.RoundTrip(r)
	}
	request := fmt.Sprintf("%s %s://%s%s", r.Method, r.URL.Scheme, r.URL.Host, r.URL.EscapedPath())
	log(request)
	begin := time.Now()
	response, err := t.next.RoundTrip(r)
	if err != nil {
		log.Printf("%s: failed: %s", request, Reason(err))
		return nil, err
	}
	log.Printf("%s: %d %s after %s", request, response.StatusCode, http.StatusText(response.StatusCode), time.Since(begin).Round(time.Microsecond))
	return response, nil
}

// CloseIdleConnections is called by [http.Client.CloseIdleConnections].
func (t transport) CloseIdleConnections() { (&http.Client{Transport: t.next}).CloseIdleConnections() }

// Reason returns the text of an error of the network or of TLS. Other errors may quote what was sent
// or received, so their text is left out.
func Reason(err error) string {
	if failure, ok := errors.AsType[*net.OpError](err); ok {
		return failure.Error()
	}
	if failure, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return failure.Error()
	}
	switch {
	case errors.As(err, new(tls.RecordHeaderError)):
		return "the server does not speak TLS"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the server has closed the connection"
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(err, context.Canceled):
		return "canceled"
	}
	return "the reason is left out, since it may quote a secret"
}
