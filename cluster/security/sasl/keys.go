package sasl

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	maxKeySetBytes = 1 << 20
	fetchTimeout   = 10 * time.Second
	// minRefresh is the shortest time between a successful fetch and the next one, whatever the
	// settings and the clients want. A fetch that failed is repeated sooner.
	minRefresh = 10 * time.Second
	// maxKeysTried limits how many keys are tried for one token. If a token has no key id, many
	// keys of the issuer may fit.
	maxKeysTried = 8
)

// publicKey is a public key of the issuer. The signatures of tokens are verified with it.
type publicKey struct {
	id        string // "": none
	algorithm string // "": the key is for every algorithm that it fits
	key       jwt.VerificationKey
}

// keySet has the keys of a token issuer. They are fetched anew from time to time, and only from the
// address in the settings.
type keySet struct {
	address string // for errors, without the password
	fetch   func(context.Context) ([]byte, error)
	warn    func(error)
	worker  *background.Worker

	refreshInterval time.Duration // from a successful fetch to the next fetch
	retryBackoff    time.Duration // from the first failed fetch to the next fetch
	maxRetryBackoff time.Duration // the limit of that pause, which doubles after each further failure

	keys    atomic.Pointer[[]publicKey] // nil: no fetch has succeeded yet
	missing chan struct{}               // gets a value when a token names a key that is missing
	stop    context.CancelFunc          // ends run
	done    chan struct{}               // closed when run has ended
}

// openKeySet reads the settings, fetches the keys, and starts the goroutine that fetches them
// again. If the address is that of a file, and this file cannot be used, openKeySet returns an
// error. An issuer that cannot be reached is no error, since the broker must be able to start
// without it. The goroutine then tries again.
func openKeySet(settings Settings, options map[string]string, warn func(error), duties *background.TaskStatuses) (*keySet, error) {
	const prefix = "sasl.oauthbearer.jwks.endpoint."
	k := &keySet{warn: warn, missing: make(chan struct{}, 1), done: make(chan struct{})}
	for _, s := range []struct {
		name         string
		field        *time.Duration
		defaultValue time.Duration
		minimum      time.Duration
	}{
		{"refresh.ms", &k.refreshInterval, time.Hour, minRefresh},
		{"retry.backoff.ms", &k.retryBackoff, 100 * time.Millisecond, time.Millisecond},
		{"retry.backoff.max.ms", &k.maxRetryBackoff, 10 * time.Second, time.Millisecond},
	} {
		value, err := durationSetting(settings, prefix+s.name, s.defaultValue)
		if err != nil {
			return nil, err
		}
		*s.field = max(value, s.minimum)
	}
	address, err := url.Parse(settings(prefix + "url"))
	if err != nil {
		return nil, errors.New(prefix + "url is not a URL")
	}
	k.address = address.Redacted()
	switch {
	case address.Scheme == "file" && address.Path != "" && (address.Host == "" || address.Host == "localhost"):
		k.fetch = func(context.Context) ([]byte, error) { return readFile(address.Path) }
	case address.Scheme == "https" && address.Host != "":
		_, notes, err := keyClient(options, nil)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		for _, note := range notes {
			warn(errors.New("sasl.jaas.config: " + note))
		}
		k.fetch = func(ctx context.Context) ([]byte, error) {
			proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: address}) // nil if the variable is malformed
			return fetchKeys(ctx, options, address.String(), proxy)
		}
	default:
		return nil, fmt.Errorf("%surl=%s: want where the issuer's public keys are, as file:/PATH or https://HOST/PATH", prefix, k.address)
	}
	ctx, stop := context.WithCancel(context.Background())
	k.stop = stop
	k.worker = duties.Start(ctx, background.IssuerKeys, "")
	if err := k.load(ctx); err != nil && address.Scheme == "file" {
		stop()
		return nil, fmt.Errorf("%surl: %w", prefix, err)
	} else if err != nil {
		warn(err)
	}
	go k.run(ctx)
	return k, nil
}

func (k *keySet) close() {
	k.stop()
	<-k.done
}

// run fetches the keys after each refresh interval, and sooner if a token names a key that is
// missing. After a fetch that failed, it tries again with a growing pause.
func (k *keySet) run(ctx context.Context) {
	defer close(k.done)
	wait, retryWait := k.refreshInterval, k.retryBackoff
	if keys := k.keys.Load(); keys == nil || len(*keys) == 0 {
		wait, retryWait = retryWait, 2*retryWait
	}
	last := time.Now()
	for {
		timer := time.NewTimer(time.Until(last.Add(wait)))
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-k.missing:
			timer.Stop()
			// Clients can send any number of tokens that name an unknown key. So the keys are not
			// fetched before minRefresh is over.
			wait = min(wait, minRefresh)
			continue
		case <-timer.C:
		}
		err := k.load(ctx)
		last = time.Now()
		if err == nil {
			wait, retryWait = k.refreshInterval, k.retryBackoff
			continue
		}
		if ctx.Err() == nil {
			k.warn(err)
		}
		wait = retryWait
		retryWait = backoff.Double(retryWait, 0, k.maxRetryBackoff) // no jitter: the settings limit the rate
	}
}

// load fetches the keys once. If that fails, the keys of the last fetch stay in use. A set without
// a usable key is an error too, but it replaces the former keys: the issuer has withdrawn them.
func (k *keySet) load(ctx context.Context) (err error) {
	k.worker.Expect(2 * fetchTimeout) // through a proxy, and then without it
	defer k.worker.Rest()
	defer func() { k.worker.Report("", err) }()
	text, err := k.fetch(ctx)
	if err != nil {
		return fmt.Errorf("could not fetch the keys of the token issuer from %s: %w", k.address, err)
	}
	keys, err := parseKeySet(text)
	if err != nil {
		return fmt.Errorf("could not read the keys of the token issuer from %s: %w", k.address, err)
	}
	k.keys.Store(&keys)
	if len(keys) == 0 {
		return fmt.Errorf("none of the keys of the token issuer at %s is a public one that can check signatures, so all tokens are refused", k.address)
	}
	return nil
}

// findKeys returns the keys that have the given id and fit an algorithm, but at most maxKeysTried.
// If id is "", it returns keys with any id. If no key has the id, findKeys notifies the goroutine
// of run, which then fetches the keys soon.
func (k *keySet) findKeys(algorithm, id string) []jwt.VerificationKey {
	var out []jwt.VerificationKey
	known := false
	if keys := k.keys.Load(); keys != nil {
		for _, key := range *keys {
			if id != "" && key.id != id {
				continue
			}
			known = true
			if (key.algorithm == "" || key.algorithm == algorithm) && fits(key.key, algorithm) && len(out) < maxKeysTried {
				out = append(out, key.key)
			}
		}
	}
	if !known {
		select {
		case k.missing <- struct{}{}:
		default:
		}
	}
	return out
}

// fits reports whether a key is of the kind that an algorithm needs.
func fits(key jwt.VerificationKey, algorithm string) bool {
	switch key := key.(type) {
	case *rsa.PublicKey:
		return algorithm[0] == 'R' || algorithm[0] == 'P'
	case *ecdsa.PublicKey:
		return algorithm == map[int]string{256: "ES256", 384: "ES384", 521: "ES512"}[key.Curve.Params().BitSize]
	case ed25519.PublicKey:
		return algorithm == "EdDSA"
	}
	return false
}

// parseKeySet reads a JWK set (RFC 7517). It leaves out keys that cannot check signatures.
func parseKeySet(text []byte) ([]publicKey, error) {
	var set struct {
		Keys []map[string]any `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("it is no JWK set: %w", err)
	}
	if set.Keys == nil { // such as an error in JSON
		return nil, errors.New(`it is no JWK set: it has no list "keys"`)
	}
	var out []publicKey
	for _, fields := range set.Keys {
		field := func(name string) string { s, _ := fields[name].(string); return s }
		if use := field("use"); use != "" && use != "sig" {
			continue
		}
		if key := parseKey(field); key != nil {
			out = append(out, publicKey{id: field("kid"), algorithm: field("alg"), key: key})
		}
	}
	return out, nil
}

// parseKey returns the public key of a JWK (RFC 7518, section 6), or nil if the key is malformed or
// not supported. The function field returns a field of the JWK.
func parseKey(field func(string) string) jwt.VerificationKey {
	number := func(name string) []byte {
		b, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(field(name), "="))
		return b
	}
	switch field("kty") {
	case "RSA":
		n, e := new(big.Int).SetBytes(number("n")), new(big.Int).SetBytes(number("e"))
		// Smaller keys can be broken, and larger ones take long to check.
		if n.BitLen() < 2048 || n.BitLen() > 8192 || e.BitLen() < 2 || e.BitLen() > 31 || e.Bit(0) == 0 {
			return nil
		}
		return &rsa.PublicKey{N: n, E: int(e.Int64())}
	case "EC":
		curve := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[field("crv")]
		if curve == nil {
			return nil
		}
		size := (curve.Params().BitSize + 7) / 8
		x, y := number("x"), number("y")
		if len(x) > size || len(y) > size {
			return nil
		}
		point := make([]byte, 1+2*size) // the byte 4, then x and y
		point[0] = 4
		copy(point[1+size-len(x):], x)
		copy(point[1+2*size-len(y):], y)
		if key, err := ecdsa.ParseUncompressedPublicKey(curve, point); err == nil {
			return key
		}
	case "OKP":
		if x := number("x"); field("crv") == "Ed25519" && len(x) == ed25519.PublicKeySize {
			return ed25519.PublicKey(x)
		}
	}
	return nil
}

func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readLimited(f)
}

func readLimited(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxKeySetBytes+1))
	if err == nil && len(text) > maxKeySetBytes {
		err = fmt.Errorf("it is larger than %d bytes", maxKeySetBytes)
	}
	return text, err
}

// fetchKeys tries the proxy first, unless that is nil, and then a direct connection. A node may have
// HTTPS_PROXY only for its bucket, and an issuer that this proxy does not reach.
func fetchKeys(ctx context.Context, options map[string]string, address string, proxy *url.URL) ([]byte, error) {
	client, _, err := keyClient(options, proxy) // the files of the options may have changed
	if err != nil {
		return nil, err
	}
	text, err := fetchText(ctx, client, address)
	if err == nil || proxy == nil {
		return text, err
	}
	text, directErr := fetchKeys(ctx, options, address, nil)
	if directErr != nil {
		return nil, fmt.Errorf("through the proxy %s of HTTPS_PROXY: %w; and without it: %w", proxy.Host, err, directErr)
	}
	return text, nil
}

// keyClient returns an HTTP client that asks only the address in a request: it follows no
// redirects. The proxy may be nil. The parameter options has the options of the login module. Those
// with names such as ssl.truststore.location say which certificates the client trusts, and which
// certificate it sends. The notes are for the operator.
func keyClient(options map[string]string, proxy *url.URL) (client *http.Client, notes []string, err error) {
	settings := tlskeys.Settings{}
	for name, value := range options {
		if !strings.HasPrefix(name, "ssl.") {
			continue
		}
		k := config.Lookup(config.Broker, name)
		if k == nil {
			return nil, nil, fmt.Errorf("there is no setting %s", name)
		}
		if err := k.CheckFileValue(value); err != nil {
			return nil, nil, err
		}
		settings[name] = value
	}
	encryption, notes, err := tlskeys.ClientConfig(settings)
	if err != nil {
		return nil, nil, err
	}
	return &http.Client{
		Timeout:       fetchTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: encryption, TLSHandshakeTimeout: fetchTimeout, MaxResponseHeaderBytes: 64 << 10, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, notes, nil
}

func fetchText(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return nil, errors.New("the address is not valid")
	}
	response, err := client.Do(request)
	if err != nil {
		// The text of a url.Error has the URL in it, which may have a password. So only the cause
		// is returned.
		var withURL *url.Error
		if errors.As(err, &withURL) {
			err = withURL.Err
		}
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("want status 200, got %s", response.Status)
	}
	text, err := readLimited(response.Body)
	return bytes.TrimSpace(text), err
}
