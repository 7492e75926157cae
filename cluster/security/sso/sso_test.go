package sso

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/kraftgo/kraftgo/cluster/security/sso/ssotest"
)

func newProvider(t *testing.T, fake *ssotest.Provider) *Provider {
	t.Helper()
	p, err := New(Options{Issuer: fake.URL, ClientID: ssotest.ClientID, ClientSecret: ssotest.ClientSecret, Parameters: []string{"resource=urn:kafka"}, RedirectURL: fake.URL + "/back"})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func logIn(t *testing.T, p *Provider) (Tokens, error) {
	t.Helper()
	a := Attempt{"state", "nonce", strings.Repeat("v", 43)}
	address, err := p.AuthURL(t.Context(), a)
	if err != nil {
		return Tokens{}, err
	}
	response, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return p.Exchange(t.Context(), a, response.Request.URL.Query())
}

func TestRenewal(t *testing.T) {
	for _, c := range []struct {
		name      string
		atLogin   ssotest.Behavior
		later     ssotest.Behavior
		minutes   time.Duration // tokens last for 60
		want      string        // "same", "new", or a part of the error
		wantEnded bool
	}{
		{name: "not due", minutes: 29, later: ssotest.Behavior{Refusal: "invalid_grant"}, want: "same"},
		{name: "due", minutes: 31, want: "new"},
		{name: "expired", minutes: 61, later: ssotest.Behavior{Lifetime: 2 * time.Hour}, want: "new"},
		{name: "refused", minutes: 31, later: ssotest.Behavior{Refusal: "invalid_grant"}, want: "invalid_grant not for [hidden]", wantEnded: true},
		{name: "needs scopes", minutes: 31, later: ssotest.Behavior{Refuses: func(form url.Values) bool { return form.Get("scope") != "openid" }}, want: "new"},
		{name: "refuses scopes", minutes: 31, later: ssotest.Behavior{Refuses: func(form url.Values) bool { return form.Has("scope") }}, want: "new"},
		{name: "due and busy", minutes: 31, later: ssotest.Behavior{Refusal: "temporarily_unavailable"}, want: "same"},
		{name: "due and down", minutes: 31, later: ssotest.Behavior{IsDown: true}, want: "same"},
		{name: "expired and down", minutes: 61, later: ssotest.Behavior{IsDown: true}, want: "502 Bad Gateway. Try again later"},
		{name: "another user", minutes: 31, later: ssotest.Behavior{AccessClaims: map[string]any{"sub": "admin"}}, want: "another user", wantEnded: true},
		{name: "due without a refresh token", minutes: 31, atLogin: ssotest.Behavior{Response: map[string]any{"refresh_token": ""}}, want: "same"},
		{name: "expired without one", minutes: 61, atLogin: ssotest.Behavior{Response: map[string]any{"refresh_token": ""}}, want: "no refresh token", wantEnded: true},
	} {
		fake := ssotest.Start(t)
		fake.Behave(c.atLogin)
		p := newProvider(t, fake)
		first, err := logIn(t, p)
		if err != nil {
			t.Fatal(err)
		}
		fake.Behave(c.later)
		p.now = func() time.Time { return time.Now().Add(c.minutes * time.Minute) }
		next, err := p.Renew(t.Context(), first)
		got := map[bool]string{true: "same", false: "new"}[next.Access == first.Access]
		if err != nil {
			got = err.Error()
		} else if next.Refresh != "" && !next.RenewAt.After(p.now()) {
			t.Errorf("%s: the tokens are due again at once", c.name)
		}
		if !strings.Contains(got, c.want) || errors.Is(err, ErrEnded) != c.wantEnded {
			t.Errorf("%s: got %q, want %q, and that the login has ended: %t", c.name, got, c.want, c.wantEnded)
		}
		if printed := fmt.Sprintf("%v %+v %#v", first, first, first); strings.Contains(printed, first.Access) {
			t.Errorf("tokens are printed as %s", printed)
		}
	}
}

func TestAProviderThatCannotBeTrustedGetsNoLogin(t *testing.T) {
	for want, b := range map[string]ssotest.Behavior{
		"exactly its issuer":     {Configuration: map[string]any{"issuer": "https://other.invalid"}},
		"authorization_endpoint": {Configuration: map[string]any{"authorization_endpoint": "javascript:alert(1)"}},
		"in clear":               {Configuration: map[string]any{"token_endpoint": "ftp://127.0.0.1/token"}},
		"502 Bad Gateway":        {IsDown: true},
		"not a JWT":              {Response: map[string]any{"access_token": "opaque"}},
		"scope openid":           {Response: map[string]any{"id_token": ""}},
		"malformed jwt":          {Response: map[string]any{"id_token": "eyJhbGciOiJub25lIn0.e30."}},
		"issued to the client":   {IDClaims: map[string]any{"aud": []string{ssotest.ClientID, "other"}, "azp": "other"}},
		`denied \x1b[2J`:         {Callback: url.Values{"error": {"denied"}, "error_description": {"\x1b[2J"}}},
	} {
		fake := ssotest.Start(t)
		fake.Behave(b)
		if _, err := logIn(t, newProvider(t, fake)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}

func TestWrongOptionsAreRefused(t *testing.T) {
	const issuer = "https://login.invalid"
	for want, o := range map[string]Options{
		"in clear":       {Issuer: "http://login.invalid", ClientID: "c"},
		"without a user": {Issuer: "https://u:p@login.invalid", ClientID: "c"},
		"client id":      {Issuer: issuer},
		`"state"`:        {Issuer: issuer, ClientID: "c", Parameters: []string{"state=fixed"}},
		`"audience"`:     {Issuer: issuer, ClientID: "c", Parameters: []string{"audience"}},
		"no certificate": {Issuer: issuer, ClientID: "c", Authorities: []byte("text")},
	} {
		if _, err := New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %s", err, want)
		}
	}
}

func TestAuthoritiesAreReadAsEditorsSaveThem(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for _, saved := range []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)} {
		file, err := saved.NewEncoder().Bytes(text)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := New(Options{Issuer: server.URL, ClientID: "c", Authorities: file}); err != nil {
			t.Errorf("%v: %v", saved, err)
		}
	}
}

func TestOfflineAccessIsLeftOutWhereItIsNotOffered(t *testing.T) {
	for offered, want := range map[string]string{"": "openid offline_access api", "openid offline_access": "openid offline_access api", "openid email": "openid api"} {
		fake := ssotest.Start(t)
		fake.Behave(ssotest.Behavior{Configuration: map[string]any{"scopes_supported": strings.Fields(offered)}})
		p := newProvider(t, fake)
		p.opts.Scopes = []string{"offline_access", "openid", "api"}
		if page, err := p.AuthURL(t.Context(), Attempt{}); !strings.Contains(page+"&", "scope="+url.QueryEscape(want)+"&") {
			t.Errorf("a provider that offers %q gets %s (%v), want the scopes %q", offered, page, err, want)
		}
	}
}
