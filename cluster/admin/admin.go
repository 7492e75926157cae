// Package admin is the node's HTTP listener for operators. It serves metrics, health, readiness and
// profiles.
//
//	/              the console, which has a login of its own; see [Server.SetConsole]
//	/metrics       Prometheus text format
//	/healthz       200 while the process responds
//	/readyz        200 while the state of the whole cluster permits an operator to stop one of
//	               its brokers, as in a rolling restart; else 503 with the reason.
//	               With ?scope=node: 200 while clients can use this broker, whatever the state
//	               of the others. With ?scope=synced: the same, once it can be called
//	               and its replicas have caught up
//	/debug/pprof/  Go's profiles, to callers on this machine only
//	/debug/...     what [Server.HandleDebug] adds, to callers on this machine only
//
// With a [Protection] it speaks HTTPS, and callers log in for everything but /healthz and /readyz.
// These two probes need no login, no certificate and no known host.
//
// Callers at a loopback address count as being on this machine. Callers at the address of the
// listener itself also count, but only if they have logged in. A request with the header of a proxy
// never counts.
package admin

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kraftgo/kraftgo/cluster/security/httpauth"
	"github.com/kraftgo/kraftgo/cluster/security/proxy"
)

// readiness has the checks that /readyz runs: for the whole cluster, and for this node.
type readiness struct{ cluster, node, synced, aside func() error }

// Server is the HTTP listener. It serves from the call of [Serve] until [Server.Close].
type Server struct {
	net     net.Listener
	http    *http.Server
	ended   chan error                // gets the result of http.Serve
	ready   atomic.Pointer[readiness] // nil: not ready
	mux     *http.ServeMux
	console atomic.Pointer[http.Handler] // nil: there is none
	conns   sync.Map                     // its keys are the open connections
	// hasLogin says that callers log in.
	hasLogin bool
}

// Protection is how the listener protects what it serves. The zero value protects nothing.
type Protection struct {
	TLS *tls.Config // nil: connections are not encrypted
	// NeedsCertificate refuses callers without a certificate that TLS has verified, except for probes.
	NeedsCertificate bool
	// Authorize returns nil if the caller may see the metrics. If Authorize is nil, all callers may.
	Authorize func(*http.Request) *httpauth.Refusal
	// Hosts are the names of this node. A request that arrives at a loopback address may have one
	// of them in its Host header, besides localhost and the machine's name.
	Hosts []string
}

// Serve starts to serve on l, and returns at once. /readyz responds with 503 until
// [Server.SetReady] is called.
func Serve(l net.Listener, metrics *prometheus.Registry, log *slog.Logger, p Protection) *Server {
	s := &Server{net: l, ended: make(chan error, 1), hasLogin: p.Authorize != nil}
	mux := http.NewServeMux()
	s.mux = mux
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", s.readyz)
	for path, h := range map[string]http.HandlerFunc{
		"/debug/pprof/": pprof.Index, "/debug/pprof/cmdline": pprof.Cmdline, "/debug/pprof/profile": pprof.Profile,
		"/debug/pprof/symbol": pprof.Symbol, "/debug/pprof/trace": pprof.Trace,
	} {
		mux.HandleFunc(path, s.localOnly(h))
	}
	// There is no write timeout, because the client chooses how long a profile takes.
	if p.TLS != nil {
		l = tls.NewListener(plainHTTPListener{l}, p.TLS)
	}
	s.http = &http.Server{
		Handler: s.guard(p), ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateNew {
				s.conns.Store(c, nil)
			} else if state == http.StateClosed || state == http.StateHijacked {
				s.conns.Delete(c)
			}
		},
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), // most of these lines are about failed TLS handshakes
	}
	go func() { s.ended <- s.http.Serve(l) }()
	return s
}

// SetConsole makes h serve all paths that are not this package's own. It must protect them itself.
func (s *Server) SetConsole(h http.Handler) { s.console.Store(&h) }

// HasConsole reports whether SetConsole was called.
func (s *Server) HasConsole() bool { return s.console.Load() != nil }

// guard gives each request to its door. All paths of the mux but the probes are behind the login.
func (s *Server) guard(p Protection) http.Handler {
	protected := checkHost(p.requireLogin(s.mux), p.Hosts)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first, _, _ := strings.Cut(strings.TrimPrefix(path.Clean(r.URL.Path), "/"), "/")
		console := s.console.Load()
		switch {
		case r.URL.Path == "/healthz" || r.URL.Path == "/readyz":
			s.mux.ServeHTTP(w, r)
		case p.NeedsCertificate && len(r.TLS.VerifiedChains) == 0:
			http.Error(w, "this listener needs a client certificate (listener.name.admin.ssl.client.auth)", http.StatusForbidden)
		case console != nil && !slices.Contains([]string{"metrics", "healthz", "readyz", "debug"}, first):
			(*console).ServeHTTP(w, r)
		default:
			protected.ServeHTTP(w, r)
		}
	})
}

// requireLogin serves h to callers that log in.
func (p Protection) requireLogin(h http.Handler) http.Handler {
	if p.Authorize == nil {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refusal := p.Authorize(r); refusal != nil {
			refusal.SetHeaders(w.Header())
			http.Error(w, refusal.Text, refusal.Status)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// checkHost refuses requests that arrive at a loopback address, but whose Host header has the name
// of another host. A web page in a browser on this machine could send such requests: the host name
// of the page can resolve to 127.0.0.1 (DNS rebinding). The parameter hosts is [Protection.Hosts].
func checkHost(h http.Handler, hosts []string) http.Handler {
	machine, _ := os.Hostname()
	hosts = append([]string{"localhost", machine}, hosts...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		isTrustedHost := r.Host == "" || httpauth.IsKnownHost(r.Host, hosts) // a browser always sends the header
		if at != nil && at.IP.IsLoopback() && !isTrustedHost {
			http.Error(w, fmt.Sprintf("host %q: this listener is for this machine; use its address, or the name localhost", r.Host), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// Addr returns the bound address.
func (s *Server) Addr() string { return s.net.Addr().String() }

// HandleDebug adds a path, which is served to callers on this machine only. The response is the
// result of respond as JSON. If respond returns an error, the response is 404 with its text.
func (s *Server) HandleDebug(path string, respond func(*http.Request) (any, error)) {
	s.mux.HandleFunc("GET "+path, s.localOnly(func(w http.ResponseWriter, r *http.Request) {
		a, err := respond(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		e := json.NewEncoder(w)
		e.SetIndent("", " ")
		if err := e.Encode(a); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}))
}

// SetReady sets the checks for /readyz, and for its scopes node, synced and aside. If a check returns
// an error, the response is 503 with its text.
func (s *Server) SetReady(cluster, node, synced, aside func() error) {
	s.ready.Store(&readiness{cluster, node, synced, aside})
}

// SetUnready makes /readyz respond with 503, until SetReady is called again.
func (s *Server) SetUnready() { s.ready.Store(nil) }

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	ready := s.ready.Load()
	if ready == nil {
		http.Error(w, "the node is starting or stopping", http.StatusServiceUnavailable)
		return
	}
	check := ready.cluster
	switch scope := r.URL.Query().Get("scope"); scope {
	case "", "cluster":
	case "node":
		check = ready.node
	case "synced":
		check = ready.synced
	case "aside":
		check = ready.aside
	default:
		http.Error(w, fmt.Sprintf("scope=%s: want node, synced, aside or cluster", scope), http.StatusBadRequest)
		return
	}
	if err := check(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

// localOnly serves only callers on this machine.
func (s *Server) localOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !s.isLocal(r) {
			http.Error(w, "this path is served only to callers on this machine: connect to a loopback address, such as 127.0.0.1, without a proxy", http.StatusForbidden)
			return
		}
		h(w, r)
	}
}

// isLocal reports whether a caller is on this machine. One of two signs is enough: the caller has a
// loopback address, or it has the same address as the listener. The second sign counts only for
// callers that have logged in. Without a login it proves too little, since two other kinds of
// requests can also come from the address of the listener:
//
//   - requests of a web page in a browser on this machine. [checkHost] refuses them only if they
//     arrive at a loopback address;
//   - requests from another machine, if a router on this machine replaces the caller's address by
//     its own.
func (s *Server) isLocal(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	caller := net.ParseIP(host)
	if err != nil || caller == nil || proxy.HasHeader(r) {
		return false
	}
	reached, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return caller.IsLoopback() || s.hasLogin && ok && caller.Equal(reached.IP)
}

// Close stops serving. It waits until running requests have ended. If ctx ends before that, it
// closes the connections of the requests that still run.
func (s *Server) Close(ctx context.Context) error {
	// Shutdown would wait for a request whose body never comes.
	for c := range s.conns.Range {
		_ = c.(net.Conn).SetReadDeadline(time.Now().Add(time.Second)) // fails if it is closed
	}
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.http.Close())
	}
	if served := <-s.ended; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}
