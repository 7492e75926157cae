package clientlogin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
	clientsasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// tokenSource gets the tokens with which OAUTHBEARER logs in: from a file, or from an endpoint that
// takes a client's credentials (RFC 6749, section 4.4). All connections share a token.
type tokenSource struct {
	endpoint    *url.URL
	credentials clientcredentials.Config
	extensions  map[string]string // for the brokers (KIP-342)
	properties  map[string]string // of the client, if the endpoint is a file
	http        *http.Client
	now         func() time.Time

	mu      sync.Mutex // held while a token is fetched
	token   string
	renewAt time.Time // by the wall clock
}

// unknownTokenLifetime is assumed for a token if neither it nor its issuer says when it expires.
const unknownTokenLifetime = time.Minute

// TokenError is the reason why a client has no token.
type TokenError struct{ error }

// newTokenSource returns the source for a client's properties, and the options of its login module.
func newTokenSource(properties, login map[string]string) (*tokenSource, error) {
	endpoint, err := url.Parse(properties[endpointProperty])
	if err != nil || endpoint.Scheme != "file" && endpoint.Scheme != "http" && endpoint.Scheme != "https" {
		return nil, fmt.Errorf("%s=%s: want the URL where clients get their tokens, or file:///PATH of a file with a token", endpointProperty, properties[endpointProperty])
	}
	s := &tokenSource{endpoint: endpoint, extensions: tokenExtensions(login), now: time.Now, credentials: clientcredentials.Config{
		ClientID:     cmp.Or(properties["sasl.oauthbearer.client.credentials.client.id"], login["clientId"]),
		ClientSecret: cmp.Or(properties["sasl.oauthbearer.client.credentials.client.secret"], login["clientSecret"]),
		Scopes:       strings.Fields(cmp.Or(properties["sasl.oauthbearer.scope"], login["scope"])),
		TokenURL:     endpoint.String(), AuthStyle: oauth2.AuthStyleInHeader,
	}}
	forIssuer, err := issuerSettings(login)
	if err != nil {
		return nil, err
	}
	if endpoint.Scheme == "file" {
		s.properties = properties
		return s, nil
	}
	if s.credentials.ClientID == "" || s.credentials.ClientSecret == "" {
		return nil, errors.New("sasl.jaas.config: clientId or clientSecret is missing")
	}
	var config *tls.Config
	switch {
	case endpoint.Scheme != "https":
	case len(forIssuer) > 0:
		if config, _, err = tlskeys.ClientConfig(forIssuer); err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
	default:
		if config, err = tlskeys.IssuerConfig(properties, endpoint.Hostname()); err != nil {
			return nil, err
		}
	}
	s.http = &http.Client{Timeout: 10 * time.Second, Transport: jsonAnswers{requestlog.Transport(&http.Transport{TLSClientConfig: config, Proxy: http.ProxyFromEnvironment})}}
	return s, nil
}

// tokenExtensions returns the extensions among the options of a login module.
func tokenExtensions(login map[string]string) map[string]string {
	out := map[string]string{}
	for name, value := range login {
		if extension, ok := strings.CutPrefix(name, "extension_"); ok {
			out[extension] = value
		}
	}
	return out
}

// issuerSettings returns the settings for TLS among the options of a login module.
func issuerSettings(login map[string]string) (tlskeys.Settings, error) {
	out := tlskeys.Settings{}
	for name, value := range login {
		if !strings.HasPrefix(name, "ssl.") {
			continue
		}
		if !slices.Contains(Properties, name) && !slices.Contains(HarmlessTLSProperties, name) {
			return nil, fmt.Errorf("sasl.jaas.config: %s is not a property that kraftgo supports", name)
		}
		out[name] = value
	}
	return out, nil
}

// jsonAnswers marks every response as JSON. Kafka's client ignores the content type, and package
// oauth2 would read JSON that is sent as text/plain as a form.
type jsonAnswers struct{ http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (t jsonAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		response.Header.Set("Content-Type", "application/json")
	}
	return response, err
}

// auth returns a token for one login.
func (s *tokenSource) auth(ctx context.Context) (oauth.Auth, error) {
	token, err := s.currentToken(ctx)
	if err != nil {
		return oauth.Auth{}, TokenError{fmt.Errorf("get a token from %s: %w", s.endpoint.Redacted(), err)}
	}
	return oauth.Auth{Token: token, Extensions: s.extensions}, nil
}

func (s *tokenSource) currentToken(ctx context.Context) (string, error) {
	if s.endpoint.Scheme == "file" {
		return readTokenFile(ctx, s.endpoint.Path, s.properties)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now().Round(0)
	if now.Before(s.renewAt) {
		return s.token, nil
	}
	token, err := s.credentials.Token(context.WithValue(ctx, oauth2.HTTPClient, s.http))
	if refusal := (*oauth2.RetrieveError)(nil); errors.As(err, &refusal) { // its own text may have a whole web page
		return "", errors.New(strings.TrimSpace(fmt.Sprintf("it answers %s %s %s", refusal.Response.Status, refusal.ErrorCode, refusal.ErrorDescription)))
	}
	if err != nil {
		return "", err
	}
	// A session ends with its token, and the client logs in again shortly before that. It must get
	// a new token then. As in Kafka, a token is used for four fifths of its lifetime.
	s.token, s.renewAt = token.AccessToken, now.Add(tokenLifetime(token, now)/5*4)
	return s.token, nil
}

// tokenLifetime returns for how long a token is valid. Brokers go by its exp claim.
func tokenLifetime(token *oauth2.Token, now time.Time) time.Duration {
	claims := jwt.MapClaims{}
	if _, _, err := jwt.NewParser().ParseUnverified(token.AccessToken, claims); err == nil {
		if expires, _ := claims.GetExpirationTime(); expires != nil {
			return expires.Sub(now)
		}
	}
	if token.Expiry.IsZero() {
		return unknownTokenLifetime
	}
	return time.Until(token.Expiry)
}

// confirmingBearer is OAUTHBEARER with the last step of a refusal (RFC 7628, section 3.2.3). The
// client library leaves it out, and so never gets the error that says that the login has failed.
type confirmingBearer struct{ clientsasl.Mechanism }

// Authenticate implements [clientsasl.Mechanism].
func (m confirmingBearer) Authenticate(ctx context.Context, host string) (clientsasl.Session, []byte, error) {
	_, first, err := m.Mechanism.Authenticate(ctx, host)
	return m, first, err
}

// Challenge implements [clientsasl.Session]. A response that is not empty is a refusal.
func (confirmingBearer) Challenge(response []byte) (done bool, confirmation []byte, err error) {
	if len(response) == 0 {
		return true, nil, nil
	}
	return false, []byte{1}, nil
}
