package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kraftgo/kraftgo/cluster/admin/proxy"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// Protection says who may use the listener.
type Protection struct {
	TLS *tls.Config // nil: connections are not encrypted
	// Login returns the caller that a request names with a password, a token or a certificate. ok is false if it
	// names none. Login is nil if the cluster has no logins, and such names are ignored.
	Login func(*http.Request) (_ auth.Caller, ok bool, _ error)
	// AllowsAnonymous lets callers on this machine go without a login, and AllowsRemoteAnonymous those on others too.
	AllowsAnonymous, AllowsRemoteAnonymous bool
	FailureDelay                           time.Duration // before the response to a failed login
	// Hosts are the names that a request without TLS may have in its Host header, besides IP addresses.
	Hosts []string
}

// Listener serves the registry over HTTP.
type Listener struct {
	service    *Service
	protection Protection
	origins    *http.CrossOriginProtection
	bodies     *semaphore.Weighted // the bytes of the requests that are being served
	responses  *semaphore.Weighted // the bytes of the large responses that are being sent
	server     *http.Server
	ended      chan struct{}
}

const (
	allBodiesBytes = 4 * MaxBodyBytes
	// smallBodyBytes is the size up to which a body never waits for others, which slow callers may hold up.
	smallBodyBytes = 16 << 10
	// A large response stays in memory until a slow caller has read it. The socket's buffer takes a small one.
	allResponsesBytes  = 4*maxResponseBytes + 4<<20
	smallResponseBytes = 64 << 10
)

// Listen begins to serve a socket, and returns at once. The socket must limit its connections.
func (s *Service) Listen(socket net.Listener, p Protection) *Listener {
	l := &Listener{service: s, protection: p, origins: http.NewCrossOriginProtection(), ended: make(chan struct{})}
	l.bodies, l.responses = semaphore.NewWeighted(allBodiesBytes), semaphore.NewWeighted(allResponsesBytes)
	l.server = &http.Server{
		Handler: l, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: requestTimeout, WriteTimeout: 3 * requestTimeout, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 32 << 10, ErrorLog: slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug),
	}
	if p.TLS != nil {
		socket = tls.NewListener(socket, p.TLS)
	}
	go func() {
		defer close(l.ended)
		if err := l.server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
			s.opts.Log.Error("the listener of the schema registry has failed", "error", err)
		}
	}()
	return l
}

// Close stops serving. Running requests get a second to end.
func (l *Listener) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var err error
	if l.server.Shutdown(ctx) != nil {
		err = l.server.Close()
	}
	<-l.ended
	return err
}

// ServeHTTP implements [http.Handler].
func (l *Listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := l.serve(w, r)
	if size := int64(len(response.Body)); size > smallResponseBytes && r.Method == http.MethodGet {
		if l.responses.TryAcquire(size) {
			defer l.responses.Release(size)
		} else {
			response = errorResponse(failure(subjects.CodeTimeout, "This node is sending too many large responses. Try again, or ask for a part, with offset and limit."))
		}
	}
	header := w.Header()
	header["Content-Type"], header["X-Content-Type-Options"] = []string{subjects.ContentType}, []string{"nosniff"}
	header["Content-Length"] = []string{strconv.Itoa(len(response.Body))}
	if accept := r.Header.Get("Accept"); strings.Contains(accept, "application/json") && !strings.Contains(accept, subjects.ContentType) {
		header.Set("Content-Type", "application/json")
	}
	if response.Status == http.StatusUnauthorized {
		header.Set("WWW-Authenticate", `Basic realm="kraftgo", charset="UTF-8"`)
	}
	w.WriteHeader(response.Status)
	_, _ = w.Write(response.Body) // fails if the caller has gone
}

func (l *Listener) serve(w http.ResponseWriter, r *http.Request) Response {
	site := r.Header.Get("Sec-Fetch-Site")
	if l.origins.Check(r) != nil || (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document" {
		return errorResponse(failure(subjects.CodeForbidden, "This request came from a page of another site."))
	}
	if r.TLS == nil && !l.isOwnHost(r.Host) { // DNS rebinding needs a name, and fails with TLS
		return errorResponse(failure(subjects.CodeForbidden, "The host %q is not a name of this node. Use its address, or add the name to the setting console.hosts.", r.Host))
	}
	caller, err := l.login(r)
	if err != nil {
		return errorResponse(err)
	}
	request := Request{Method: r.Method, URL: r.URL.RequestURI(), Caller: caller, WantsAllFields: strings.EqualFold(r.Header.Get(subjects.AllFieldsHeader), "true")}
	if size := r.ContentLength; size > MaxBodyBytes {
		return errorResponse(bodyTooLarge())
	} else if size != 0 {
		if size < 0 {
			size = MaxBodyBytes
		}
		if size > smallBodyBytes {
			if err := l.bodies.Acquire(r.Context(), size); err != nil {
				return errorResponse(err)
			}
			defer l.bodies.Release(size)
		}
		if request.Body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBodyBytes)); errors.As(err, new(*http.MaxBytesError)) {
			return errorResponse(bodyTooLarge())
		} else if err != nil {
			return errorResponse(failure(subjects.CodeBadRequest, "The body of the request cannot be read: %v.", err))
		}
	}
	return l.service.Do(r.Context(), request)
}

func (l *Listener) isOwnHost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil || slices.ContainsFunc(l.protection.Hosts, func(own string) bool { return strings.EqualFold(own, host) })
}

// login returns the caller of a request.
func (l *Listener) login(r *http.Request) (auth.Caller, error) {
	p := &l.protection
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	host, isLocal := peer.Addr().Unmap().WithZone("").String(), peer.Addr().Unmap().IsLoopback() && !proxy.HasHeader(r)
	if p.Login != nil {
		if r.TLS == nil && !isLocal && r.Header.Get("Authorization") != "" {
			return auth.Caller{}, failure(subjects.CodeUnauthorized, "Your login has travelled in clear, and was not tried. Start the node with registry.security.protocol=SASL_SSL, and use https.")
		}
		caller, ok, err := p.Login(r)
		if err != nil {
			user, _, _ := r.BasicAuth()
			l.service.opts.Log.Warn("login to the schema registry refused", "user", user[:min(len(user), 255)], "host", host, "reason", err)
			select {
			case <-time.After(p.FailureDelay):
			case <-r.Context().Done():
			}
			return caller, failure(subjects.CodeUnauthorized, "The login was refused. Use the name and password of a user of the cluster, or a token that its brokers accept.")
		}
		if caller.Host, caller.Listener = host, "registry"; ok {
			return caller, nil
		}
	}
	switch {
	case p.AllowsAnonymous && (isLocal || p.AllowsRemoteAnonymous):
		return auth.Caller{Principal: auth.Anonymous, Host: host, Listener: "registry"}, nil
	case p.AllowsAnonymous:
		return auth.Caller{}, failure(subjects.CodeUnauthorized, "Callers on other machines need a login, unless the node is started with console.remote.anonymous.enable=true.")
	}
	return auth.Caller{}, failure(subjects.CodeUnauthorized, "Log in with the name and password of a user of the cluster.")
}
