package console

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// A session is in the memory of one node, its owner, whose id is in the cookie. Another node relays the
// session's requests to the owner, over the nodes' own link:
//
//	browser -> guard -> probe: does the owner have this session? -> yes: the request -> the owner's guard -> page
//	                                                             -> no, or no answer: as without a session
//
// The probe has a short timeout, which a page or an export cannot have. It also leaves the request's body
// unread, so the user of a dead node can log in here. The end of a sign-on goes in the same way to the node
// that has begun it. An owner serves nothing else, so no node opens another's console to strangers.

const (
	relayHeader  = "Console-Relay" // has a relayedBrowser as JSON
	probeTimeout = 5 * time.Second
)

// Peers are the consoles of a cluster's nodes.
type Peers struct {
	Self int32
	// Dial opens a connection that arrives at [Console.ServePeers] of a node.
	Dial func(ctx context.Context, node int32) (net.Conn, error)
}

// relayedBrowser is what only the relaying node knows of a request. Nodes of different versions exchange it.
type relayedBrowser struct {
	Address        string `json:"address"`
	IsEncrypted    bool   `json:"encrypted"`
	HasCertificate bool   `json:"certificate"`
	IsProbe        bool   `json:"probe"`
	// These are the options of the relaying node.
	IsReadOnly    bool `json:"readOnly"`
	ForbidsExport bool `json:"noExport"`
}

type relayedKey struct{}

// relayedOf returns nil unless a request has come over the nodes' link.
func relayedOf(r *http.Request) *relayedBrowser {
	b, _ := r.Context().Value(relayedKey{}).(*relayedBrowser)
	return b
}

// relayProtocol is HTTP/2, so that all browsers share one connection to an internal listener, and cannot
// use up those of replication. The link has its own encryption.
func relayProtocol() (*http.Protocols, *http.HTTP2Config) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &protocols, &http.HTTP2Config{
		MaxConcurrentStreams: maxSessions, SendPingTimeout: probeTimeout, PingTimeout: 2 * probeTimeout,
		// A slow browser, or a form that waits for its turn, holds little memory and holds up no other.
		MaxReceiveBufferPerStream: 128 << 10, MaxReceiveBufferPerConnection: 3 << 20,
	}
}

// transport returns a transport for URLs whose host is the id of a node.
func (p *Peers) transport() *http.Transport {
	t := &http.Transport{MaxConnsPerHost: 2, IdleConnTimeout: time.Minute, DisableCompression: true}
	t.Protocols, t.HTTP2 = relayProtocol()
	t.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		host, _, _ := strings.Cut(address, ":")
		node, _ := strconv.ParseInt(host, 10, 32) // otherOwner has parsed it
		return p.Dial(ctx, int32(node))
	}
	return t
}

// ServePeers serves the requests that other nodes relay, until l is closed. Only nodes of the cluster may
// be able to connect to l, since they say where a browser is.
func (c *Console) ServePeers(l net.Listener) {
	server := &http.Server{ReadHeaderTimeout: probeTimeout, ErrorLog: slog.NewLogLogger(c.opts.Log.Handler(), slog.LevelDebug)}
	server.Protocols, server.HTTP2 = relayProtocol()
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := &relayedBrowser{}
		if err := json.Unmarshal([]byte(r.Header.Get(relayHeader)), b); err != nil {
			http.Error(w, relayHeader+": "+err.Error(), http.StatusBadRequest)
			return
		}
		r = r.WithContext(context.WithValue(r.Context(), relayedKey{}, b))
		r.RemoteAddr = b.Address
		c.ServeHTTP(w, r)
	})
	defer server.Close()
	_ = server.Serve(l) // says that l is closed
}

// route serves a request here, or at the owner of its session.
func (c *Console) route(w http.ResponseWriter, r *http.Request, here http.Handler) {
	if b := relayedOf(r); b != nil {
		switch {
		case !c.acceptsRelayed(r, b):
			redirectToLogin(w, r)
		case b.IsProbe:
			w.WriteHeader(http.StatusNoContent)
		default:
			here.ServeHTTP(w, r)
		}
		return
	}
	switch owner := c.otherOwner(r); {
	case owner == "" || !c.probe(r, owner):
		here.ServeHTTP(w, r)
	case (r.URL.Path == signOnPath || r.URL.Path == CallbackPath) && !c.mayLogIn(w, r):
	default:
		c.relay(w, r, owner)
	}
}

func (c *Console) acceptsRelayed(r *http.Request, b *relayedBrowser) bool {
	isRelayStricter := b.IsReadOnly && !c.opts.IsReadOnly || b.ForbidsExport && !c.opts.ForbidsExport
	// A logout that is not relayed would remove the cookie, and leave the session and its tokens.
	if isRelayStricter && r.URL.Path != "/logout" {
		return false
	}
	if r.URL.Path == CallbackPath {
		return isSameSecret(r.URL.Query().Get("state"), c.signOns.attemptOf(cookieValue(r, signOnCookieName(r))).State)
	}
	// The relaying node's listener may ask for less than this one's.
	s := c.sessionByCookie(r)
	return s != nil && (b.HasCertificate || !s.hadCertificate)
}

// ownerPrefix begins the values of this node's cookies.
func (c *Console) ownerPrefix() string {
	if c.opts.Peers == nil {
		return ""
	}
	return strconv.Itoa(int(c.opts.Peers.Self)) + "."
}

// otherOwner returns the id of the other node that a request's cookie names, or "".
func (c *Console) otherOwner(r *http.Request) string {
	name := cookieName(r)
	if r.URL.Path == CallbackPath {
		name = signOnCookieName(r)
	}
	prefix, _, _ := strings.Cut(cookieValue(r, name), ".")
	node, err := strconv.ParseUint(prefix, 10, 31)
	if err != nil || c.opts.Peers == nil || int32(node) == c.opts.Peers.Self {
		return ""
	}
	return strconv.FormatUint(node, 10) // each spelling would get a connection of its own
}

// addressToOwner turns out, a copy of a browser's request, into one for its owner.
func (c *Console) addressToOwner(out *http.Request, owner string, isProbe bool) {
	text, _ := json.Marshal(relayedBrowser{ // its fields can all be marshalled
		Address: out.RemoteAddr, IsEncrypted: isEncrypted(out), HasCertificate: hasCertificate(out), IsProbe: isProbe,
		IsReadOnly: c.opts.IsReadOnly, ForbidsExport: c.opts.ForbidsExport,
	})
	out.Header.Set(relayHeader, string(text))
	prefix := prefixOf(out)
	out.URL = &url.URL{Scheme: "http", Host: owner, Path: prefix + out.URL.Path, RawPath: prefix + out.URL.EscapedPath(), RawQuery: out.URL.RawQuery}
}

// probe reports whether an owner would serve a request.
func (c *Console) probe(r *http.Request, owner string) bool {
	ctx, cancel := context.WithTimeout(r.Context(), probeTimeout)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	out := r.WithContext(ctx)
	out.Method, out.Body, out.ContentLength = http.MethodGet, nil, 0
	out.Header = http.Header{"Cookie": r.Header["Cookie"]}
	c.addressToOwner(out, owner, true)
	response, err := c.peers.RoundTrip(out)
	if err != nil {
		// Any stranger can send a cookie for any node, and the health names the nodes that are down.
		c.opts.Log.Debug("could not reach the node that has a session of the console", "broker", owner, "error", err)
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusNoContent
}

func (c *Console) relay(w http.ResponseWriter, r *http.Request, owner string) {
	if strings.HasSuffix(r.URL.Path, "/export") {
		setDeadline(w, exportTimeout)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	relay := httputil.ReverseProxy{
		Transport: c.peers, ErrorLog: slog.NewLogLogger(c.opts.Log.Handler(), slog.LevelDebug),
		Rewrite: func(p *httputil.ProxyRequest) { c.addressToOwner(p.Out, owner, false) },
		ModifyResponse: func(*http.Response) error {
			clear(w.Header()) // the owner's guard has set the same headers
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			c.opts.Log.Debug("could not relay a request of the console", "broker", owner, "error", err)
			refuse(w, http.StatusBadGateway, "The node with your session has not answered", "Load the page again. If you were making a change, look first whether it was made.")
		},
	}
	relay.ServeHTTP(w, r.WithContext(ctx))
}
