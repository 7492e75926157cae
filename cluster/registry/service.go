package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// Options has what the registry needs of its node.
type Options struct {
	Broker      wire.BrokerID
	Log         *slog.Logger
	Settings    control.Settings
	Image       func() *metadata.Image
	CatchUp     func(context.Context) error // returns when Image has all that was committed before the call
	CreateTopic func(context.Context) error // creates the registry's topic unless it exists
	Coordinator *store.Coordinator
	// Call has [Service.ServeBroker] of another broker called.
	Call   func(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error)
	Access Access
	// Mirror returns the name of a mirror that copies a registry into this one, or "".
	Mirror func(*metadata.Image) string
	// CountInvalid counts records of a topic that fail its validation. The outcome is "refused", "counted" or "unchecked".
	CountInvalid func(topic, outcome string, records int)
}

// Access decides what callers may do, and writes the audit log.
type Access interface {
	Allows(c auth.Caller, op auth.Operation, on auth.Resource) bool
	LogDenial(c auth.Caller, op auth.Operation, on auth.Resource)
	LogSchemaChange(c auth.Caller, what string, details ...any)
}

// Service is the registry on one broker. Any goroutine may call its methods.
type Service struct {
	opts     Options
	parsing  *semaphore.Weighted // bounds the parsers and checks that run at once, and so their memory
	parsed   *cache[int32, schema.Schema]
	essences *cache[canonicalKey, string]
	known    *cache[schemaName, *knownSchema]
	removals atomic.Pointer[removalCount] // not nil if known has entries
	verdicts validation
	start    time.Time
	// deletedAt is when a deletion last went through this broker, as [Service.now] counts. Earlier answers of the leader
	// are outdated, so that the caller of the deletion sees its effect.
	deletedAt atomic.Int64
}

// now returns the time on a clock that never goes back.
func (s *Service) now() time.Duration { return time.Since(s.start) }

// isFresh reports whether an answer that the leader was asked for at some time may be used without asking again.
func (s *Service) isFresh(askedAt, maxAge time.Duration) bool {
	return s.now()-askedAt < maxAge && int64(askedAt) > s.deletedAt.Load()
}

const (
	parallelParsers   = 2
	parsedCacheBytes  = 32 << 20
	knownCacheBytes   = 16 << 20
	essenceCacheBytes = 4 << 20
)

// New returns the registry of a broker.
func New(o Options) *Service {
	return &Service{
		opts: o, start: time.Now().Add(-time.Second), parsing: semaphore.NewWeighted(parallelParsers), verdicts: newValidation(),
		parsed: newCache[int32, schema.Schema](parsedCacheBytes), known: newCache[schemaName, *knownSchema](knownCacheBytes),
		essences: newCache[canonicalKey, string](essenceCacheBytes),
	}
}

// Request is a request of the REST API.
type Request struct {
	Method string
	URL    string // the escaped path, and the query
	Body   []byte `json:"-"`
	Caller auth.Caller
	// WantsAllFields says that the caller accepts fields that old clients do not know.
	WantsAllFields bool `json:",omitempty"`
	// IsBroker says that the caller is the cluster itself, which may do everything.
	IsBroker bool `json:",omitempty"`
	// Counting is how the caller numbers the messages of a descriptor that it sends.
	Counting schema.Counting `json:",omitempty"`
}

// Response is the response to a [Request].
type Response struct {
	Status int
	Body   []byte
}

const (
	// MaxBodyBytes limits a request. The largest schema fits, with all that JSON has to escape.
	MaxBodyBytes = 4 << 20
	// maxResponseBytes fits into a call between brokers.
	maxResponseBytes = 15 << 20
	maxURLBytes      = 8 << 10

	leaderWait     = 5 * time.Second
	requestTimeout = 20 * time.Second
	retryPause     = 20 * time.Millisecond
	// leaderCheck is how often a call looks whether its broker still leads. A broker that hangs never responds.
	leaderCheck = 100 * time.Millisecond
)

func failure(code int, format string, args ...any) *subjects.Error {
	return &subjects.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// errorResponse returns the response for an error of any kind.
func errorResponse(err error) Response {
	e, ok := errors.AsType[*subjects.Error](err)
	switch {
	case ok:
	case errors.Is(err, store.ErrNotLeader):
		e = failure(subjects.CodeNoLeader, "The schema registry has no leader now. Try again; 'kraftgo cluster health' shows why if it lasts.")
	case errors.Is(err, store.ErrUnknownOutcome), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e = failure(subjects.CodeTimeout, "The request has timed out: %v.", err)
	default:
		e = failure(subjects.CodeStore, "The request has failed: %v.", err)
	}
	body, _ := json.Marshal(e) // it has a number and a text
	return Response{e.Status(), body}
}

// err returns the error of a response, or nil.
func (r Response) err() error {
	if r.Status == http.StatusOK {
		return nil
	}
	e := &subjects.Error{}
	return cmp.Or(json.Unmarshal(r.Body, e), error(e))
}

// Do serves a request.
func (s *Service) Do(ctx context.Context, r Request) Response {
	c, err := s.newCall(ctx, r)
	if err != nil {
		return errorResponse(err)
	}
	if c.route.isLocal {
		return c.respond()
	}
	response := s.askLeader(ctx, r, c.route.changes, leaderWait)
	if r.Method == http.MethodDelete && response.Status == http.StatusOK {
		s.deletedAt.Store(int64(s.now()))
	}
	return response
}

// Transport returns a way to the registry for this broker itself.
func (s *Service) Transport() subjects.Transport {
	return func(ctx context.Context, method, url string, body []byte) (int, []byte, error) {
		response := s.Do(ctx, Request{Method: method, URL: url, Body: body, WantsAllFields: true, IsBroker: true})
		return response.Status, response.Body, nil
	}
}

// ServeClient serves a request that has come over the Kafka protocol: see DescribeCluster in package message.
func (s *Service) ServeClient(ctx context.Context, request string, by auth.Caller) string {
	q, _ := admincall.Registry.Request.Decode(request) // every text is a request
	response := errorResponse(bodyTooLarge())
	if len(q.Body) <= MaxBodyBytes {
		response = s.Do(ctx, Request{Method: q.Method, URL: q.URL, Body: []byte(q.Body), Caller: by, WantsAllFields: true})
	}
	return admincall.Registry.Response.Encode(admincall.RegistryResponse{Status: response.Status, Body: response.Body})
}

func bodyTooLarge() error {
	return failure(subjects.CodeTooLarge, "A request has at most %d MiB, and a schema at most %d MiB. Split the schema, with references.", MaxBodyBytes>>20, schema.MaxTextBytes>>20)
}

// askLeader has the leader serve a request. While there is none, it tries again for the time of patience.
func (s *Service) askLeader(ctx context.Context, r Request, changes bool, patience time.Duration) Response {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for begin := time.Now(); ; {
		response := s.tryLeader(ctx, r, changes)
		if response.Status < http.StatusInternalServerError {
			return response
		}
		code := subjects.Code(response.err())
		mayRepeat := code == subjects.CodeNoLeader || r.Method != http.MethodDelete && (code == subjects.CodeForwardingFailed || code == subjects.CodeTimeout)
		if !mayRepeat || time.Since(begin) >= patience {
			return response
		}
		if !backoff.Sleep(ctx, retryPause) {
			return response
		}
	}
}

// leader returns the broker that leads the registry, or nil.
func leader(m *metadata.Image) *metadata.BrokerInfo {
	if t := m.Topic(control.SchemasTopic); t != nil {
		return m.Broker(t.Partitions[0].Leader)
	}
	return nil
}

func (s *Service) tryLeader(ctx context.Context, r Request, changes bool) Response {
	m := s.opts.Image()
	if m.Topic(control.SchemasTopic) == nil {
		if response, isFinal := s.serveWithoutTopic(ctx, r, changes); isFinal {
			return response
		}
		m = s.opts.Image()
	}
	b := leader(m)
	if b == nil {
		return errorResponse(store.ErrNotLeader)
	}
	if b.Broker == s.opts.Broker {
		return s.serve(ctx, r, false)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var check func()
	check = func() {
		if now := leader(s.opts.Image()); now == nil || now.Broker != b.Broker {
			cancel()
		} else if ctx.Err() == nil {
			time.AfterFunc(leaderCheck, check)
		}
	}
	defer time.AfterFunc(leaderCheck, check).Stop()
	head, _ := json.Marshal(r) // it has only texts and flags
	body, err := s.opts.Call(ctx, b, append(append(head, '\n'), r.Body...))
	switch {
	case errors.Is(err, rpc.ErrNotSent):
		return errorResponse(store.ErrNotLeader)
	case err != nil || len(body) < 2:
		return errorResponse(failure(subjects.CodeForwardingFailed, "Broker %d, which leads the schema registry, has not responded (%v). A change may have taken effect.", b.Broker, err))
	}
	return Response{int(binary.BigEndian.Uint16(body)), body[2:]}
}

// serveWithoutTopic serves a request from an empty registry. It is not final if the topic exists after all, or was created for the request.
func (s *Service) serveWithoutTopic(ctx context.Context, r Request, changes bool) (_ Response, isFinal bool) {
	if err := s.opts.CatchUp(ctx); err != nil {
		return errorResponse(store.ErrNotLeader), true
	}
	if s.opts.Image().Topic(control.SchemasTopic) != nil {
		return Response{}, false
	}
	if response := s.serve(ctx, r, true); !changes || response.Status != http.StatusOK {
		return response, true
	}
	if err := s.opts.CreateTopic(ctx); err != nil {
		s.opts.Log.Warn("could not create the topic of the schema registry", "error", err)
	}
	return Response{}, false
}

// serve runs a request on this broker, which leads the registry, or else on an empty one.
func (s *Service) serve(ctx context.Context, r Request, isEmpty bool) Response {
	c, err := s.newCall(ctx, r)
	if err != nil {
		return errorResponse(err)
	}
	c.isEmpty = isEmpty
	return c.respond()
}

// ServeBroker serves the request that another broker has relayed. A nil service has no leader.
func (s *Service) ServeBroker(ctx context.Context, request []byte) ([]byte, error) {
	var r Request
	head, body, _ := bytes.Cut(request, []byte("\n"))
	if err := json.Unmarshal(head, &r); err != nil {
		return nil, err
	}
	response := errorResponse(store.ErrNotLeader)
	if r.Body = body; s != nil {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		response = s.serve(ctx, r, false)
	}
	return append(binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(response.Body)), uint16(response.Status)), response.Body...), nil
}
