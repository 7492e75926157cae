package sasl

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/storage/base/background"
)

// jwk returns a public key as an issuer publishes it.
func jwk(t *testing.T, id string, key crypto.PublicKey) map[string]string {
	t.Helper()
	text := base64.RawURLEncoding.EncodeToString
	switch key := key.(type) {
	case *rsa.PublicKey:
		return map[string]string{"kty": "RSA", "kid": id, "n": text(key.N.Bytes()), "e": text(big.NewInt(int64(key.E)).Bytes())}
	case *ecdsa.PublicKey:
		point, err := key.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		half := len(point) / 2
		return map[string]string{"kty": "EC", "kid": id, "crv": key.Curve.Params().Name, "x": text(point[1 : 1+half]), "y": text(point[1+half:])}
	case ed25519.PublicKey:
		return map[string]string{"kty": "OKP", "kid": id, "crv": "Ed25519", "x": text(key)}
	}
	t.Fatalf("got a key of type %T, want RSA, ECDSA or Ed25519", key)
	return nil
}

func keySetOf(t *testing.T, keys ...map[string]string) []byte {
	t.Helper()
	text, err := json.Marshal(map[string]any{"keys": keys})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A token is accepted if it was signed with a key of the issuer, and this key fits the algorithm.
// If the token has a key id, it must be the id of this key.
func TestTokensOfEveryAlgorithm(t *testing.T) {
	small := must(rsa.GenerateKey(rand.Reader, 1024))
	large := must(rsa.GenerateKey(rand.Reader, 2048))
	p256 := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	p384 := must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	p521 := must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	encrypts := jwk(t, "encrypts", large.Public())
	encrypts["use"] = "enc"
	only256 := jwk(t, "only256", large.Public())
	only256["alg"] = "RS256"
	keys, err := parseKeySet(keySetOf(t, jwk(t, "small", small.Public()), jwk(t, "large", large.Public()), jwk(t, "p256", p256.Public()),
		jwk(t, "p384", p384.Public()), jwk(t, "p521", p521.Public()), jwk(t, "edwards", edwards.Public()), encrypts, only256,
		map[string]string{"kty": "oct", "kid": "symmetric", "k": "Z3Vlc3M"}, map[string]string{"kty": "EC", "kid": "odd", "crv": "P-256", "x": "AQ", "y": "AQ"}))
	if err != nil || len(keys) != 6 {
		t.Fatalf("got %d keys and error %v, want 6: all but small, encrypts, symmetric and odd", len(keys), err)
	}
	set := &keySet{missing: make(chan struct{}, 1)}
	set.keys.Store(&keys)
	settings := map[string]string{"sasl.oauthbearer.allow.unverified.audience": "true", "sasl.oauthbearer.allow.unverified.issuer": "true"}
	check, err := signedCheck(func(name string) string { return settings[name] }, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	check.findKeys = set.findKeys
	for _, c := range []struct {
		algorithm, id string
		key           any
		accepted      bool
	}{
		{"RS256", "large", large, true}, {"RS384", "large", large, true}, {"RS512", "large", large, true},
		{"PS256", "large", large, true}, {"PS384", "large", large, true}, {"PS512", "large", large, true},
		{"ES256", "p256", p256, true}, {"ES384", "p384", p384, true}, {"ES512", "p521", p521, true},
		{"EdDSA", "edwards", edwards, true}, {"EdDSA", "", edwards, true}, {"RS256", "", large, true},
		{"RS256", "only256", large, true}, {"PS256", "only256", large, false},
		{"RS256", "small", small, false}, {"RS256", "encrypts", large, false}, {"RS256", "p256", large, false}, {"ES256", "large", p256, false},
		{"HS256", "symmetric", []byte("guess"), false},
		// A known attack: the client signs with a public key, as if it were a symmetric one.
		{"HS256", "large", large.N.Bytes(), false}, {"HS256", "", must(p256.PublicKey.Bytes()), false},
		{"none", "large", jwt.UnsafeAllowNoneSignatureType, false},
	} {
		token := jwt.NewWithClaims(jwt.GetSigningMethod(c.algorithm), jwt.MapClaims{"sub": "alice", "iat": time.Now().Unix(), "exp": time.Now().Unix() + 60})
		if c.id != "" {
			token.Header["kid"] = c.id
		}
		text, err := token.SignedString(c.key)
		if err != nil {
			t.Fatal(err)
		}
		id, refusal := check.verify(text)
		user := id.Principal.Name
		if (refusal == nil) != c.accepted || c.accepted != (user == "alice") {
			t.Errorf("%s with key %q: got %q and refusal %+v, want accepted %v", c.algorithm, c.id, user, refusal, c.accepted)
		}
	}
}

// Keys come only from the address in the settings, over TLS that is verified. Redirects are not
// followed. The issuer is a server of this test on the loopback address.
func TestKeysComeFromOneAddress(t *testing.T) {
	var otherRequests atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { otherRequests.Add(1) }))
	defer other.Close()
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/keys":
			fmt.Fprint(w, issuerKeySet())
		case "/moved":
			http.Redirect(w, r, other.URL, http.StatusFound)
		case "/large":
			w.Write(make([]byte, maxKeySetBytes+1))
		default:
			http.NotFound(w, r)
		}
	}))
	// The server would log the failed handshake of the client that does not trust the issuer.
	issuer.Config.ErrorLog = log.New(io.Discard, "", 0)
	issuer.StartTLS()
	defer issuer.Close()
	trust := map[string]string{"ssl.truststore.certificates": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))}
	trustFile := filepath.Join(t.TempDir(), "issuer.pem")
	if err := os.WriteFile(trustFile, []byte(trust["ssl.truststore.certificates"]), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path    string
		options map[string]string
		want    string // a part of the warning; "": there is none, and the keys are found
	}{
		{"/keys", trust, ""},
		{"/keys", map[string]string{"ssl.truststore.location": trustFile, "ssl.enabled.protocols": "TLSv1.3"}, ""},
		{"/keys", nil, "certificate"},
		{"/moved", trust, "302"},
		{"/missing", trust, "404"},
		{"/large", trust, "larger than"},
	} {
		var warnings []string
		board := background.NewTaskStatuses()
		board.SetLimits(background.Limits{})
		keys, err := openKeySet(func(name string) string {
			return map[string]string{
				"sasl.oauthbearer.jwks.endpoint.url":                  strings.Replace(issuer.URL, "//", "//user:secret@", 1) + c.path,
				"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms":     "3600000",
				"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "3600000",
			}[name]
		}, c.options, func(err error) { warnings = append(warnings, err.Error()) }, board)
		if err != nil {
			t.Fatalf("%s: %v", c.path, err)
		}
		if got := board.Statuses()[0].Failing; (got.Count == 0) != (c.want == "") || strings.Contains(got.Example, "secret") {
			t.Errorf("%s: the duty has the failure %+v, want %q", c.path, got, c.want)
		}
		found := len(keys.findKeys("ES256", "issuer"))
		keys.close()
		all := strings.Join(warnings, "\n")
		if (found == 1) != (c.want == "") || !strings.Contains(all, c.want) || c.want == "" && all != "" || strings.Contains(all, "secret") {
			t.Errorf("%s: got %d keys and the warnings %q, want %q", c.path, found, all, c.want)
		}
	}
	if n := otherRequests.Load(); n != 0 {
		t.Errorf("another address got %d requests, want none", n)
	}
}

func TestKeysAreFetchedWhenDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // guards the variables below
		start := time.Now()
		var fetches []time.Duration // the times of the fetches since the last call of expect
		var fetchErr error
		warnings := 0
		k := &keySet{
			warn: func(error) { mu.Lock(); defer mu.Unlock(); warnings++ }, refreshInterval: time.Hour, retryBackoff: time.Second, maxRetryBackoff: 4 * time.Second,
			missing: make(chan struct{}, 1), done: make(chan struct{}),
			fetch: func(context.Context) ([]byte, error) {
				mu.Lock()
				defer mu.Unlock()
				fetches = append(fetches, time.Since(start))
				return []byte(issuerKeySet()), fetchErr
			},
		}
		ctx, stop := context.WithCancel(context.Background())
		k.stop = stop
		// expect checks when the keys were fetched since the last call of expect. The wanted times
		// count from that call, too.
		expect := func(what string, want ...time.Duration) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if fmt.Sprint(fetches) != fmt.Sprint(want) {
				t.Fatalf("%s: fetched at %v, want %v", what, fetches, want)
			}
			fetches, start = nil, time.Now()
		}
		sleep := func(d time.Duration) { <-time.After(d) }
		if err := k.load(ctx); err != nil {
			t.Fatal(err)
		}
		go k.run(ctx)
		expect("at the start", 0)
		sleep(time.Hour + time.Second)
		expect("after the refresh time", time.Hour)
		// A hundred tokens that name a missing key cause one fetch, and not sooner than minRefresh
		// after the last fetch, which was a second ago.
		for range 100 {
			k.findKeys("ES256", "missing")
			synctest.Wait()
		}
		sleep(time.Minute)
		expect("for a missing key", minRefresh-time.Second)
		mu.Lock()
		fetchErr = errors.New("the issuer is down")
		mu.Unlock()
		sleep(time.Hour)
		k.close()
		if warnings == 0 || len(k.findKeys("ES256", "issuer")) != 1 {
			t.Errorf("got %d warnings and %d keys, want some warnings and the old key still in use", warnings, len(k.findKeys("ES256", "issuer")))
		}
		gap := fetches[len(fetches)-1] - fetches[len(fetches)-2]
		if gap != 4*time.Second {
			t.Errorf("after many failures there are %v between two fetches, want the longest backoff of 4s", gap)
		}
	})
}

// A set that the issuer publishes replaces the former one, even if it has no usable key. An answer
// that is no set changes nothing.
func TestWithdrawnKeysAreNotUsed(t *testing.T) {
	for answer, wantKeys := range map[string]int{
		`{"keys":[]}`: 0, `{"keys":[{"kty":"oct","k":"AA"}]}`: 0,
		`{"error":"maintenance"}`: 1, `{"keys":null}`: 1, `<html>`: 1, ``: 1,
	} {
		text := issuerKeySet()
		k := &keySet{fetch: func(context.Context) ([]byte, error) { return []byte(text), nil }}
		if err := k.load(t.Context()); err != nil {
			t.Fatal(err)
		}
		text = answer
		if err := k.load(t.Context()); err == nil {
			t.Errorf("%s: got no error, want one for the operator", answer)
		}
		if got := len(k.findKeys("ES256", "issuer")); got != wantKeys {
			t.Errorf("after %s, %d keys are in use, want %d", answer, got, wantKeys)
		}
	}
}

func TestKeysComeThroughAProxyOrDirectly(t *testing.T) {
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "keys") }))
	defer issuer.Close()
	trust := map[string]string{"ssl.truststore.certificates": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))}
	refusing := httptest.NewServer(http.NotFoundHandler())
	defer refusing.Close()
	tunnel := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		to := must(net.Dial("tcp", issuer.Listener.Addr().String()))
		defer to.Close()
		from, _, _ := http.NewResponseController(w).Hijack()
		defer from.Close()
		fmt.Fprint(from, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(from, to)
		io.Copy(to, from)
	}))
	defer tunnel.Close()
	onlyByTunnel := strings.Replace(refusing.URL, "http:", "https:", 1)
	for _, c := range []struct{ address, proxy, want string }{
		{onlyByTunnel, tunnel.URL, "keys <nil>"},
		{issuer.URL, refusing.URL, "keys <nil>"},
		{onlyByTunnel, refusing.URL, "HTTPS_PROXY: Not Found; and without it: "},
	} {
		proxy := must(url.Parse(c.proxy))
		proxy.User = url.UserPassword("user", "secret")
		text, err := fetchKeys(t.Context(), trust, c.address, proxy)
		if got := fmt.Sprintf("%s %v", text, err); !strings.Contains(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%s through %s: got %q, want %q and no password", c.address, c.proxy, got, c.want)
		}
	}
}
