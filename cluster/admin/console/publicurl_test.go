package console_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
)

const publicRoot = "/ops/kafka"

// startBehindProxy starts a node whose console is below publicRoot, behind a proxy that ends TLS. The world's
// client is a super user. Browsers must log in at a second listener, which the settings describe.
func startBehindProxy(t *testing.T, settings map[string]string) *world {
	front := httptest.NewUnstartedServer(nil)
	t.Cleanup(front.Close)
	local := port.Reserve(t)
	settings["console.url"] = "https://" + front.Listener.Addr().String() + publicRoot + "/"
	settings["listeners"] = "PLAINTEXT://" + local + ",SASL_PLAINTEXT://" + port.Reserve(t)
	settings["cluster.acls"], settings["super.users"] = "enforced", "User:ANONYMOUS"
	settings["offsets.topic.replication.factor"], settings["connection.failed.authentication.delay.ms"] = "1", "1"
	node := kraftgotest.Start(t, settings)
	w := &world{T: t, ctx: t.Context(), nodes: []*kraftgotest.Node{node}, url: "https://" + front.Listener.Addr().String() + publicRoot, options: []kgo.Opt{kgo.SeedBrokers(local)}}
	w.backend.Store(node.Admin())
	back := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: w.backend.Load().(string)})
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}}
	front.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path+"/", publicRoot+"/") && r.URL.Path != "/favicon.ico" {
			t.Errorf("a browser requests %s, want only paths below %s", r.URL, publicRoot)
		}
		back.ServeHTTP(w, r)
	})
	front.StartTLS()
	w.tls = front.Client().Transport.(*http.Transport).TLSClientConfig
	return w.connect()
}

func TestTheConsoleStaysBelowItsBasePath(t *testing.T) {
	t.Parallel()
	w := startBehindProxy(t, map[string]string{"sasl.enabled.mechanisms": "SCRAM-SHA-256"})
	w.createTopic("orders", 1, 1)
	w.produce(&kgo.Record{Topic: "orders", Value: []byte("first")})
	w.grant("alice", "all topic *")
	w.check(access.SetPassword(w.ctx, w.cluster, "alice", userPassword, access.Credential{Mechanism: access.ScramSHA256, Iterations: 4096}))
	u := w.newUser(w.url)
	for path, want := range map[string]int{"": 200, "/topics": 200, "/static/console.js": 200, "/nothing": 404, "/metrics": 404, "/debug/pprof/": 404, "/%2e%2e/%2e%2e/metrics": 404} {
		if r := u.do(path, nil); r.status != want {
			t.Errorf("%s without a login has status %d, want %d", path, r.status, want)
		}
	}
	u.wantText(u.do("/topics", nil), http.StatusOK, "Use your Kafka login")
	if r := u.do("/login?next=/../../other", values("user", "alice", "password", userPassword)); r.path != "/" {
		t.Fatalf("the login leads to %s, want /: %s", r.path, r.text())
	}
	u.checkCookieStaysHere()
	other := w.newUser(w.url)
	other.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if cookie := other.do("/login", values("user", "alice", "password", userPassword)).header.Get("Set-Cookie"); !strings.Contains(cookie, "; Secure") {
		t.Errorf("the cookie is %q, want one that is sent only over TLS", cookie)
	}
	u.want("/topics/orders/records", "first")
	u.wantText(u.do("/apply", applyForm(u.do("/change/create-topic", values("name", "fresh")), "")), http.StatusOK, "fresh")
	u.wantText(u.do("/logout", values()), http.StatusOK, "Use your Kafka login")
	w.newUser("http://"+w.nodes[0].Admin()).want("/topics", "orders", "fresh")
}

func TestWhoGetsInAtThePublicURL(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, nil)
	connect := func(string) []kgo.Opt { return []kgo.Opt{kgo.SeedBrokers(node.Client())} }
	entrances := []console.Endpoint{{Connect: connect}, {Connect: connect, Mechanisms: []string{"PLAIN"}}}
	const here, elsewhere = "127.0.0.1:1", "10.0.0.1:1"
	for _, c := range []struct{ public, from, request, proto, want string }{
		{"https://ops.example/k", here, "ops.example/k/topics", "https", "Use your Kafka login"},
		{"https://ops.example/", here, "ops.example/topics", "https", "Use your Kafka login"},
		{"https://ops.example/k", here, "ops.example/k/topics", "http", "A login needs TLS"},
		{"https://ops.example/k", elsewhere, "ops.example/k/topics", "https", "A login needs TLS"},
		{"http://ops.example/k", here, "ops.example/k/topics", "https", "A login needs TLS"},
		// A proxy that adds no header does not make its users anonymous ones of this machine.
		{"https://ops.example/k", here, "localhost/k/topics", "", "A login needs TLS"},
		{"https://ops.example:443/", here, "ops.example/topics", "", "A login needs TLS"},
		{"https://ops.example/k", here, "localhost/topics", "", "Topics"},
		{"http://localhost/k", here, "localhost/k/topics", "", "Topics"},
		{"https://ops.example/k", here, "localhost/ktopics", "", "no such page"},
		{"https://ops.example/k", here, "ops.example/topics", "https", "pass the path unchanged"},
		{"https://ops.example/k", here, "evil.example/k/topics", "https", "console.hosts"},
	} {
		public, err := console.ParseURL(c.public)
		if err != nil {
			t.Fatal(err)
		}
		handler, err := console.New(console.Options{Entrances: entrances, URL: public, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		var page response
		host, path, _ := strings.Cut(c.request, "/")
		for path = "/" + path; path != ""; {
			r, out := httptest.NewRequest(http.MethodGet, "http://"+host+path, nil), httptest.NewRecorder()
			if r.RemoteAddr = c.from; c.proto != "" {
				r.Header.Set("X-Forwarded-Proto", c.proto)
			}
			handler.ServeHTTP(out, r)
			path, page.body = out.Header().Get("Location"), out.Body.String()
		}
		if handler.Close(); !strings.Contains(page.text(), c.want) {
			t.Errorf("%+v: got %s", c, page.text())
		}
	}
}

func TestWrongPublicURLsAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"/kafka": "such as https://", "ftp://h/": "such as https://", "https://u:secret@h/": "without a user", "https://h/?a=b": "or a query",
		"https://h//k": "single slashes", "https://h/a/../b": "no dot", `https://h/a"b`: "only letters", "https://h/a%2Fb": "only letters",
		"https://h/metrics/k": "pages of its own", "https://h/topics": "pages of its own",
	} {
		if _, err := console.ParseURL(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got the error %v, want one with %q", text, err, want)
		}
	}
}
