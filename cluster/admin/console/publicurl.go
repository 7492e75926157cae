package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/security/proxy"
)

// The public URL is where browsers reach the console, usually through a proxy. Its path is the root of
// the requests that begin with it, and comes before the base of a session: /kafka/s/.../topics.
// Other requests have no root, so the node's own address keeps working.
//
// The proxy must pass the path unchanged. Then it passes nothing but the console: /kafka/metrics is not
// the node's /metrics.

var rootPattern = regexp.MustCompile(`^(/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$`)

// reservedRoots are the first segments of the admin listener's paths, besides those of pageRoutes.
var reservedRoots = []string{"metrics", "healthz", "readyz", "debug", "s", "static", "login", "logout"}

func firstSegment(path string) string {
	segment, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return segment
}

// ParseURL returns a value for [Options.URL].
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("want the address that browsers open, without a user or a query, such as https://ops.example.com/kafka/")
	}
	root := strings.TrimSuffix(u.EscapedPath(), "/")
	if !rootPattern.MatchString(root) {
		return nil, fmt.Errorf("the path %q may have only letters, digits and . _ ~ - between single slashes, and no dot after a slash", root)
	}
	isTaken := slices.Contains(reservedRoots, firstSegment(root))
	for pattern := range pageRoutes {
		_, path, _ := strings.Cut(pattern, " ")
		isTaken = isTaken || firstSegment(path) == firstSegment(root)
	}
	if isTaken {
		return nil, fmt.Errorf("the node has pages of its own below /%s; choose another path, such as /kafka/", firstSegment(root))
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, Path: root}, nil
}

// arrival is what the public URL says about a request.
type arrival struct {
	root        string
	isRemote    bool // it is for a public URL that other machines can reach
	isEncrypted bool // a proxy on this machine has received it over TLS
	lacksRoot   bool // a proxy has passed it on without the path of the public URL
}

type arrivalKey struct{}

func arrivalOf(r *http.Request) arrival {
	a, _ := r.Context().Value(arrivalKey{}).(arrival)
	return a
}

// cutRoot returns a request whose path lacks its root. rootOf returns that.
func (c *Console) cutRoot(r *http.Request) *http.Request {
	public := c.opts.URL
	if public == nil {
		return r
	}
	var a arrival
	if strings.HasPrefix(r.URL.EscapedPath()+"/", public.Path+"/") {
		a.root = public.Path
	}
	hasName := strings.EqualFold((&url.URL{Host: r.Host}).Hostname(), public.Hostname())
	a.isRemote = (hasName || a.root != "") && !isLoopbackName(public.Hostname())
	a.isEncrypted = public.Scheme == "https" && browserOf(r).IsLoopback() && slices.Equal(r.Header.Values("X-Forwarded-Proto"), []string{"https"})
	a.lacksRoot = strings.EqualFold(r.Host, public.Host) && a.root != public.Path && proxy.HasHeader(r)
	r = r.Clone(context.WithValue(r.Context(), arrivalKey{}, a))
	r.URL.Path, r.URL.RawPath = cmp.Or(strings.TrimPrefix(r.URL.Path, a.root), "/"), strings.TrimPrefix(r.URL.RawPath, a.root)
	return r
}

func isLoopbackName(host string) bool {
	address, _ := netip.ParseAddr(host) // the zero value is no loopback address
	return address.IsLoopback() || strings.EqualFold(host, "localhost")
}

// rootOf returns the root of a request's URL; "" if it had none.
func rootOf(r *http.Request) string { return arrivalOf(r).root }

// isEncrypted reports whether a request has come over TLS to this machine, or to the one that relays it.
func isEncrypted(r *http.Request) bool {
	if b := relayedOf(r); b != nil {
		return b.IsEncrypted
	}
	return r.TLS != nil || arrivalOf(r).isEncrypted
}

// rootedWriter passes the root of a request to showAlone, which needs it for its links.
type rootedWriter struct {
	http.ResponseWriter
	root string
}

// Unwrap is for [http.ResponseController].
func (w rootedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
