package console_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// Each route that shows data is requested by a user with all rights, one with those that the console names, one
// without any, one without a login, and a page of another origin. TestChangesNeedTheRightAndTheOrigin
// has the routes of changes.
func TestPagesNeedTheRightAndTheOrigin(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	w := startWorld(t, 2, true, withBackup(t, nil))
	w.fill()
	w.fillTimers()
	order, _ := w.fillSchemas()
	w.createTopic("erased", 1, 1)
	w.mark("drill")
	_, err := w.admin.DeleteTopic(w.ctx, "erased")
	w.check(err)
	w.openTransaction(hostileTxn, "single")
	w.startMirror()
	w.fillQueue()
	w.join("readers", "orders")
	w.addUser("nobody")
	w.addUser("viewer", "describe topic orders")
	w.addUser("somebody", "read topic hidden-prefix*")
	w.check(access.SetQuotas(w.ctx, w.cluster, map[string]*string{"user": new("limited")}, map[string]float64{"consumer_byte_rate": 1e6}))
	admin, nobody, viewer, stranger := w.logIn("admin", w.password), w.logIn("nobody", userPassword), w.logIn("viewer", userPassword), w.newUser(w.url)
	w.addUser(leastUser)
	least := w.logIn(leastUser, userPassword)
	type probe struct {
		path    string
		secrets []string
	}
	probes := map[string]probe{
		"GET /{$}":                     {"/", []string{"Produce latency", "single"}},
		"GET /topics":                  {"/topics", []string{"orders", "single"}},
		"GET /topics/{topic}":          {"/topics/orders", []string{"retention.ms", hostileGroup, "121"}},
		"GET /topics/{topic}/records":  {"/topics/orders/records", []string{"key119"}},
		"GET /topics/{topic}/record":   {"/topics/orders/record?partition=2&offset=39", []string{"key119"}},
		"GET /topics/{topic}/download": {"/topics/orders/download?partition=2&offset=39&part=key", []string{"key119"}},
		"GET /topics/{topic}/export":   {"/topics/orders/export?format=CSV", []string{"key119"}},
		"GET /topics/{topic}/timers":   {"/topics/schedule.reminders/timers", []string{"nameless", "text" + hostile}},
		"GET /topics/{topic}/analysis": {"/topics/orders/analysis", []string{"commits nothing"}},
		"GET /schemas":                 {"/schemas", []string{"orders-value"}},
		"GET /schema":                  {fmt.Sprint("/schema?id=", order.ID), []string{"city", "orders-value"}},
		"GET /subject":                 {"/subject?name=orders-value", []string{"city", "hasCity", hostileSubject}},
		"GET /subject/diff":            {"/subject/diff?name=orders-value", []string{"price"}},
		"GET /subject/check":           {"/subject/check?name=orders-value", []string{"city"}},
		"GET /groups":                  {"/groups", []string{hostileGroup}},
		"GET /group":                   {withQuery("/group", "name", hostileGroup), []string{"orders", "classic"}},
		"GET /dead-letters":            {withQuery("/dead-letters", "group", hostileShare), []string{"jobs:0@0"}},
		"GET /clients":                 {"/clients", []string{"client" + hostile, "kgo"}},
		"GET /client":                  {withQuery("/client", "id", "client"+hostile), []string{"orders", "admin at 127.0.0.1"}},
		"GET /brokers":                 {"/brokers", []string{w.nodes[0].Dir(), "controller in epoch"}},
		"GET /broker":                  {"/broker?id=1&settings.filter=log.retention", []string{w.nodes[0].Dir(), "log.retention.ms"}},
		"GET /connect":                 {"/connect", []string{hostileConnector, "JdbcSink"}},
		"GET /connector":               {withQuery("/connector", "name", hostileConnector), []string{"JdbcSink", "w:8083"}},
		"GET /security":                {"/security?who=somebody&what=read&type=topic&name=hidden-prefix1", []string{"User:somebody", "Yes: ", "viewer", "limited"}},
		"GET /transactions":            {"/transactions", []string{hostileTxn, "single"}},
		"GET /mirrors":                 {"/mirrors", []string{"following"}},
		"GET /mirror":                  {"/mirror?name=old", []string{"following", "rescued", hostileUser}},
		"GET /backup":                  {"/backup", []string{w.bucket, "drill", "erased"}},
		"GET /change/{kind}":           {"/change/add-partitions?topic=single", []string{"It has 1 now"}},
	}
	probes["GET /review"] = probe{"/review?" + applyForm(admin.do("/change/delete-topic?topic=single", nil), "").Encode(), []string{"can be undeleted"}}
	for _, route := range console.Routes() {
		method, path, _ := strings.Cut(route, " ")
		p, ok := probes[route]
		if method == http.MethodPost {
			path = strings.NewReplacer("{kind}", "create-topic", "{topic}", "orders").Replace(path)
			if r := stranger.do(path, values()); r.path != "/login" {
				t.Errorf("%s without a login leads to %s, want /login", route, r.path)
			}
			admin.headers = map[string]string{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "document"}
			if r := admin.do(path, values()); r.status != http.StatusForbidden {
				t.Errorf("%s from another origin has status %d, want 403", route, r.status)
			}
			continue
		}
		if admin.headers = nil; route == "GET /switch" { // the command's test has it
			admin.wantText(admin.do(path, nil), http.StatusNotFound, "no such cluster")
			continue
		}
		if !ok {
			t.Fatalf("%s has no probe", route)
		}
		if r := admin.want(p.path, p.secrets...); !strings.Contains(r.header.Get("Content-Security-Policy"), "default-src 'none'") || r.header.Get("X-Frame-Options") != "DENY" {
			t.Errorf("%s has the headers %v, want a policy and no framing", route, r.header)
		}
		if route != "GET /change/{kind}" && route != "GET /review" {
			w.grantOnly(route, map[string][]string{
				"TOPIC": {"orders", "single", "rescued", "erased", "schedule.reminders"}, "GROUP": {hostileGroup, hostileShare}, "ID": {hostileTxn}, "LETTERS": {"dlq.jobs"},
			})
			if r := least.want(p.path, p.secrets...); strings.Contains(r.body, `role="alert"`) {
				t.Errorf("%s with the least rights has an error: %s", route, r.text())
			}
		}
		users := map[string]*user{"nobody": nobody, "a stranger": stranger}
		if slices.Contains(p.secrets, "key119") || strings.HasSuffix(route, "/analysis") {
			users["a user who may only describe the topic"] = viewer
		}
		for name, u := range users {
			if r := u.do(p.path, nil); slices.ContainsFunc(p.secrets, func(s string) bool { return strings.Contains(r.text(), s) }) {
				t.Errorf("%s shows %s one of %q: %s", route, name, p.secrets, r.text())
			}
		}
		for _, admin.headers = range []map[string]string{{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "image"}, {"Sec-Fetch-Site": "same-site", "Sec-Fetch-Dest": "iframe"}, {"Host": "evil.example"}} {
			if r := admin.do(p.path, nil); r.status != http.StatusForbidden {
				t.Errorf("%s with %v has status %d, want 403", route, admin.headers, r.status)
			}
		}
	}
	admin.headers = nil
	admin.want("/topics/copied", "Mirror old keeps this topic as a read-only copy")
	const opened = "/topics/orders/record?partition=2&offset=39&list="
	admin.want(opened, "key119")
	viewer.lack(viewer.want(opened, "kraftgo acl grant viewer read topic orders"), "key119")
	const edit = "/change/produce?topic=orders&partition=2&offset=39"
	if r := admin.do(edit, nil); !strings.Contains(r.body, "key119") {
		t.Errorf("the form to edit a record lacks its key: %s", r.text())
	}
	w.addUser("writer", "produce topic orders")
	writer := w.logIn("writer", userPassword)
	writer.lack(writer.want(edit, "kraftgo acl grant writer read topic orders"), "key119")
	writer.lack(writer.wantText(writer.do(edit, values("keep", "1")), http.StatusUnprocessableEntity, "read topic orders"), "key119")
	viewer.want("/topics/orders/records", "kraftgo acl grant viewer read topic orders")
	viewer.wantText(viewer.do("/change/create-topic", values("name", "fresh")), http.StatusUnprocessableEntity, "kraftgo acl grant viewer create,describe topic fresh")
	viewer.want("/backup", "kraftgo acl grant viewer describe,describe-configs cluster")
	w.addUser("remover", "delete topic orders")
	w.logIn("remover", userPassword).want("/change/delete-topic?topic=orders", "cannot tell whether the topic can be undeleted: that needs the permissions")
	w.grant("viewer", "describe cluster")
	viewer.want("/backup", "kraftgo acl grant viewer describe,describe-configs cluster", "no deleted topic that you may see")
	nobody.do("/measure", values())
	nobody.want("/", "with measurements of 0 nodes")
	for _, path := range []string{"/login", "/logout"} {
		admin.headers = map[string]string{"Origin": "https://evil.example"}
		if r := admin.do(path, values("user", "nobody", "password", userPassword)); r.status != http.StatusForbidden {
			t.Errorf("%s from another origin has status %d, want 403", path, r.status)
		}
	}
	admin.headers = nil
	for _, path := range []string{"/login/start", "/login/callback"} { // signon_test.go has a console with a provider
		stranger.wantText(stranger.do(path, nil), http.StatusNotFound, "no single sign-on")
	}
	admin.base = ""
	if r := admin.do("/metrics", nil); r.status != http.StatusUnauthorized || r.header.Get("WWW-Authenticate") == "" {
		t.Errorf("/metrics with the console's cookie has status %d, want 401 and the Basic login", r.status)
	}
}

// ACLs and the audit log see the browser's address, also on brokers other than the console's.
func TestBrokersSeeTheAddressOfTheBrowser(t *testing.T) {
	tier.NeedsLinux(t, "loopback addresses other than 127.0.0.1")
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	w := startWorld(t, 2, true, map[string]string{"audit.log.file": audit})
	w.createTopic("t", 2, 1)
	w.produce(&kgo.Record{Topic: "t", Value: []byte("first")}, &kgo.Record{Topic: "t", Partition: 1, Value: []byte("second")})
	w.addUser("here", "read topic t from 127.0.0.7")
	w.addUser("there", "read topic t from 127.0.0.1")
	var cookie string
	for name, mayRead := range map[string]bool{"here": true, "there": false} {
		u := w.newUser(w.url)
		u.http.Transport.(*http.Transport).DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 7)}}).DialContext
		u.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		login := u.do("/login", values("user", name, "password", userPassword))
		cookie, u.base = login.header.Get("Set-Cookie"), sessionBase.FindString(login.header.Get("Location"))
		if mayRead {
			u.want("/topics/t/records", "first", "second")
		} else {
			u.want("/topics/t/records", "No ACL gives you this permission")
		}
	}
	wait.Until(t, "the audit log has the denial with the browser's address", func() bool {
		text, _ := os.ReadFile(audit) // empty until the first event
		return slices.ContainsFunc(strings.Split(string(text), "\n"), func(line string) bool { return strings.Contains(line, "there") && strings.Contains(line, "127.0.0.7") })
	})
	if !strings.Contains(cookie, "HttpOnly; Secure; SameSite=Lax") {
		t.Errorf("the cookie is %q, want HttpOnly, Secure and SameSite", cookie)
	}
	thief := w.newUser(w.url)
	if thief.headers = map[string]string{"Cookie": strings.Split(cookie, ";")[0]}; thief.do("/", nil).path != "/login" {
		t.Error("the cookie works from another address")
	}
}

func TestLoginsEndAndAreLimited(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{"offsets.topic.replication.factor": "1"})
	w.addUser("alice")
	var sessions []*user
	for range 9 {
		sessions = append(sessions, w.logIn("alice", userPassword))
	}
	if first, second := sessions[0].do("/", nil).path, sessions[1].do("/", nil).path; first != "/login" || second != "/" {
		t.Errorf("after nine logins, the first two sessions lead to %s and %s; want only the first ended", first, second)
	}
	w.check(access.DeletePassword(w.ctx, w.cluster, "alice", "SCRAM-SHA-256"))
	wait.Until(t, "the broker refuses the user", func() bool { return !w.accepts("alice", userPassword) })
	if r := sessions[8].do("/topics", nil); r.path != "/login" {
		t.Errorf("a removed user gets %s, want /login", r.path)
	}
	u := w.newUser(w.url)
	if r := u.do("/login?next=//evil.example", values("user", "admin", "password", w.password)); r.path != "/" {
		t.Errorf("a login leads to %s, want /", r.path)
	}
	for i := range 5 {
		if r := u.do("/login", values("user", "admin", "password", fmt.Sprint("guess", i))); r.status != http.StatusUnauthorized {
			t.Errorf("guess %d has status %d, want 401", i, r.status)
		}
	}
	w.logIn("admin", w.password) // the guesses of another person at this address only delay it
	w.addUser("colleague")
	w.logIn("colleague", userPassword)
}

// The node has no anonymous listener and no TLS, and takes OAuth tokens.
func TestLoginWithAToken(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	keys := filepath.Join(t.TempDir(), "keys.json")
	if err != nil || os.WriteFile(keys, fmt.Appendf(nil, `{"keys":[{"kty":"RSA","kid":"k","e":"AQAB","n":%q}]}`, base64.RawURLEncoding.EncodeToString(key.N.Bytes())), 0o600) != nil {
		t.Fatal("could not write the keys:", err)
	}
	node := kraftgotest.Start(t, map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": "file://" + keys,
		"sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.expected.issuer": "issuer", "sasl.oauthbearer.clock.skew.seconds": "0",
	})
	w := &world{T: t, ctx: t.Context()}
	u := w.newUser("http://" + node.Admin())
	if r := u.do("/topics", nil); r.path != "/login" || !strings.Contains(r.body, `name="token"`) || strings.Contains(r.body, `name="password"`) {
		t.Errorf("got %s: %s; want a login with a token alone", r.path, r.text())
	}
	logIn := func(lifetime time.Duration) response {
		token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{"sub": "robot", "aud": "kafka", "iss": "issuer", "iat": time.Now().Add(-2 * time.Hour).Unix(), "exp": time.Now().Add(lifetime).Unix()})
		token.Header["kid"] = "k"
		text, err := token.SignedString(key)
		w.check(err)
		return u.do("/login", values("token", text))
	}
	u.wantText(logIn(time.Hour), http.StatusOK, "robot")
	u.wantText(logIn(-time.Hour), http.StatusUnauthorized, "The cluster refuses these credentials")
	// On a slow machine, a short token can expire during its login.
	for lifetime := 3 * time.Second; logIn(lifetime).status == http.StatusUnauthorized && lifetime < time.Minute; lifetime *= 2 {
		t.Log("a token has expired within", lifetime)
	}
	u.want("/topics", "Your session has ended")
}

func TestWhoGetsInWithoutALogin(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, nil)
	connect := func(string) []kgo.Opt { return []kgo.Opt{kgo.SeedBrokers(node.Client())} }
	anonymous, login := console.Endpoint{Connect: connect}, console.Endpoint{Connect: connect, Mechanisms: []string{"PLAIN"}}
	for _, c := range []struct {
		entrances         []console.Endpoint
		isOpen            bool
		from, proxy, want string
	}{
		{[]console.Endpoint{anonymous}, false, "127.0.0.1:1", "", "Topics"},
		{[]console.Endpoint{anonymous}, false, "10.0.0.1:1", "", "for its own machine"},
		{[]console.Endpoint{anonymous}, false, "127.0.0.1:1", "X-Forwarded-For", "for its own machine"},
		{[]console.Endpoint{anonymous}, false, "127.0.0.1:1", "X-Forwarded-Proto", "for its own machine"},
		{[]console.Endpoint{anonymous}, true, "10.0.0.1:1", "", "Topics"},
		{[]console.Endpoint{login, anonymous}, false, "[::1]:1", "", "Topics"},
		{[]console.Endpoint{login, anonymous}, false, "10.0.0.1:1", "", "A login needs TLS"},
		{[]console.Endpoint{login}, true, "127.0.0.1:1", "", "Use your Kafka login"},
		{[]console.Endpoint{login}, true, "10.0.0.1:1", "", "A login needs TLS"},
		{nil, true, "127.0.0.1:1", "", "cannot log you in"},
	} {
		handler, err := console.New(console.Options{Entrances: c.entrances, AllowsRemoteAnonymous: c.isOpen, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		var body []byte
		for path := "/topics"; path != ""; {
			r, out := httptest.NewRequest(http.MethodGet, "http://localhost:9644"+path, nil), httptest.NewRecorder()
			r.RemoteAddr = c.from
			if c.proxy != "" {
				r.Header.Set(c.proxy, "10.0.0.1")
			}
			handler.ServeHTTP(out, r)
			path = out.Header().Get("Location")
			body, _ = io.ReadAll(out.Body)
		}
		if handler.Close(); !strings.Contains(string(body), c.want) {
			t.Errorf("%+v: got %s", c, response{body: string(body)}.text())
		}
	}
}

func TestAnAdminListenerWithALoginHasNoAnonymousEntry(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{
		"listeners": "SASL_SSL://" + port.Reserve(t) + ",LOCAL://" + port.Reserve(t), "listener.security.protocol.map": "SASL_SSL:SASL_SSL,LOCAL:PLAINTEXT",
		"console.remote.anonymous.enable": "true",
	})
	if r := w.newUser(w.url).do("/topics", nil); r.path != "/login" {
		t.Errorf("a browser without a login gets %s, want /login", r.path)
	}
	w.logIn("admin", w.password).checkCookieStaysHere()
}

// checkCookieStaysHere checks that another server of the same host gets no cookie of the user's session.
func (u *user) checkCookieStaysHere() {
	u.Helper()
	other, err := url.Parse(u.url)
	u.check(err)
	other.Host = net.JoinHostPort(other.Hostname(), "1")
	for _, other.Path = range []string{"/", "/s/", "/topics", "/login"} {
		if cookies := u.http.Jar.Cookies(other); len(cookies) > 0 {
			u.Errorf("%s would get the cookies %v, want none", other, cookies)
		}
	}
}

func TestATokenWorksOnce(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, nil)
	url, tokens := w.serveOwn(console.Options{})
	first, second, token := w.newUser(url), w.newUser(url), <-tokens
	for i, c := range []struct {
		u    *user
		path string
		want int
	}{{first, "/topics", 401}, {first, "/?token=", 401}, {first, "/?token=" + token, 200}, {first, "/topics", 200}, {second, "/?token=" + token, 401}, {second, "/login", 401}} {
		if r := c.u.do(c.path, nil); r.status != c.want {
			t.Errorf("request %d, %s, has status %d, want %d", i, c.path, r.status, c.want)
		}
	}
	if r := second.do("/?token="+<-tokens, nil); r.status != http.StatusOK {
		t.Errorf("the next token has status %d, want 200", r.status)
	}
	first.checkCookieStaysHere()
	if first.base = second.base; first.do("/topics", nil).status != http.StatusUnauthorized {
		t.Error("the path of a session opens it without its cookie")
	}
}

func TestSettingsTurnPartsOff(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, map[string]string{"console.read.only": "true", "console.export.enable": "false", "console.hosts": "console.example"})
	off := node.Join(map[string]string{"console.enable": "false"})
	w := &world{T: t, ctx: t.Context()}
	u := w.newUser("http://" + node.Admin())
	u.headers = map[string]string{"Host": "console.example:9644"}
	for path, want := range map[string]int{"/": 200, "/change/create-topic": 403, "/topics/t/export?format=CSV": 403, "/topics/t/download?partition=0&offset=0": 403, "/nothing": 404, "/metrics": 403} {
		if r := u.do(path, nil); r.status != want {
			t.Errorf("%s has status %d, want %d", path, r.status, want)
		}
	}
	if r := w.newUser("http://"+off.Admin()).do("/", nil); r.status != http.StatusNotFound || off.Node().Address().Console != "" {
		t.Errorf("a console that is off has status %d and the URL %q, want 404 and none", r.status, off.Node().Address().Console)
	}
}

func TestAPlanIsNotAppliedToAnotherTopicOfItsName(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, nil)
	u := w.newUser(w.url)
	var plans []response
	for range 2 {
		_, err := w.admin.DeleteTopics(w.ctx, "t")
		w.check(err)
		w.createTopic("t", 1, 1)
		w.check(w.client().ProduceSync(w.ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr())
		if plans == nil {
			plans = []response{u.do("/change/trim?topic=t", values("until", "end")), u.do("/change/delete-topic?topic=t", nil), u.do("/change/send-again?topic=t&partition=0&offset=0", values("target", "t"))}
		}
	}
	<-time.After(200 * time.Millisecond) // for the console's cache of metadata
	for i, plan := range plans {
		if r := u.do("/apply", applyForm(plan, []string{"t", "t", ""}[i])); !strings.Contains(r.text(), "created again since the review") {
			t.Errorf("plan %d: %s", i, r.text())
		}
	}
}

// Forms that never arrive hold up neither other users nor the stop of the node, whose failure would fail the test.
func TestStalledFormsHoldUpOnlyTheirUser(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.addUser("slow")
	at, _ := url.Parse(w.url + "/")
	var cookies []*http.Cookie
	for range 8 {
		u := w.logIn("slow", userPassword)
		cookies = append(cookies, u.http.Jar.Cookies(at.JoinPath("/", u.base, "topics"))[0])
	}
	for i, cookie := range cookies {
		for _, path := range []string{"/apply", "/apply", "/apply", []string{"/login", "/healthz", "/nothing"}[i%3]} {
			c, err := tls.Dial("tcp", at.Host, w.tls)
			w.check(err)
			defer c.Close()
			fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 9\r\n\r\n", path, at.Host, cookie)
		}
	}
	if r := w.logIn("admin", w.password).do("/topics", nil); r.status != http.StatusOK {
		t.Errorf("another user gets status %d, want 200", r.status)
	}
	w.nodes[0].Stop()
}

func TestWrongFormsAreRefusedBeforeTheReviewAndKept(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"offsets.topic.replication.factor": "1"})
	w.createTopic("t", 1, 1)
	w.commit("g", "t", 0)
	u := w.newUser(w.url)
	for _, c := range [][4]string{
		{"create-topic", "name", "a b", "INVALID_TOPIC"}, {"create-topic", "name", "t", "already exists"}, {"alter-topic?topic=t", "settings", "retention.ms=soon", "soon"},
		{"alter-topic?topic=t", "settings", "retention.ms", "NAME=VALUE"}, {"trim?topic=t", "until", "yesterday", "none of these"}, {"add-partitions?topic=t", "partitions", "1", "from 2"},
		{"produce?topic=t", "partition", "4", "no partition 4"}, {"reset?group=g", "partition", "9", "partition"}, {"set-quota", "user", "alice", "no limit"},
		{"trim?topic=t", "until", "1798000000", "probably in seconds"}, {"trim?topic=t", "until", "20261220", "write offset:20261220"}, {"add-user", "name", "User:alice", "has no User:"},
		{"trim?topic=t", "until", "20261231100000", "no plausible time"}, {"reset?group=g", "to", "0", "write offset:0"},
		{"reset?group=g", "to", "1798000000", "probably in seconds"}, {"resend?group=g", "until", "1798000000", "probably in seconds"},
	} {
		r := u.do("/change/"+c[0], values("to", "end", c[1], c[2]))
		if problem := strings.Join(r.find(`role="alert">(.*)`), ""); r.status != http.StatusUnprocessableEntity || !strings.Contains(problem, c[3]) || !strings.Contains(r.body, c[2]) {
			t.Errorf("%q: got status %d and %q; want 422, the error and the form", c, r.status, problem)
		}
	}
	u.want("/topics/t/records?from=1798000000", "probably in seconds")
	u.want("/topics/t/records?from=0", "Oldest first")
	u.want("/security?who=alice&what=read&type=topic&name=t*", "one topic at a time")
	if r := u.do("/change/produce?topic=t", values("value", strings.Repeat("x", 1<<20))); r.status != http.StatusRequestEntityTooLarge {
		t.Errorf("a form over the limit has status %d, want 413", r.status)
	}
}

// The console must not be a way around a listener's demand for a certificate.
func TestAListenerThatNeedsACertificateIsNoEntrance(t *testing.T) {
	t.Parallel()
	other, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	w := startWorld(t, 1, true, map[string]string{"listener.name.sasl_ssl.ssl.client.auth": "required", "ssl.truststore.type": "PEM", "ssl.truststore.certificates": string(other.CertificatePEM())})
	if r := w.newUser(w.url).do("/login", values("user", "admin", "password", w.password)); r.status != http.StatusForbidden || !strings.Contains(r.text(), "certificate") {
		t.Errorf("got status %d: %s; want 403", r.status, r.text())
	}
}
