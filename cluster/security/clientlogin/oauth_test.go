package clientlogin

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// startIssuer starts a token endpoint with TLS. Its unsigned tokens are valid for the given time.
// It returns the properties that name it, a file with its certificate, and the number of tokens.
func startIssuer(t *testing.T, lifetime time.Duration) (properties map[string]string, certificate string, issued *atomic.Int32) {
	issued = new(atomic.Int32)
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		issued.Add(1)
		token, _ := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"sub": "shop", "exp": time.Now().Add(lifetime).Unix()}).SignedString(jwt.UnsafeAllowNoneSignatureType)
		fmt.Fprintf(w, `{"access_token":%q}`, token)
	}))
	issuer.Config.ErrorLog = log.New(io.Discard, "", 0)
	issuer.StartTLS()
	t.Cleanup(issuer.Close)
	properties = map[string]string{
		"sasl.oauthbearer.token.endpoint.url":           issuer.URL,
		"sasl.oauthbearer.client.credentials.client.id": "shop", "sasl.oauthbearer.client.credentials.client.secret": "s",
	}
	return properties, writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))), issued
}

func TestWhichAuthoritiesAreTrustedForTheIssuer(t *testing.T) {
	properties, right, _ := startIssuer(t, time.Hour)
	other := writeFile(t, string(newAuthority(t).CertificatePEM()))
	for _, c := range []struct {
		forBrokers, inJAAS string
		want               bool
	}{{"", "", false}, {right, "", true}, {other, "", false}, {other, right, true}, {right, other, false}} {
		properties["ssl.truststore.location"] = c.forBrokers
		login := map[string]string{}
		if c.inJAAS != "" {
			login["ssl.truststore.location"] = c.inJAAS
		}
		source, err := newTokenSource(properties, login)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := source.auth(t.Context()); (err == nil) != c.want {
			t.Errorf("%+v, where %s is the issuer's: got the error %v", c, right, err)
		}
	}
}

func TestLoginsShareATokenWhileItIsFresh(t *testing.T) {
	properties, certificate, issued := startIssuer(t, time.Hour)
	source, err := newTokenSource(properties, map[string]string{"ssl.truststore.location": certificate, "extension_logicalCluster": "c1"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		passed time.Duration
		want   int32
	}{{0, 1}, {0, 1}, {40 * time.Minute, 1}, {50 * time.Minute, 2}} {
		source.now = func() time.Time { return time.Now().Add(c.passed) }
		auth, err := source.auth(t.Context())
		if err != nil || issued.Load() != c.want || auth.Extensions["logicalCluster"] != "c1" {
			t.Errorf("after %s: %d tokens were fetched, with the extensions %v and the error %v; want %d, with the extension", c.passed, issued.Load(), auth.Extensions, err, c.want)
		}
	}
}
