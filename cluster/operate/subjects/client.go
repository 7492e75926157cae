package subjects

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// Options say where a registry is, and how to log in to it.
type Options struct {
	// URLs are tried in turn until one accepts the connection. The first user and password in them count if User is "".
	URLs           []string
	TLS            *tls.Config // nil: the authorities of the machine are trusted
	User, Password string
	Token          string // is sent if there is no user
	// Transport sends the requests; nil: they go over the network.
	Transport http.RoundTripper
	Timeout   time.Duration // of one request; 0: 30 s
}

// Client is a client of one registry. Its methods may be called at the same time.
type Client struct {
	opts Options
	http *http.Client
	// preloaded is set by Preload, and never changes afterwards.
	preloaded map[versionName]Version
}

// maxResponseBytes limits a response. The list of a million subjects fits.
const maxResponseBytes = 64 << 20

// New returns a client. It checks the options, but does not connect yet.
func New(o Options) (*Client, error) {
	var urls []string
	for _, text := range o.URLs {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Contains(u.Path, "@") || u.RawQuery+u.Fragment != "" {
			// The error must not show a password.
			return nil, errors.New("the URL of a schema registry is http://HOST:PORT or https://HOST:PORT; in a user or password before the host, write / as %2F, @ as %40, ? as %3F and # as %23")
		}
		if u.User != nil && o.User == "" {
			o.User = u.User.Username()
			o.Password, _ = u.User.Password()
		}
		u.User = nil
		urls = append(urls, strings.TrimSuffix(u.String(), "/"))
	}
	if o.URLs = urls; len(urls) == 0 {
		return nil, errors.New("the URL of the schema registry is missing")
	}
	if o.Transport == nil {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.TLSClientConfig, transport.MaxIdleConnsPerHost = o.TLS, parallelRequests
		o.Transport = transport
	}
	// A redirect would turn a POST into a GET, or lead a broker to an address that no operator has named.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{opts: o, http: &http.Client{Transport: requestlog.Transport(o.Transport), Timeout: cmp.Or(o.Timeout, 30*time.Second), CheckRedirect: stay}}, nil
}

// String returns the addresses of the registry, without users and passwords.
func (c *Client) String() string {
	if c.opts.URLs[0] == OwnURL {
		return "the cluster's schema registry"
	}
	return strings.Join(c.opts.URLs, ", ")
}

// Close closes the connections that are idle.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Do sends a request with in as its body, unless that is nil, and decodes the response into out, unless that is
// nil. The path is escaped, and may have a query. An answer of the registry is an [*Error].
func (c *Client) Do(ctx context.Context, method, path string, in, out any) (err error) {
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	var response *http.Response
	for _, base := range c.opts.URLs {
		response, err = c.send(ctx, method, base+path, body)
		if failure, ok := errors.AsType[*net.OpError](err); err == nil || method != http.MethodGet && !(ok && failure.Op == "dial") {
			break
		}
	}
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("%s: %w", c, failure.Err)
	} else if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponseBytes)); err != nil {
		return fmt.Errorf("%s: read the response: %w", c, err)
	}
	if response.StatusCode/100 != 2 {
		// Only the body of the API counts as an answer: a proxy's 404 does not say that a subject is missing.
		if answer := (&Error{}); json.Unmarshal(body, answer) == nil && answer.Status() == response.StatusCode {
			return answer
		}
		return &statusError{c.String(), response.StatusCode}
	}
	if out != nil && json.Unmarshal(body, out) != nil {
		return fmt.Errorf("%s: the response to %s %s is not that of a schema registry: check the URL", c, method, path)
	}
	return nil
}

func (c *Client) send(ctx context.Context, method, address string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"User-Agent": {"kraftgo"}, "Accept": {ContentType + ", application/json"}, AllFieldsHeader: {"true"}}
	if body != nil {
		request.Header.Set("Content-Type", ContentType)
	}
	if c.opts.User != "" {
		request.SetBasicAuth(c.opts.User, c.opts.Password)
	} else if c.opts.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.opts.Token)
	}
	return c.http.Do(request)
}

const (
	// ContentType is that of requests and responses.
	ContentType = "application/vnd.schemaregistry.v1+json"
	// AllFieldsHeader with the value true asks for fields on which old clients fail, such as the GUID.
	AllFieldsHeader = "Confluent-Accept-Unknown-Properties"
)

// statusError is a response with an error that has not the body of the API.
type statusError struct {
	registry string
	status   int
}

func (e *statusError) Error() string {
	advice := "check the URL"
	if e.status == http.StatusUnauthorized || e.status == http.StatusForbidden {
		advice = "check the login"
	}
	return fmt.Sprintf("%s answers with %d %s: %s", e.registry, e.status, http.StatusText(e.status), advice)
}

// isNoRoute reports whether a registry does not know a path.
func isNoRoute(err error) bool {
	status, ok := errors.AsType[*statusError](err)
	return IsNotFound(err) || ok && status.status == http.StatusNotFound
}
