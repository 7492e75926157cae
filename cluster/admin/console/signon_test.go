package console_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/sso/ssotest"
)

var staff = []string{"staff"}

// startWithSignOn starts a console behind a proxy. The group staff may read the topic orders.
func startWithSignOn(t *testing.T, more ...string) (*world, *ssotest.Provider) {
	provider := ssotest.Start(t)
	settings := provider.BrokerSettings()
	settings["console.oidc.issuer.url"], settings["console.oidc.client.id"], settings["console.oidc.client.secret"] = provider.URL, ssotest.ClientID, ssotest.ClientSecret
	for _, setting := range more {
		name, value, _ := strings.Cut(setting, "=")
		settings[name] = value
	}
	w := startBehindProxy(t, settings)
	w.createTopic("orders", 1, 1)
	w.produce(&kgo.Record{Topic: "orders", Value: []byte("first order")})
	w.grant("Group:staff", "read topic orders")
	return w, provider
}

const ordersPage = "/topics/orders/records"

// signOn follows the link on the login page, to which a browser without a session is led.
func (u *user) signOn() response {
	u.Helper()
	links := u.do(ordersPage, nil).find(`href="([^"]*/login/start[^"]*)"`)
	if len(links) != 1 || !strings.HasPrefix(links[0], u.url) {
		u.Fatalf("the login page has the links %q, want one below %s", links, u.url)
	}
	u.base = ""
	return u.do(strings.TrimPrefix(links[0], u.url), nil)
}

// beginSignOn logs in at the provider, and returns the path to which that sends the browser back.
func (u *user) beginSignOn() (callback string) {
	u.http.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if strings.HasSuffix(r.URL.Path, "/login/callback") {
			return http.ErrUseLastResponse
		}
		return nil
	}
	defer func() { u.http.CheckRedirect = nil }()
	return strings.TrimPrefix(u.do("/login/start", nil).header.Get("Location"), u.url)
}

func wantNoSecret(t *testing.T, provider *ssotest.Provider, r response) {
	t.Helper()
	for _, secret := range provider.Secrets() {
		if strings.Contains(r.body, secret) {
			t.Errorf("%s shows a token or the client's secret: %s", r.path, r.text())
		}
	}
}

func TestSignOnGivesTheRightsOfTheToken(t *testing.T) {
	t.Parallel()
	w, provider := startWithSignOn(t)
	u := w.newUser(w.url)
	if r := u.signOn(); r.path != ordersPage {
		t.Fatalf("the login leads to %s, want %s: %s", r.path, ordersPage, r.text())
	}
	wantNoSecret(t, provider, u.want(ordersPage, "alice", "first order"))
	u.checkCookieStaysHere()
	u.wantText(u.do("/change/create-topic", values("name", "fresh")), http.StatusUnprocessableEntity, "kraftgo acl grant alice create")
	w.grant("Group:staff", "describe,describe-configs cluster")
	u.want("/security?who=bob&what=read&type=topic&name=orders&groups=a,b%3B+staff", "Yes: by the ACL 'Group:staff may read")

	at, err := url.Parse(u.url + u.base + "/")
	w.check(err)
	thief, cookie := w.newUser(w.url), u.http.Jar.Cookies(at)[0]
	thief.headers = map[string]string{"Cookie": cookie.String()}
	thief.want(ordersPage, "first order")
	out := u.wantText(u.do("/logout", values()), http.StatusOK, "You are logged out")
	wantNoSecret(t, provider, out)
	if !strings.Contains(out.body, `href="`+provider.URL+`/end?client_id=console"`) || provider.OpenGrants() != 0 {
		t.Errorf("the provider has %d grants, want none, and a link to its logout in: %s", provider.OpenGrants(), out.body)
	}
	if r := thief.do(ordersPage, nil); r.path != "/login" {
		t.Errorf("the cookie of an ended session leads to %s, want /login", r.path)
	}

	provider.Behave(ssotest.Behavior{Groups: staff, AccessClaims: map[string]any{"sub": hostile}})
	u.wantText(u.signOn(), http.StatusOK, hostile)
}

func TestWrongSignOnsAreRefused(t *testing.T) {
	t.Parallel()
	w, provider := startWithSignOn(t)
	wantRefusal := func(u *user, r response, status int, text string) {
		t.Helper()
		wantNoSecret(t, provider, u.wantText(r, status, text))
		if r.path != "/login/callback" || u.do(ordersPage, nil).path != "/login" {
			t.Errorf("%s: the login ends at %s, want a refusal and no session", text, r.path)
		}
	}
	past := time.Now().Add(-time.Hour).Unix()
	for _, c := range []struct {
		behavior ssotest.Behavior
		status   int
		text     string
	}{
		{ssotest.Behavior{Callback: values("state", "other")}, 400, "has not begun this login"},
		{ssotest.Behavior{Callback: values("state", "")}, 400, "has not begun this login"},
		{ssotest.Behavior{Callback: values("iss", "https://other.invalid")}, 401, "is from the issuer"},
		{ssotest.Behavior{Callback: values("code", "guessed")}, 401, "invalid_grant"},
		{ssotest.Behavior{Callback: values("error", "access_denied", "error_description", hostile)}, 401, "access_denied <img src=x"},
		{ssotest.Behavior{IDClaims: map[string]any{"nonce": "other"}}, 401, "nonce of another login"},
		{ssotest.Behavior{IDClaims: map[string]any{"nonce": nil}}, 401, "nonce of another login"},
		{ssotest.Behavior{IDClaims: map[string]any{"aud": "other"}}, 401, "expected audience"},
		{ssotest.Behavior{IDClaims: map[string]any{"iss": "https://other.invalid"}}, 401, "different provider"},
		{ssotest.Behavior{IDClaims: map[string]any{"exp": past}}, 401, "token is expired"},
		{ssotest.Behavior{AccessClaims: map[string]any{"exp": past}}, 401, "access token has expired"},
		{ssotest.Behavior{AccessClaims: map[string]any{"aud": "other"}}, 401, "the cluster refuses its access token"},
		{ssotest.Behavior{AccessClaims: map[string]any{"iss": "https://other.invalid"}}, 401, "the cluster refuses its access token"},
	} {
		provider.Behave(c.behavior)
		u := w.newUser(w.url)
		wantRefusal(u, u.signOn(), c.status, c.text)
	}

	// One browser's response is useless in another, also with that browser's own state.
	provider.Behave(ssotest.Behavior{Groups: staff})
	first, second := w.newUser(w.url), w.newUser(w.url)
	stolen := first.beginSignOn()
	wantRefusal(second, second.do(stolen, nil), 400, "has not begun this login")
	own := second.beginSignOn()
	wantRefusal(second, second.do(stolen, nil), 400, "has not begun this login")
	code, _, _ := strings.Cut(stolen, "&")
	_, rest, _ := strings.Cut(own, "&")
	wantRefusal(second, second.do(code+"&"+rest, nil), 401, "invalid_grant")

	callback := first.beginSignOn()
	for _, first.headers = range []map[string]string{{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "image"}, {"Sec-Fetch-Site": "same-site", "Sec-Fetch-Dest": "iframe"}, {"Host": "evil.example"}} {
		for _, path := range []string{"/login/start", callback} {
			if r := first.do(path, nil); r.status != http.StatusForbidden {
				t.Errorf("%s with %v has status %d, want 403", path, first.headers, r.status)
			}
		}
	}
	first.headers = nil
	first.wantText(first.do(callback, nil), http.StatusOK, "alice")
	first.base = ""
	first.wantText(first.do(callback, nil), http.StatusBadRequest, "has not begun this login")
	if r := second.do("/login/start?next=//evil.example/", nil); r.path != "/" {
		t.Errorf("a login leads to %s, want /", r.path)
	}
}

func TestASessionFollowsItsProvider(t *testing.T) {
	t.Parallel()
	w, provider := startWithSignOn(t)
	const lifetime = 4 * time.Second
	provider.Behave(ssotest.Behavior{Groups: staff, Lifetime: lifetime})
	u := w.newUser(w.url)
	u.signOn()
	u.want(ordersPage, "first order")
	provider.Behave(ssotest.Behavior{Lifetime: lifetime})
	u.want(ordersPage, "alice", "No ACL gives you this permission")
	provider.Behave(ssotest.Behavior{Refusal: "invalid_grant"})
	u.want(ordersPage, "Your session has ended")
}

func TestSignOnWithTheIDToken(t *testing.T) {
	t.Parallel()
	w, provider := startWithSignOn(t, "sasl.oauthbearer.id.token.enable=true", "sasl.oauthbearer.expected.audience="+ssotest.ClientID,
		"sasl.oauthbearer.sub.claim.name=email", "sasl.oauthbearer.required.claims=hd=a.example")
	signOn := func(domain string, isVerified bool, status int, text string) {
		t.Helper()
		provider.Behave(ssotest.Behavior{
			Response: map[string]any{"access_token": "opaque"}, IDClaims: map[string]any{"email": "alice@a.example", "email_verified": isVerified, "hd": domain},
		})
		u := w.newUser(w.url)
		wantNoSecret(t, provider, u.wantText(u.signOn(), status, text))
	}
	signOn("a.example", true, http.StatusOK, "alice@a.example")
	signOn("a.example", false, http.StatusUnauthorized, "the cluster refuses")
	signOn("b.example", true, http.StatusUnauthorized, "the cluster refuses")
}

func TestIdleSessionsGoOnOrEndAtTheirNextRequest(t *testing.T) {
	t.Parallel()
	w, provider := startWithSignOn(t, "sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256")
	w.check(access.SetPassword(w.ctx, w.cluster, "bob", userPassword, access.Credential{Mechanism: access.ScramSHA256, Iterations: 4096}))
	w.awaitMetadata()
	alice, bob, others := w.newUser(w.url), w.logIn("bob", userPassword), w.newUser(w.url)
	alice.signOn()
	for i := range 130 { // more than can be active
		provider.Behave(ssotest.Behavior{AccessClaims: map[string]any{"sub": fmt.Sprint("user", i)}})
		others.base = ""
		others.wantText(others.do("/login/start?next=/nothing", nil), http.StatusNotFound, "no such page")
	}
	alice.want(ordersPage, "alice", "first order")
	w.check(access.DeletePassword(w.ctx, w.cluster, "bob", access.ScramSHA256))
	w.awaitMetadata()
	bob.wantText(bob.do("/topics", nil), http.StatusOK, "Your session has ended")
}
