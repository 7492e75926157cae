package clientlogin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
)

// A client gets its token from a file, or from an endpoint to which it sends its id and secret.
// Errors name the cause, and no secret.
func TestTokensForLogins(t *testing.T) {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if r.FormValue("grant_type") != "client_credentials" || id != "shop" || secret != "s%26cret" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"error":"invalid_client"}`)
			return
		}
		fmt.Fprintf(w, `{"access_token":"token for %s","token_type":"bearer"}`, r.FormValue("scope"))
	}))
	defer endpoint.Close()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("token in a file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
	for _, c := range []struct{ url, login, token, fault string }{
		{endpoint.URL, ` clientId="shop" clientSecret="s&cret" scope="orders"`, "token for orders", ""},
		{endpoint.URL, ` clientId="shop" clientSecret="wrong"`, "", "invalid_client"},
		{endpoint.URL, ` clientId="shop"`, "", "clientSecret is missing"},
		{"file://" + file, "", "token in a file", ""},
		{"file://" + file + "x", "", "", "no such file"},
		{"", "", "", "want the URL where clients get their tokens"},
	} {
		properties := map[string]string{"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": c.url, "sasl.jaas.config": module + c.login + ";"}
		_, err := saslOption(properties, false)
		token := ""
		if err == nil {
			source, sourceErr := newTokenSource(properties, loginOptions(t, properties["sasl.jaas.config"]))
			if err = sourceErr; err == nil {
				auth, authErr := source.auth(t.Context())
				token, err = auth.Token, authErr
			}
		}
		// In the second case, the secret is the word "wrong". No error may contain it.
		if token != c.token || (err == nil) != (c.fault == "") || err != nil && (!strings.Contains(err.Error(), c.fault) || strings.Contains(err.Error(), "wrong")) {
			t.Errorf("%s%s: got the token %q and error %v; want %q and an error with %q, without the secret", c.url, c.login, token, err, c.token, c.fault)
		}
	}
}

func loginOptions(t *testing.T, text string) map[string]string {
	t.Helper()
	login, err := sasl.ParseJAAS(text)
	if err != nil {
		t.Fatal(err)
	}
	return login.Options
}
