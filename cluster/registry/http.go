package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/cluster/security/httpauth"
)

// Protection says who may use the listener.
type Protection struct {
	TLS  *tls.Config // nil: connections are not encrypted
	Door *httpauth.Authenticator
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
	w.WriteHeader(response.Status)
	_, _ = w.Write(response.Body) // fails if the caller has gone
}

func (l *Listener) serve(w http.ResponseWriter, r *http.Request) Response {
	site := r.Header.Get("Sec-Fetch-Site")
	if l.origins.Check(r) != nil || (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document" {
		return errorResponse(failure(subjects.CodeForbidden, "This request came from a page of another site."))
	}
	if r.TLS == nil && !httpauth.IsKnownHost(r.Host, l.protection.Hosts) { // DNS rebinding needs a name, and fails with TLS
		return errorResponse(failure(subjects.CodeForbidden, "The host %q is not a name of this node. Use its address, or add the name to the setting console.hosts.", r.Host))
	}
	caller, refusal := l.protection.Door.Login(r)
	if refusal != nil {
		refusal.SetHeaders(w.Header())
		return errorResponse(failure(refusal.Status, "%s", refusal.Text))
	}
	request := Request{Method: r.Method, URL: r.URL.RequestURI(), Caller: caller, WantsAllFields: strings.EqualFold(r.Header.Get(subjects.AllFieldsHeader), "true")}
	request.Counting = l.countingOf(r)
	if r.Method == http.MethodHead {
		request.Method = http.MethodGet // package http drops the body of the response
	}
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
		var err error
		if request.Body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBodyBytes)); errors.As(err, new(*http.MaxBytesError)) {
			return errorResponse(bodyTooLarge())
		} else if err != nil {
			return errorResponse(failure(subjects.CodeBadRequest, "The body of the request cannot be read: %v.", err))
		}
	}
	return l.service.Do(r.Context(), request)
}

// countingOf goes by the name of the client, since those for Python and JavaScript can send the same descriptor.
func (l *Listener) countingOf(r *http.Request) schema.Counting {
	if r.Method != http.MethodPost {
		return ""
	}
	switch language, _, _ := strings.Cut(r.Header.Get("Confluent-Client-Version"), "/"); language {
	case "python", "go":
		return schema.CountsEntries
	case "javascript":
		return schema.SkipsEntries
	}
	return ""
}
