// Package ssotest is an OpenID provider for tests, which can be told to misbehave. It asks for no
// password: every browser and device is logged in at once.
package ssotest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"
)

// The provider has one client with a secret, and one without.
const (
	ClientID       = "console"
	ClientSecret   = "a secret: of the +client"
	PublicClientID = "commands"
)

// Behavior says what the provider answers.
type Behavior struct {
	Groups   []string      // of the only user, alice
	Lifetime time.Duration // of access tokens
	// These replace claims of the tokens, parameters of the redirect, and fields of the responses
	// with tokens and with the provider's configuration.
	IDClaims, AccessClaims, Response, Configuration map[string]any
	Callback                                        url.Values
	Refusal                                         string // the error code for all requests for tokens; "": none
	IsDown                                          bool
	// Refuses, if set, says which requests for tokens are invalid. Their code or refresh token stays valid.
	Refuses func(form url.Values) bool
}

// Provider serves on a loopback address until the test ends.
type Provider struct {
	URL  string
	t    testing.TB
	key  *ecdsa.PrivateKey
	keys string // a JWKS

	mu       sync.Mutex
	behavior Behavior
	grants   map[string]url.Values // the first request of a login, by its unused code or refresh token
	secrets  []string
}

// Start starts a provider whose user is in the group staff.
func Start(t testing.TB) *Provider {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, _ := key.PublicKey.Bytes() // the key is valid
	encode := base64.RawURLEncoding.EncodeToString
	p := &Provider{t: t, key: key, grants: map[string]url.Values{}, secrets: []string{ClientSecret}}
	p.keys = fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","x":%q,"y":%q}]}`, encode(point[1:33]), encode(point[33:]))
	p.Behave(Behavior{Groups: []string{"staff"}})
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)
	p.URL = server.URL
	return p
}

// Behave replaces the behavior. The default lifetime is an hour.
func (p *Provider) Behave(b Behavior) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.behavior = b; b.Lifetime == 0 {
		p.behavior.Lifetime = time.Hour
	}
}

// BrokerSettings returns the settings of a broker that accepts the access tokens, with their groups.
func (p *Provider) BrokerSettings() map[string]string {
	file := filepath.Join(p.t.TempDir(), "keys.json")
	if err := os.WriteFile(file, []byte(p.keys), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return map[string]string{
		"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": "file://" + file, "sasl.oauthbearer.groups.claim.name": "groups",
		"sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.expected.issuer": p.URL, "connection.failed.authentication.delay.ms": "1",
	}
}

// Secrets returns the client's secret, and all tokens that were issued.
func (p *Provider) Secrets() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string{}, p.secrets...)
}

// OpenGrants returns how many codes and refresh tokens can still be used.
func (p *Provider) OpenGrants() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.grants)
}

// ServeHTTP implements [http.Handler].
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.behavior.IsDown || r.ParseForm() != nil {
		http.Error(w, "<html>down</html>", http.StatusBadGateway)
		return
	}
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		respond(w, http.StatusOK, p.behavior.Configuration, map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/auth", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
			"device_authorization_endpoint": p.URL + "/device", "revocation_endpoint": p.URL + "/revoke", "end_session_endpoint": p.URL + "/end",
			"id_token_signing_alg_values_supported": []string{"ES256"}, "code_challenge_methods_supported": []string{"S256"},
		})
	case "/keys":
		fmt.Fprint(w, p.keys)
	case "/auth":
		query := url.Values{"code": {p.grant(r.Form)}, "state": r.Form["state"], "iss": {p.URL}}
		maps.Copy(query, p.behavior.Callback)
		http.Redirect(w, r, r.Form.Get("redirect_uri")+"?"+query.Encode(), http.StatusSeeOther)
	case "/device":
		respond(w, http.StatusOK, p.behavior.Response, map[string]any{
			"device_code": p.grant(r.Form), "user_code": "WDJB-MJHT", "verification_uri": p.URL + "/activate", "expires_in": 600, "interval": 1,
		})
	case "/revoke":
		if p.grants[r.Form.Get("token")].Get("client_id") == clientOf(r) {
			delete(p.grants, r.Form.Get("token"))
		}
	case "/token":
		p.issue(w, r)
	default:
		http.NotFound(w, r)
	}
}

func respond(w http.ResponseWriter, status int, changes, fields map[string]any) {
	maps.Copy(fields, changes)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(fields) // fails if the client has gone
}

func (p *Provider) grant(first url.Values) string {
	code := rand.Text()
	p.grants[code] = first
	return code
}

// clientOf returns the client that a request proves to be from, or "".
func clientOf(r *http.Request) string {
	if id, secret, _ := r.BasicAuth(); id == ClientID && secret == url.QueryEscape(ClientSecret) {
		return id
	}
	if r.Form.Get("client_id") == PublicClientID {
		return PublicClientID
	}
	return ""
}

// issue serves a request for tokens. A refusal repeats the code or refresh token, as some providers do.
func (p *Provider) issue(w http.ResponseWriter, r *http.Request) {
	code := r.Form.Get("code") + r.Form.Get("device_code") + r.Form.Get("refresh_token")
	first, b := p.grants[code], p.behavior
	if b.Refuses != nil && b.Refuses(r.Form) {
		respond(w, http.StatusBadRequest, nil, map[string]any{"error": "invalid_request"})
		return
	}
	delete(p.grants, code)
	isProven := r.Form.Has("refresh_token") || oauth2.S256ChallengeFromVerifier(r.Form.Get("code_verifier")) == first.Get("code_challenge")
	if b.Refusal == "" && (first == nil || !isProven || clientOf(r) != first.Get("client_id") || r.Form.Get("resource") != first.Get("resource")) {
		b.Refusal = "invalid_grant"
	}
	if b.Refusal != "" {
		respond(w, http.StatusBadRequest, nil, map[string]any{"error": b.Refusal, "error_description": "not for " + code})
		return
	}
	access := p.sign(jwt.MapClaims{"aud": "kafka", "groups": b.Groups, "exp": time.Now().Add(b.Lifetime).Unix()}, b.AccessClaims)
	id := p.sign(jwt.MapClaims{"aud": first.Get("client_id"), "nonce": first.Get("nonce"), "exp": time.Now().Add(time.Hour).Unix()}, b.IDClaims)
	refresh := p.grant(first)
	p.secrets = append(p.secrets, access, id, refresh)
	respond(w, http.StatusOK, b.Response, map[string]any{"token_type": "Bearer", "access_token": access, "id_token": id, "refresh_token": refresh})
}

func (p *Provider) sign(claims jwt.MapClaims, changes map[string]any) string {
	claims["iss"], claims["sub"], claims["iat"] = p.URL, "alice", time.Now().Add(-2*time.Hour).Unix()
	maps.Copy(claims, changes)
	text, err := jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(p.key)
	if err != nil {
		p.t.Error(err)
	}
	return text
}
