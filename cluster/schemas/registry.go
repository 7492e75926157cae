package schemas

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

const (
	// defaultTimeout is how long a registry may take for an answer, unless [Options] say otherwise.
	defaultTimeout = 5 * time.Second
	// maxResponseBytes limits an answer of the registry.
	maxResponseBytes = 16 << 20
	// maxReferences is how many other schemas a schema may need, directly or not.
	maxReferences = 1000
)

// Options say where a registry is, how to log in to it, and how data is printed.
type Options struct {
	// URLs are the addresses of the registry. If the first does not answer, the next one is asked.
	// A URL may have a user and password in it. If User is "", the first user and password in a URL
	// are sent with each request, to all URLs.
	URLs []string
	// TLS is for URLs with https. If it is nil, the client trusts the authorities that the machine
	// trusts.
	TLS *tls.Config
	// User and Password are sent with each request, unless User is "".
	User, Password string
	// Token is sent with each request if there is no user, neither in User nor in a URL. "": there
	// is no token.
	Token string
	// Transport sends the requests; nil: they go over the network. With a Transport and without URLs,
	// the registry is the cluster's own, as subjects.Through reaches it.
	Transport http.RoundTripper
	// Timeout is how long the registry may take for an answer; 0: 5 s.
	Timeout time.Duration
	// UnionBranches prints a value of an Avro union with the name of its type, as Avro's own JSON
	// does: {"shop.Deleted":{"id":1}}. null stays alone.
	UnionBranches bool
	// Exact prints a text from which an encoder gets the same values and types again. The package's
	// documentation describes it.
	Exact bool
	// Warn is called during the decoding of data whose text may mislead. It may be nil.
	Warn func(*Error)
	// MaxTextBytes limits the text of one key or value; 0: 256 MiB.
	MaxTextBytes int
}

// registry is a client of a schema registry.
type registry struct {
	client *sr.Client
	urls   []string // without users and passwords
	isOwn  bool     // it is the cluster's own, and has no address
	output output
}

func newRegistry(o Options) (*registry, error) {
	out := &registry{output: output{unionBranches: o.UnionBranches, isExact: o.Exact, onWarning: o.Warn, maxTextBytes: o.MaxTextBytes}}
	for _, text := range o.URLs {
		u, err := url.Parse(text)
		// If a password has a slash in it, url.Parse reads the slash as the end of the host. The
		// error must not show the password.
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
			return nil, errors.New("the URL of a schema registry is http://HOST:PORT or https://HOST:PORT; in a user or password before the host, write / as %2F, @ as %40, ? as %3F and # as %23")
		}
		if u.User != nil && o.User == "" {
			o.User = u.User.Username()
			o.Password, _ = u.User.Password()
		}
		u.User = nil
		out.urls = append(out.urls, u.String())
	}
	if out.isOwn = len(out.urls) == 0 && o.Transport != nil; out.isOwn {
		out.urls = []string{"http://kraftgo"} // the transport ignores the host
	}
	if len(out.urls) == 0 {
		return nil, errors.New("the URL of the schema registry is missing")
	}
	transport := o.Transport
	if transport == nil {
		network := http.DefaultTransport.(*http.Transport).Clone()
		network.TLSClientConfig, transport = o.TLS, network
	}
	options := []sr.ClientOpt{
		sr.URLs(out.urls...), sr.UserAgent("kraftgo"), sr.PreReq(askForAllFields),
		sr.HTTPClient(&http.Client{Timeout: cmp.Or(o.Timeout, defaultTimeout), Transport: limitedTransport{requestlog.Transport(transport)}}),
	}
	if o.User != "" {
		options = append(options, sr.BasicAuth(o.User, o.Password))
	} else if o.Token != "" {
		options = append(options, sr.BearerToken(o.Token))
	}
	var err error
	out.client, err = sr.NewClient(options...)
	return out, err
}

// askForAllFields makes kraftgo's registry send all of a [fetchedSchema].
func askForAllFields(request *http.Request) error {
	request.Header.Set("Confluent-Accept-Unknown-Properties", "true")
	return nil
}

// String returns the addresses of the registry, without users and passwords.
func (r *registry) String() string {
	if r.isOwn {
		return "this cluster"
	}
	return strings.Join(r.urls, ", ")
}

// limitedTransport limits the size of responses.
type limitedTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t limitedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	}
	return response, err
}

// load gets a schema from the registry, with all that it refers to.
func (r *registry) load(ctx context.Context, id schemaID) (decodeFunc, error) {
	fetched, err := r.fetch(ctx, id)
	if err != nil {
		return nil, r.explain(fmt.Sprintf("schema %s", id), err)
	}
	s := fetched.Schema
	needed, err := r.references(ctx, id, s)
	if err != nil {
		return nil, err
	}
	var decode decodeFunc
	switch s.Type {
	case sr.TypeAvro:
		decode, err = newAvroDecoder(s.Schema, needed, r.output)
	case sr.TypeProtobuf:
		o := r.output
		o.prefersCountedEntries = fetched.HasOwnSpelling
		decode, err = newProtobufDecoder(ctx, s.Schema, needed, o)
	case sr.TypeJSON:
		decode = decodeJSON
	default:
		err = fmt.Errorf("it is of the kind %s, and only Avro, Protobuf and JSON Schema can be decoded", s.Type)
	}
	if err != nil {
		return nil, &Error{Reason: Unusable, text: fmt.Sprintf("schema %s of %s cannot be used", id, r), cause: err}
	}
	return decode, nil
}

// fetchedSchema is the registry's answer for an id or a GUID.
type fetchedSchema struct {
	sr.Schema
	// HasOwnSpelling marks a text with messages behind a map<> that kraftgo has registered from level 5 on.
	HasOwnSpelling bool `json:"kraftgoOwnSpelling"`
}

func (r *registry) get(ctx context.Context, path string) (s fetchedSchema, err error) {
	err = r.client.Do(ctx, http.MethodGet, path, nil, &s)
	return s, err
}

// fetch gets a schema without those that it refers to.
func (r *registry) fetch(ctx context.Context, id schemaID) (fetchedSchema, error) {
	if id.guid != "" {
		return r.get(ctx, "/schemas/guids/"+id.guid)
	}
	path := fmt.Sprintf("/schemas/ids/%d", id.number)
	if id.subject != "" {
		// The subject is a guess, since serializers can also name subjects after the record's type.
		s, err := r.get(sr.WithParams(ctx, sr.Subject(id.subject)), path)
		var refusal *sr.ResponseError
		if !errors.As(err, &refusal) || refusal.StatusCode == http.StatusUnauthorized || refusal.StatusCode >= 500 {
			return s, err
		}
	}
	return r.get(ctx, path)
}

// contextPrefix matches the context in a subject such as :.test:orders-value.
var contextPrefix = regexp.MustCompile(`^:\.[^:]*:`)

// findContext returns the prefix of the subjects in the context of a schema. It returns "" for the
// default context, and if the registry does not know contexts.
func (r *registry) findContext(ctx context.Context, id schemaID) string {
	if id.guid != "" {
		if ids, err := r.client.SchemaIDsByGUID(ctx, id.guid); err == nil && len(ids) > 0 && !slices.ContainsFunc(ids, func(c sr.ContextID) bool { return c.Context == "." }) {
			return contextPrefix.FindString(":" + ids[0].Context + ":")
		}
	} else if id.subject != "" {
		if versions, err := r.client.SchemaVersionsByID(sr.WithParams(ctx, sr.Subject(id.subject)), id.number); err == nil && len(versions) > 0 {
			return contextPrefix.FindString(versions[0].Subject)
		}
	}
	return ""
}

// source is a schema to which another one refers.
type source struct {
	name string // in the schema that refers to it: an Avro type, or the path of a Protobuf import
	text string
}

// references returns the schemas to which s refers, directly or not. Each is before those that
// refer to it.
func (r *registry) references(ctx context.Context, id schemaID, s sr.Schema) ([]source, error) {
	if len(s.References) == 0 {
		return nil, nil
	}
	ctx = sr.WithParams(ctx, sr.ShowDeleted) // records outlive the subjects of their schemas
	var out []source
	seen := map[sr.SchemaReference]bool{}
	var add func(list []sr.SchemaReference, prefix string) error
	add = func(list []sr.SchemaReference, prefix string) error {
		for _, reference := range list {
			if !contextPrefix.MatchString(reference.Subject) { // it is in the context of its parent
				reference.Subject = prefix + reference.Subject
			}
			if seen[reference] {
				continue
			}
			seen[reference] = true
			if len(seen) > maxReferences {
				return &Error{Reason: Unusable, text: fmt.Sprintf("schema %s refers to more than %d others", id, maxReferences)}
			}
			found, err := r.client.SchemaByVersion(ctx, reference.Subject, reference.Version)
			if err != nil {
				what := fmt.Sprintf("schema %s refers to version %d of %s, which", id, reference.Version, reference.Subject)
				return r.explain(what, err)
			}
			if err := add(found.References, contextPrefix.FindString(reference.Subject)); err != nil {
				return err
			}
			out = append(out, source{reference.Name, found.Schema.Schema})
		}
		return nil
	}
	err := add(s.References, r.findContext(ctx, id))
	return out, err
}

// explain returns the [Error] for an error of the client. The text of the Error can begin with the
// parameter what, which names a schema. For example, it is "schema 7", and the text goes on with
// "is not in the registry".
func (r *registry) explain(what string, err error) error {
	var refusal *sr.ResponseError
	var connectionErr net.Error
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &refusal):
	case errors.As(err, &tooLarge):
		return &Error{Reason: Unusable, text: fmt.Sprintf("%s has more than %d bytes", what, maxResponseBytes)}
	case errors.As(err, &connectionErr) || errors.Is(err, io.ErrUnexpectedEOF):
		var requestErr *url.Error
		if errors.As(err, &requestErr) { // its text repeats the whole URL of the request
			err = requestErr.Err
		}
		return &Error{Reason: Unreachable, text: "no answer from the schema registry at " + r.String(), cause: err}
	default:
		return &Error{Reason: Unusable, text: fmt.Sprintf("%s: the answer of the registry at %s is not understood", what, r), cause: errors.Unwrap(err)}
	}
	switch refusal.StatusCode {
	case http.StatusNotFound:
		return &Error{Reason: NotFound, text: fmt.Sprintf("%s is not in the registry at %s", what, r)}
	case http.StatusUnauthorized, http.StatusForbidden:
		if r.isOwn { // the login is that for the brokers, and the message names the missing right
			break
		}
		return &Error{Reason: Unreachable, text: fmt.Sprintf("the schema registry at %s refuses this user (%d); set the user and password with basic.auth.user.info=USER:PASSWORD in the client properties", r, refusal.StatusCode)}
	}
	message := strings.Join(strings.Fields(cmp.Or(refusal.Message, string(refusal.Raw))), " ")
	return &Error{Reason: Unreachable, text: fmt.Sprintf("the schema registry at %s answers %d %.200q", r, refusal.StatusCode, message)}
}
