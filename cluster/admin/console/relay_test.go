package console_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
)

// addBehindProxy adds a node to the cluster of startBehindProxy. The proxy does not call it yet.
func (w *world) addBehindProxy() *kraftgotest.Node {
	return w.nodes[0].Join(map[string]string{"listeners": "PLAINTEXT://" + port.Reserve(w.T) + ",SASL_PLAINTEXT://" + port.Reserve(w.T)})
}

func TestSignOnAndSessionsWorkAtAnyNode(t *testing.T) {
	t.Parallel()
	w, provider := startWithSignOn(t)
	first, second := w.nodes[0], w.addBehindProxy()
	w.grant("Group:staff", "write topic orders")
	u := w.newUser(w.url)
	signOnAtSecond := func() {
		u.base = ""
		w.backend.Store(second.Admin())
		callback := u.beginSignOn()
		w.backend.Store(first.Admin())
		u.wantText(u.do(callback, nil), http.StatusOK, "alice")
	}
	signOnAtSecond()
	if got := u.want(ordersPage, "first order").header.Values("X-Frame-Options"); len(got) != 1 {
		t.Errorf("a relayed page has X-Frame-Options %q, want it once", got)
	}
	const produce = "/change/produce?topic=orders"
	u.wantText(u.do(produce, values("value", strings.Repeat("x", 1<<20))), http.StatusRequestEntityTooLarge, "too large")
	review := u.wantText(u.do(produce, values("value", "second order")), http.StatusOK, "second order")
	w.backend.Store(second.Admin())
	u.do("/apply", values("plan", review.find(`name="plan" value="([^"]*)"`)[0]))
	w.backend.Store(first.Admin())
	u.want("/topics/orders/export?format=CSV", "first order", "second order")
	u.wantText(u.do("/logout", values()), http.StatusOK, "You are logged out")
	if n := provider.OpenGrants(); n != 0 {
		t.Errorf("after a relayed logout, the provider has %d grants; want none", n)
	}

	signOnAtSecond()
	second.Stop()
	u.want(ordersPage, "Your session has ended")
	u.signOn()
	u.want(ordersPage, "alice", "first order")
}

// relayPair is two consoles of one node. The user alice logs in at owner.
type relayPair struct {
	*testing.T
	owner, front *console.Console
}

func newRelayPair(t *testing.T, node *kraftgotest.Node, front console.Options) relayPair {
	link, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { link.Close() })
	open := func(id int32, o console.Options) *console.Console {
		o.Log = slog.New(slog.DiscardHandler)
		o.Entrances = []console.Endpoint{{Mechanisms: []string{"PLAIN"}, Connect: func(string) []kgo.Opt { return []kgo.Opt{kgo.SeedBrokers(node.Client())} }}}
		o.Peers = &console.Peers{Self: id, Dial: func(context.Context, int32) (net.Conn, error) { return net.Dial("tcp", link.Addr().String()) }}
		c, _ := console.New(o) // only a registry can be wrong
		t.Cleanup(c.Close)
		return c
	}
	p := relayPair{t, open(1, console.Options{}), open(2, front)}
	go p.owner.ServePeers(link)
	return p
}

// send sends a request from a loopback address, after some changes that may be nil.
func (p relayPair) send(to *console.Console, path string, form url.Values, cookie *http.Cookie, changes ...func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "http://localhost"+path, strings.NewReader(form.Encode()))
	r.RemoteAddr = "127.0.0.2:1234"
	if form != nil {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if cookie != nil {
		r.AddCookie(cookie)
	}
	for _, change := range changes {
		if change != nil {
			change(r)
		}
	}
	w := httptest.NewRecorder()
	to.ServeHTTP(w, r)
	return w
}

func (p relayPair) logIn(at *console.Console, old *http.Cookie, change func(*http.Request)) *http.Cookie {
	p.Helper()
	w := p.send(at, "/login", values("user", "alice", "password", "word"), old, change)
	if w.Code != http.StatusSeeOther {
		p.Fatalf("the login has status %d, want 303: %s", w.Code, w.Body)
	}
	return w.Result().Cookies()[0]
}

func TestARelayedSessionKeepsItsGuards(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "sasl.enabled.mechanisms": "PLAIN", "sasl.jaas.config": `a.PlainLoginModule required user_alice="word";`,
	})
	encrypted := func(r *http.Request) { r.TLS = &tls.ConnectionState{} }
	certified := func(r *http.Request) { r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{}}} }
	for name, c := range map[string]struct {
		front          console.Options
		atLogin, later func(*http.Request)
		want           int
	}{
		"the same browser":     {want: 200},
		"with its certificate": {atLogin: certified, later: certified, want: 200},
		"without it":           {atLogin: certified, later: encrypted, want: 303},
		"a read-only node":     {front: console.Options{IsReadOnly: true}, want: 303},
		"one without exports":  {front: console.Options{ForbidsExport: true}, want: 303},
		"another base":         {later: func(r *http.Request) { r.URL.Path = "/s/" + strings.Repeat("A", 26) + "/topics" }, want: 303},
		"another cookie":       {later: func(r *http.Request) { r.Header.Set("Cookie", r.Header.Get("Cookie")+"A") }, want: 303},
		"another site":         {later: func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, want: 403},
		"another host":         {later: func(r *http.Request) { r.Host = "other.invalid" }, want: 403},
		"another address": {want: 303, later: func(r *http.Request) {
			r.Header.Set("Console-Relay", `{"address":"`+r.RemoteAddr+`"}`)
			r.RemoteAddr = "127.0.0.3:1234"
		}},
	} {
		p := newRelayPair(t, node, c.front)
		if got := p.send(p.front, "/topics", nil, p.logIn(p.owner, nil, c.atLogin), c.later).Code; got != c.want {
			t.Errorf("%s: got status %d, want %d", name, got, c.want)
		}
	}

	p := newRelayPair(t, node, console.Options{})
	local := p.logIn(p.owner, nil, nil)
	if direct, relayed := p.send(p.owner, "/login", nil, local).Code, p.send(p.front, "/login", nil, local).Code; direct != 200 || relayed != 403 {
		t.Errorf("a login in clear has status %d, and %d if it is relayed; want 200 and 403, since a relayed request is not local", direct, relayed)
	}
	old := p.logIn(p.owner, nil, encrypted)
	p.logIn(p.front, old, encrypted)
	if got := p.send(p.owner, "/topics", nil, old, encrypted).Code; got != http.StatusSeeOther {
		t.Errorf("after a new login at another node, the old session gets status %d; want 303", got)
	}
	if got := p.logIn(p.front, old, encrypted).Value; !strings.HasPrefix(got, "2.") {
		t.Errorf("a login with the cookie of an ended session gets the cookie %s, want one of the node that was called", got)
	}

	p = newRelayPair(t, node, console.Options{IsReadOnly: true})
	ended := p.logIn(p.owner, nil, nil)
	p.send(p.front, "/logout", url.Values{}, ended)
	if got := p.send(p.owner, "/topics", nil, ended).Code; got != http.StatusSeeOther {
		t.Errorf("after a logout at a read-only node, the session gets status %d; want 303", got)
	}
}

func TestACookieDoesNotOpenTheAnonymousSessionOfAnotherNode(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, nil)
	second := first.Join(nil)
	w := &world{T: t, ctx: t.Context()}
	w.newUser("http://"+first.Admin()).want("/topics", "Topics")
	for _, node := range []*kraftgotest.Node{first, second} {
		u := w.newUser("http://" + node.Admin())
		_, port, _ := net.SplitHostPort(node.Admin())
		u.headers = map[string]string{"Via": "proxy", "Cookie": "kraftgo-console-" + port + "=1."}
		u.wantText(u.do("/topics", nil), http.StatusForbidden, "for its own machine")
	}
}

func TestBrowsersKeepOnlyTheStaticFilesThatTheyAskedFor(t *testing.T) {
	t.Parallel()
	_, u := startSingleNode(t)
	own := u.do("/nothing", nil).find(`href="(/static/console.css[^"]*)"`)[0]
	for path, want := range map[string]string{own: "immutable", own + "0": "no-store"} {
		if got := u.do(path, nil).header.Get("Cache-Control"); !strings.Contains(got, want) {
			t.Errorf("%s has Cache-Control %q, want %s", path, got, want)
		}
	}
}

func TestASessionWithAPasswordIsRelayedOverTheEncryptedLink(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 2, true, nil)
	w.createTopic("orders", 1, 1)
	large := strings.Repeat("x", 900_000) // several times the relay's buffer
	w.produce(&kgo.Record{Topic: "orders", Value: []byte(large)})
	w.addUser("alice", "read topic orders")
	u := w.logIn("alice", userPassword)
	u.http.Transport = &http.Transport{TLSClientConfig: w.tls, DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", w.nodes[1].Admin())
	}}
	if r := u.do("/topics/orders/export?format=CSV", nil); !strings.Contains(r.body, large) {
		t.Errorf("a relayed export has status %d and %d bytes, want the record", r.status, len(r.body))
	}
	w.check(access.DeletePassword(w.ctx, w.cluster, "alice", "SCRAM-SHA-256"))
	u.want("/topics", "Your session has ended")
}

func TestTheUserOfAHangingNodeGetsTheLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		go io.Copy(io.Discard, far)
		c, _ := console.New(console.Options{ // only a registry can be wrong
			Log: slog.New(slog.DiscardHandler), Peers: &console.Peers{Self: 2, Dial: func(context.Context, int32) (net.Conn, error) { return near, nil }},
		})
		defer c.Close()
		begin := time.Now()
		w := relayPair{T: t}.send(c, "/", nil, &http.Cookie{Name: "kraftgo-console-", Value: "1.SECRET"})
		if got := w.Header().Get("Location"); got != "/login" || time.Since(begin) != 5*time.Second {
			t.Errorf("the browser is led to %q after %s of simulated time, want /login after 5s", got, time.Since(begin))
		}
	})
}
