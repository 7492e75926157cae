// Package logintest has the files, properties and token issuer for the tests of package clientlogin, with and without a node.
package logintest

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func WriteFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// ParseProperties reads NAME=VALUE|NAME=VALUE.
func ParseProperties(text string) map[string]string {
	out := map[string]string{}
	for line := range strings.SplitSeq(text, "|") {
		name, value, _ := strings.Cut(line, "=")
		out[name] = value
	}
	return out
}

// StartIssuer starts a token endpoint with TLS. Its unsigned tokens are valid for the given time.
// It returns the properties that name it, a file with its certificate, and the number of tokens.
func StartIssuer(t *testing.T, lifetime time.Duration) (properties map[string]string, certificate string, issued *atomic.Int32) {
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
	return properties, WriteFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))), issued
}

// Send returns portable properties as a broker gets them, and removes the files that they were made of.
// makePortable is clientlogin.Portable, which this package cannot import since its tests import this one.
func Send(t *testing.T, makePortable func(map[string]string) (map[string]string, []string, error), properties map[string]string, files ...string) (portable map[string]string, notes string) {
	t.Helper()
	made, list, err := makePortable(properties)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(made)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil || strings.Contains(string(text), filepath.Dir(file)) {
			t.Fatalf("remove %s: %v; want no error, and no such path in %s", file, err, text)
		}
	}
	if err := json.Unmarshal(text, &portable); err != nil || portable == nil {
		t.Fatalf("got %s and the error %v, want a map", text, err)
	}
	return portable, strings.Join(list, "\n")
}
