package props

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Kafka's client properties become options of the client library. Wrong ones are refused, with an
// error that has no password in it.
func TestClientProperties(t *testing.T) {
	t.Parallel()
	key, certificate := selfSigned(t)
	store := filepath.Join(t.TempDir(), "store.pem")
	if err := os.WriteFile(store, append(append([]byte{}, key...), certificate...), 0o600); err != nil {
		t.Fatal(err)
	}
	// All users can read the private key now, so ClientOptions has to warn about that.
	if err := os.Chmod(store, 0o644); err != nil {
		t.Fatal(err)
	}
	const javaStore = "../../../../cluster/security/tlskeys/testdata/stores/java.p12"
	var warnings strings.Builder
	const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";`
	for _, good := range []map[string]string{
		{},
		{"security.protocol": "plaintext", "request.timeout.ms": "5", "client.id": "x", "client.rack": "r"},
		{"acks": "all", "group.id": "g", "enable.auto.commit": "false", "transactional.id": "t", "schema.registry.url": "http://localhost:8081"},
		{"security.protocol": "SSL", "ssl.truststore.location": store, "ssl.truststore.type": "PEM", "ssl.keystore.location": store},
		{"security.protocol": "SSL", "ssl.enabled.protocols": "TLSv1.3", "ssl.endpoint.identification.algorithm": ""},
		{"security.protocol": "SSL", "ssl.keystore.key": string(key), "ssl.keystore.certificate.chain": strings.ReplaceAll(string(certificate), "\n", `\n`)},
		{"security.protocol": "SSL", "ssl.keystore.key": string(key), "ssl.keystore.certificate.chain": strings.ReplaceAll(string(certificate), "\n", " ")},
		{"security.protocol": "SSL", "ssl.keystore.location": javaStore, "ssl.keystore.password": "secret1", "ssl.truststore.location": javaStore, "ssl.truststore.password": "secret1"},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": login},
		{"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": strings.ReplaceAll(strings.ReplaceAll(login, "plain.Plain", "scram.Scram"), `"`, `'`)},
	} {
		options, err := ClientOptions(good, &warnings)
		if err == nil {
			var client *kgo.Client
			if client, err = kgo.NewClient(options...); err == nil {
				client.Close()
			}
		}
		if err != nil {
			t.Errorf("%v: got the error %v, want none", good, err)
		}
	}
	if want := "kraftgo: every user of this machine can read the private key in " + store; !strings.Contains(warnings.String(), want) {
		t.Errorf("warnings %q, want %q", warnings.String(), want)
	}
	for _, c := range []struct{ properties, want string }{
		{"bootstrap.server=h:1", "did you mean bootstrap.servers"},
		{"security.protcol=SSL", "security.protcol is not a property"},
		{"sasl.client.callback.handler.class=x", "sasl.client.callback.handler.class"},
		{"security.protocol=TLS", "security.protocol=TLS"},
		{"security.protocol=SSL|ssl.keystore.location=" + javaStore, "set ssl.keystore.password"},
		{"security.protocol=SSL|ssl.keystore.location=" + javaStore + "|ssl.keystore.password=secret", "ssl.keystore.password does not open the store"},
		{"security.protocol=SSL|ssl.truststore.location=/nothing/such", "/nothing/such"},
		{"security.protocol=SSL|ssl.truststore.certificates=x", "no PEM certificate"},
		{"security.protocol=SSL|ssl.keystore.certificate.chain=x", "ssl.keystore.key is missing"},
		{"security.protocol=SSL|ssl.enabled.protocols=SSLv3", "SSLv3"},
		{"security.protocol=SSL|ssl.endpoint.identification.algorithm=ldaps", "ldaps"},
		{"security.protocol=SASL_SSL", "sasl.mechanism is missing"},
		{"security.protocol=SASL_SSL|sasl.mechanism=CRAM-MD5", "CRAM-MD5"},
		{"security.protocol=SASL_SSL|sasl.mechanism=PLAIN", "sasl.jaas.config"},
		{"security.protocol=SASL_SSL|sasl.mechanism=SCRAM-SHA-256|sasl.jaas.config=" + login, "does not go with"},
		{"security.protocol=SASL_SSL|sasl.mechanism=PLAIN|sasl.jaas.config=a.PlainLoginModule required username=\"a\";", "password is missing"},
		{"security.protocol=SASL_SSL|sasl.mechanism=PLAIN|sasl.jaas.config=a.PlainLoginModule required username=\"a\" password=\"secret", "closing quote"},
		{"security.protocol=SASL_SSL|sasl.mechanism=PLAIN|sasl.jaas.config=a.PlainLoginModule required username=a password=secret", "semicolon"},
	} {
		properties := map[string]string{}
		for _, line := range strings.Split(c.properties, "|") {
			name, value, _ := strings.Cut(line, "=")
			properties[name] = value
		}
		_, err := ClientOptions(properties, io.Discard)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got the error %v, want one with %q and without the password", c.properties, err, c.want)
		}
	}
}

// selfSigned returns a private key and a certificate for it, in PEM.
func selfSigned(t *testing.T) (key, certificate []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	coded, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: coded}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// writeFile is commandtest.WriteFile, whose package would link a node into these tests.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "moves.json")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
