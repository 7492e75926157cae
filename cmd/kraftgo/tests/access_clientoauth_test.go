package tests

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// startIssuer starts a token endpoint with TLS. Its unsigned tokens are valid for the given time.
// It returns the properties that name it, and a file with its certificate.
func startIssuer(t *testing.T, lifetime time.Duration) (properties map[string]string, certificate string) {
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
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
	return properties, commandtest.WriteFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})))
}

// If the token is refused, or cannot be had, the command says that, and not that no broker answers.
func TestCommandsSayWhyALoginWithATokenFails(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "sasl.enabled.mechanisms": "OAUTHBEARER", "connection.failed.authentication.delay.ms": "1",
		"sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
	})
	list := func(lifetime time.Duration, isTrusted bool) []string {
		properties, certificate := startIssuer(t, lifetime)
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config=a.OAuthBearerLoginModule required;\n"
		if isTrusted {
			properties["ssl.truststore.location"] = certificate
		}
		for name, value := range properties {
			text += name + "=" + value + "\n"
		}
		return []string{"topic", "list", "--command-config", commandtest.WriteFile(t, text)}
	}
	sh.Must(t, "", list(time.Hour, true)...)
	sh.Fails(t, 2, "the login is refused", list(-time.Hour, true)...)
	sh.Fails(t, 2, "could not log in: get a token from", list(time.Hour, false)...)
}
