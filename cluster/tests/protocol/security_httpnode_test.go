package protocol

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// endpointNode is the node of a [endpointCase], with the clients that try its doors.
type endpointNode struct {
	*kraftgotest.Node
	endpointCase
	t            *testing.T
	addresses    []string // of its listeners
	sharedPort   string   // of another node, which passes clients to the first listener; "": that has no TLS
	adminURL     string
	roots        *x509.CertPool
	certificates map[string]tls.Certificate
}

type endpointLogin struct{ secret, certificate string }

const doorPassword = "green-tea-kettle"

var doorListenerNames = []string{"ONE", "TWO"}

func (n *endpointNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *endpointNode) writeFile(content []byte) string {
	name := filepath.Join(n.t.TempDir(), "file")
	n.check(os.WriteFile(name, content, 0o600))
	return name
}

// startDoors starts two nodes. The first has an open listener too, at which the users are made.
func startDoors(t *testing.T, c endpointCase) *endpointNode {
	n := &endpointNode{endpointCase: c, t: t, roots: x509.NewCertPool(), certificates: map[string]tls.Certificate{}}
	settings := n.newSettings()
	settings["listeners"] = "PLAINTEXT://" + port.Reserve(t) + "," + n.reserveListeners()
	if strings.HasSuffix(c.listeners[0].protocol, "SSL") {
		settings["advertised.domain"] = "ONE://kafka.test:443"
		n.sharedPort = n.addresses[0]
	}
	first := kraftgotest.Start(t, settings)
	admin := operate.NewClient(nodetest.Client(t, first))
	for user, mechanism := range map[string]string{"sha256": access.ScramSHA256, "sha512": access.ScramSHA512} {
		n.check(access.SetPassword(nodetest.Context(t), admin, user, doorPassword, access.Credential{Mechanism: mechanism, Iterations: access.MinIterations}))
	}
	n.Node = first.Join(map[string]string{"listeners": n.reserveListeners()})
	scheme, _, _ := strings.Cut(n.Registry(), "://")
	n.adminURL = scheme + "://" + n.Admin()
	return n
}

func (n *endpointNode) reserveListeners() string {
	var list []string
	n.addresses = nil
	for i := range n.listeners {
		n.addresses = append(n.addresses, port.Reserve(n.t))
		list = append(list, doorListenerNames[i]+"://"+n.addresses[i])
	}
	return strings.Join(list, ",")
}

func (n *endpointNode) newSettings() map[string]string {
	authorities := []*tlskeys.Authority{n.newAuthority("a"), n.newAuthority("b")}
	own, err := authorities[0].IssueNode("node", []string{"127.0.0.1", "*.kafka.test"}, time.Hour)
	n.check(err)
	n.roots.AppendCertsFromPEM(authorities[0].CertificatePEM())
	keys := keytab.New()
	n.check(keys.AddEntry("kafka/node", "TEST", doorPassword, time.Now(), 1, etypeID.AES256_CTS_HMAC_SHA1_96))
	keyBytes, err := keys.Marshal()
	n.check(err)
	settings := map[string]string{
		"admin.security.protocol": "SASL_SSL", "ssl.keystore.location": n.writeFile(own.PEM()), "connection.failed.authentication.delay.ms": "1",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT", "sasl.kerberos.service.name": "kafka",
		"cluster.secret.file": n.writeFile([]byte(strings.Repeat("secret", 8))),
	}
	for i, l := range n.listeners {
		settings["listener.security.protocol.map"] += "," + doorListenerNames[i] + ":" + l.protocol
		for name, value := range map[string]string{
			"ssl.client.auth":         cmp.Or(l.clientAuth, "none"),
			"ssl.truststore.location": n.writeFile(authorities[i].CertificatePEM()),
			"sasl.enabled.mechanisms": cmp.Or(l.mechanisms, "PLAIN"),
			"plain.sasl.jaas.config":  fmt.Sprintf("PlainLoginModule required user_jaas=%q;", doorPassword),
			"gssapi.sasl.jaas.config": fmt.Sprintf(`Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal="kafka/node@TEST";`, n.writeFile(keyBytes)),

			"oauthbearer.sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
		} {
			settings["listener.name."+strings.ToLower(doorListenerNames[i])+"."+name] = value
		}
	}
	maps.Copy(settings, n.settings)
	return settings
}

// newAuthority also issues the certificate of a client.
func (n *endpointNode) newAuthority(name string) *tlskeys.Authority {
	authority, err := tlskeys.NewAuthority(time.Hour)
	n.check(err)
	user, err := authority.IssueUser("carol", time.Hour)
	n.check(err)
	n.certificates[name], err = tls.X509KeyPair(user.PEM(), user.PEM())
	n.check(err)
	return authority
}

// tlsOf returns a configuration that shows the login's certificate, whichever authorities the node names.
func (n *endpointNode) tlsOf(l endpointLogin) *tls.Config {
	certificate := n.certificates[l.certificate]
	return &tls.Config{RootCAs: n.roots, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }}
}

func (n *endpointNode) secretsOf(l endpointLogin) (user, password, token string) {
	switch l.secret {
	case "", "none":
		return "", "", ""
	case "wrong":
		return "sha512", "guess", ""
	case "token":
		return "", "", tokenOf(n.t, "dave")
	case "expired":
		token, err := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"sub": "dave", "exp": 1}).SignedString(jwt.UnsafeAllowNoneSignatureType)
		n.check(err)
		return "", "", token
	}
	return l.secret, doorPassword, ""
}

func (n *endpointNode) listenersTake(l endpointLogin) bool {
	for i, listener := range n.listeners {
		if n.kafkaTakes(l, listener, n.addresses[i]) {
			return true
		}
	}
	return false
}

func (n *endpointNode) sharedPortTakes(l endpointLogin) bool {
	return n.kafkaTakes(l, n.listeners[0], n.sharedPort)
}

// kafkaTakes tries a login with each mechanism that can carry it.
func (n *endpointNode) kafkaTakes(l endpointLogin, listener endpointListener, address string) bool {
	mechanisms := []sasl.Mechanism{nil}
	if user, password, token := n.secretsOf(l); token != "" {
		mechanisms = []sasl.Mechanism{oauth.Auth{Token: token}.AsMechanism()}
	} else if user != "" {
		stored := scram.Auth{User: user, Pass: password}
		mechanisms = []sasl.Mechanism{plain.Auth{User: user, Pass: password}.AsMechanism(), stored.AsSha256Mechanism(), stored.AsSha512Mechanism()}
	}
	for _, m := range mechanisms {
		options := []kgo.Opt{kgo.SeedBrokers(address), kgo.RequestRetries(0), kgo.DisableClientMetrics()}
		if m != nil {
			options = append(options, kgo.SASL(m))
		}
		if strings.HasSuffix(listener.protocol, "SSL") {
			config := n.tlsOf(l)
			config.ServerName = fmt.Sprintf("broker-%d.kafka.test", n.Broker())
			options = append(options, kgo.DialTLSConfig(config))
		}
		client, err := kgo.NewClient(options...)
		n.check(err)
		_, err = client.SeedBrokers()[0].Request(n.t.Context(), kmsg.NewPtrMetadataRequest())
		client.Close()
		if err == nil {
			return true
		}
	}
	return false
}

func (n *endpointNode) newRequest(method, url, form string) *http.Request {
	r, err := http.NewRequestWithContext(n.t.Context(), method, url, strings.NewReader(form))
	n.check(err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return r
}

func (n *endpointNode) send(l endpointLogin, r *http.Request) (_ *http.Response, body string) {
	if user, password, token := n.secretsOf(l); token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	} else if user != "" {
		r.SetBasicAuth(user, password)
	}
	response, err := (&http.Transport{TLSClientConfig: n.tlsOf(l), DisableKeepAlives: true}).RoundTrip(r)
	n.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	n.check(err)
	return response, string(text)
}

func (n *endpointNode) takes(l endpointLogin, url string) bool {
	response, text := n.send(l, n.newRequest("GET", url, ""))
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusUnauthorized {
		n.t.Errorf("%s with %v: got %s, %q; want 200 or 401", url, l, response.Status, text)
	}
	return response.StatusCode == http.StatusOK
}

func (n *endpointNode) consoleTakes(l endpointLogin) bool {
	user, password, token := n.secretsOf(l)
	response, _ := n.send(l, n.newRequest("POST", n.adminURL+"/login", url.Values{"user": {user}, "password": {password}, "token": {token}}.Encode()))
	page := n.newRequest("GET", n.adminURL+"/change/create-topic", "")
	for _, cookie := range response.Cookies() {
		page.AddCookie(cookie)
	}
	response, _ = n.send(l, page)
	return response.StatusCode == http.StatusOK
}
