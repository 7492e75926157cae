package console

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/security/httpauth"
	"github.com/kraftgo/kraftgo/cluster/security/proxy"
)

const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// guard refuses requests that another site may have caused, and bounds the others.
func (c *Console) guard(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy": contentPolicy, "X-Frame-Options": "DENY", "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin",
			"Cross-Origin-Opener-Policy": "same-origin", "Cross-Origin-Resource-Policy": "same-origin", "Cache-Control": "no-store",
		} {
			w.Header().Set(name, value)
		}
		r = cutBase(c.cutRoot(r))
		setDeadline(w, responseTimeout)
		defer c.interruptAtClose(w)()
		w = rootedWriter{w, rootOf(r)}
		var unavailable error
		if c.opts.Unavailable != nil && !strings.HasPrefix(r.URL.Path, "/static/") {
			unavailable = c.opts.Unavailable()
		}
		switch {
		case !httpauth.IsKnownHost(r.Host, c.opts.Hosts):
			http.Error(w, fmt.Sprintf("host %q: use the address of this machine, or the name localhost; a node takes further names from the setting console.hosts", r.Host), http.StatusForbidden)
		case origins.Check(r) != nil || isForeignFetch(r):
			refuse(w, http.StatusForbidden, "This request came from another site", "Open the console itself, and try again there.")
		case arrivalOf(r).lacksRoot:
			http.Error(w, fmt.Sprintf("the console is at %s/; a proxy must pass the path unchanged (in nginx: proxy_pass without a path)", c.opts.URL), http.StatusNotFound)
		case unavailable != nil:
			refuse(w, http.StatusServiceUnavailable, "The console is not available yet", unavailable.Error())
		default:
			c.route(w, r, next)
		}
	})
}

// limitForms bounds the bodies of the requests that this node serves itself.
func limitForms(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit := int64(maxFormBytes)
		if r.URL.Path == "/change/produce" || r.URL.Path == "/subject/check" || r.URL.Path == registerPath {
			limit = maxRecordFormBytes
		}
		r.Body = http.MaxBytesReader(w.(rootedWriter).Unwrap(), r.Body, limit)
		next.ServeHTTP(w, r)
	})
}

// interruptAtClose ends the reads and writes of a request when the console closes. The handler must call
// the result before it returns: with HTTP/2, a later use of w would panic.
func (c *Console) interruptAtClose(w http.ResponseWriter) func() {
	done := make(chan struct{})
	stop := context.AfterFunc(c.ctx, func() {
		defer close(done)
		setDeadline(w, 0)
	})
	return func() {
		if !stop() {
			<-done
		}
	}
}

// setDeadline bounds a request, whose browser could otherwise keep its turn by not sending or not reading.
func setDeadline(w http.ResponseWriter, d time.Duration) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(d)) // both fail only on a connection that is closed
	_ = control.SetWriteDeadline(time.Now().Add(d))
}

// isForeignFetch reports whether a page of another origin has made a request by itself. It could not read
// the response, but could keep the console busy, or measure its times. A link to the console is allowed.
func isForeignFetch(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document"
}

// browserOf returns the IP address from which a request came.
func browserOf(r *http.Request) netip.Addr {
	address, _ := netip.ParseAddrPort(r.RemoteAddr)
	return address.Addr().Unmap()
}

// isLocal reports whether a request is from this machine, and not passed on by a proxy or by a node.
func isLocal(r *http.Request) bool {
	return browserOf(r).IsLoopback() && !proxy.HasHeader(r) && !arrivalOf(r).isRemote && relayedOf(r) == nil
}

// hasCertificate reports whether a browser has shown a certificate that the listener trusts.
func hasCertificate(r *http.Request) bool {
	if b := relayedOf(r); b != nil {
		return b.HasCertificate
	}
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0
}
