// Package sso logs a person in at an OpenID provider, and renews the login. The result is an access
// token, which is the person's Kafka login. Brokers check it; this package only reads when it expires.
//
//	browser:  Provider.AuthURL -> the person logs in -> Provider.Exchange   (authorization code with PKCE)
//	terminal: Provider.LogInDevice, while the person logs in elsewhere      (device flow, RFC 8628)
//	          or LogInBrowser, with a browser on the same machine           (loopback address, RFC 8252)
//	then:     Provider.Renew before each use, and Provider.Revoke at the end
//
// A Provider is safe for concurrent use, and has no goroutine or connection between calls. A [File] keeps
// a login for several commands.
//
// # What if
//
//   - the provider is down: [New] succeeds, and logins fail until it is back. Tokens stay in use until
//     they expire;
//   - the provider refuses to renew a login: Renew returns [ErrEnded], even if the token is still valid;
//   - the provider names an endpoint without TLS: nothing is sent to it, unless it is on this machine.
//
// No token, code or secret is part of an error, or of what fmt prints of [Tokens].
package sso

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

const (
	// RequestTimeout bounds each request to a provider.
	RequestTimeout   = 10 * time.Second
	maxResponseBytes = 1 << 20
	maxErrorBytes    = 400 // of a provider's text, which may be a whole web page
)

// Options describe a client that is registered at a provider.
type Options struct {
	Issuer       string   `json:"issuer"`
	ClientID     string   `json:"clientId"`
	ClientSecret string   `json:"clientSecret,omitempty"` // "": it is a public client
	Scopes       []string `json:"scopes"`                 // besides openid
	Parameters   []string `json:"parameters,omitempty"`   // NAME=VALUE, such as the audience that some providers need
	RedirectURL  string   `json:"redirectUrl,omitempty"`  // to which the provider sends a browser back
	Authorities  []byte   `json:"-"`                      // in PEM, trusted besides those of the machine
	UsesIDToken  bool     `json:"usesIdToken,omitempty"`  // the ID token takes the place of the access token
}

// ownParameters are set by the flows, whose safety depends on them.
var ownParameters = []string{"client_id", "client_secret", "code_challenge", "code_challenge_method", "nonce", "redirect_uri", "response_mode", "response_type", "scope", "state"}

// Provider is an OpenID provider, as one client sees it.
type Provider struct {
	opts       Options
	parameters url.Values
	http       *http.Client
	discovered atomic.Pointer[endpoints] // nil: the provider has not answered yet
	now        func() time.Time
}

// endpoints is what a provider says about itself.
type endpoints struct {
	config   oauth2.Config
	verifier *oidc.IDTokenVerifier

	Revocation  string   `json:"revocation_endpoint"`
	EndSession  string   `json:"end_session_endpoint"`
	AuthMethods []string `json:"token_endpoint_auth_methods_supported"`
	Scopes      []string `json:"scopes_supported"`
	PKCEMethods []string `json:"code_challenge_methods_supported"`
}

// New checks the options. It sends no request.
func New(o Options) (*Provider, error) {
	if err := checkURL(o.Issuer); err != nil {
		return nil, fmt.Errorf("the issuer: %w", err)
	}
	if o.ClientID == "" {
		return nil, errors.New("the client id is missing; register a client at the provider, and give its id")
	}
	p := &Provider{opts: o, parameters: url.Values{}, now: func() time.Time { return time.Now().Round(0) }}
	for _, pair := range o.Parameters {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" || slices.Contains(ownParameters, name) || p.parameters.Has(name) {
			return nil, fmt.Errorf("the parameter %q: want NAME=VALUE, each name once, and none of %s", name, strings.Join(ownParameters, ", "))
		}
		p.parameters.Set(name, value)
	}
	config := &tls.Config{}
	if len(o.Authorities) > 0 {
		if config.RootCAs, _ = x509.SystemCertPool(); config.RootCAs == nil { // the machine has none
			config.RootCAs = x509.NewCertPool()
		}
		if !config.RootCAs.AppendCertsFromPEM(textfile.Decode(o.Authorities)) {
			return nil, errors.New("the file with the provider's CA has no certificate in PEM")
		}
	}
	p.http = &http.Client{
		Timeout: RequestTimeout, Transport: guardedTransport{requestlog.Transport(&http.Transport{TLSClientConfig: config, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true})},
		// A redirect could take a code or a secret to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return p, nil
}

// checkURL returns an error unless it is safe to send a secret to a URL.
func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil {
		return errors.New("want a URL without a user, such as https://login.example.com/realms/staff")
	}
	address, _ := netip.ParseAddr(u.Hostname()) // the zero value is no loopback address
	if u.Scheme != "https" && (u.Scheme != "http" || !address.IsLoopback() && u.Hostname() != "localhost") {
		return fmt.Errorf("%.200q would get logins in clear; want https, or http on this machine", u.Scheme+"://"+u.Host)
	}
	return nil
}

// guardedTransport refuses requests in clear, and bounds responses.
type guardedTransport struct{ http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (t guardedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := checkURL(r.URL.String()); err != nil {
		return nil, err
	}
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	}
	return response, err
}

// Issuer returns the provider's URL.
func (p *Provider) Issuer() string { return p.opts.Issuer }

// discover returns the provider's endpoints, and a context that makes the libraries use p.http.
func (p *Provider) discover(ctx context.Context) (context.Context, *endpoints, error) {
	ctx = oidc.ClientContext(ctx, p.http)
	if e := p.discovered.Load(); e != nil {
		return ctx, e, nil
	}
	e := &endpoints{}
	provider, err := oidc.NewProvider(ctx, p.opts.Issuer)
	if err == nil {
		err = provider.Claims(e)
	}
	if err != nil {
		return ctx, nil, fmt.Errorf("could not read the configuration of the provider %s: %w. Check that it runs, and that this is exactly its issuer", p.opts.Issuer, p.describe(err))
	}
	e.verifier = provider.Verifier(&oidc.Config{ClientID: p.opts.ClientID})
	e.config = oauth2.Config{
		ClientID: p.opts.ClientID, ClientSecret: p.opts.ClientSecret, RedirectURL: p.opts.RedirectURL,
		Endpoint: provider.Endpoint(), Scopes: e.scopesFor(p.opts.Scopes),
	}
	// The library would find out by trying, and so send a refused code twice.
	e.config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	if p.opts.ClientSecret != "" && (len(e.AuthMethods) == 0 || slices.Contains(e.AuthMethods, "client_secret_basic")) {
		e.config.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	}
	p.discovered.Store(e)
	return ctx, e, nil
}

// scopesFor returns the scopes to ask for. Google and Cognito refuse a login with offline_access, which
// they do not list. Other scopes stay, since providers do not list those of an API.
func (e *endpoints) scopesFor(wanted []string) []string {
	lacksOffline := len(e.Scopes) > 0 && !slices.Contains(e.Scopes, oidc.ScopeOfflineAccess)
	others := slices.DeleteFunc(slices.Clone(wanted), func(s string) bool {
		return s == oidc.ScopeOpenID || s == oidc.ScopeOfflineAccess && lacksOffline
	})
	return append([]string{oidc.ScopeOpenID}, others...)
}

// describe returns an error of the libraries as one short line. A provider may repeat the secrets of
// a request in its response, so these are removed.
func (p *Provider) describe(err error, secrets ...string) error {
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		text := fmt.Sprintf("it answers %s %s %s", refusal.Response.Status, refusal.ErrorCode, refusal.ErrorDescription)
		return p.describeText(refusal.ErrorCode, strings.TrimSpace(text), secrets...)
	}
	return p.describeText("", err.Error(), secrets...)
}

// describeText is describe for the text of a failure. code is its error code in OAuth, or "".
func (p *Provider) describeText(code, text string, secrets ...string) error {
	for _, secret := range append(secrets, p.opts.ClientSecret) {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[hidden]")
		}
	}
	text = text[:min(len(text), maxErrorBytes)]
	if code == "invalid_scope" {
		text += "; the scopes are " + strings.Join(p.opts.Scopes, ",") + ", from --scopes or console.oidc.scopes"
	}
	return errors.New(escape.Line(text))
}

// authOptions returns the parameters for a request that begins a login.
func (p *Provider) authOptions() (list []oauth2.AuthCodeOption) {
	for name := range p.parameters {
		list = append(list, oauth2.SetAuthURLParam(name, p.parameters.Get(name)))
	}
	return list
}

// tokenOptions returns those that a request for a token must repeat (RFC 8707).
func (p *Provider) tokenOptions() []oauth2.AuthCodeOption {
	if !p.parameters.Has("resource") {
		return nil
	}
	return []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("resource", p.parameters.Get("resource"))}
}
