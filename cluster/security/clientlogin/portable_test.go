package clientlogin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newAuthority(*testing.T) *tlskeys.Authority { return must(tlskeys.NewAuthority(time.Hour)) }

// parseProperties reads NAME=VALUE|NAME=VALUE.
func parseProperties(text string) map[string]string {
	out := map[string]string{}
	for line := range strings.SplitSeq(text, "|") {
		name, value, _ := strings.Cut(line, "=")
		out[name] = value
	}
	return out
}

// send returns portable properties as a broker gets them, and removes the files that they were made of.
func send(t *testing.T, properties map[string]string, files ...string) (portable map[string]string, notes string) {
	t.Helper()
	made, list, err := Portable(properties)
	if err != nil {
		t.Fatal(err)
	}
	text := must(json.Marshal(made))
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

func logIn(t *testing.T, address string, portable map[string]string, dial Dial) error {
	t.Helper()
	options, err := PortableOptions(portable, dial)
	if err != nil {
		t.Fatal(err)
	}
	client := must(kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.RequestRetries(0))...))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	return client.Ping(ctx)
}

func TestPortableLoginsWorkWithoutTheirFiles(t *testing.T) {
	const password = `p"a\s ${a:b};`
	authority, open, mutual, secure := newAuthority(t), port.Reserve(t), port.Reserve(t), port.Reserve(t)
	kraftgotest.Start(t, map[string]string{
		"listeners": "PLAINTEXT://" + open + ",SSL://" + mutual + ",SASL_SSL://" + secure, "ssl.client.auth": "required",
		"ssl.keystore.location":   writeFile(t, string(must(authority.IssueNode("n", []string{"127.0.0.1"}, time.Hour)).PEM())),
		"ssl.truststore.location": writeFile(t, string(authority.CertificatePEM())),
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "connection.failed.authentication.delay.ms": "1",
		"listener.name.sasl_ssl.plain.sasl.jaas.config":                         JAASConfig("a", "PLAIN", map[string]string{"user_ann": password}),
		"listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
	})
	client := must(kgo.NewClient(kgo.SeedBrokers(open)))
	defer client.Close()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		must(kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: mechanism, Iterations: 4096, Password: password}}))
	}
	trust := func() string { return writeFile(t, string(authority.CertificatePEM())) }

	t.Run("no login", func(t *testing.T) {
		portable, _ := send(t, parseProperties("client.id=c|acks=all|bootstrap.servers=h:1|ssl.key.password=p|sasl.jaas.config=x"))
		if err := logIn(t, open, portable, nil); err != nil || !maps.Equal(portable, map[string]string{"client.id": "c"}) || HasSecret(portable) {
			t.Errorf("got %v and the error %v, want only client.id", portable, err)
		}
	})
	t.Run("certificate", func(t *testing.T) {
		trusted, store := trust(), writeFile(t, string(must(must(authority.IssueUser("ann", time.Hour)).PKCS12("secret1"))))
		portable, _ := send(t, parseProperties("security.protocol=ssl|ssl.keystore.password=secret1|ssl.keystore.location="+store+"|ssl.truststore.location="+trusted), trusted, store)
		var dials atomic.Int32
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, mutual)
		}
		if err := logIn(t, mutual, portable, dial); err != nil || dials.Load() == 0 || !HasSecret(portable) {
			t.Errorf("got the error %v after %d dials, HasSecret %t; want a login over dial, with a secret", err, dials.Load(), HasSecret(portable))
		}
		if err := logIn(t, "other.invalid:1", portable, dial); err == nil || !strings.Contains(err.Error(), "other.invalid") {
			t.Errorf("under a name that the certificate lacks: got the error %v, want one with the name", err)
		}
		portable["ssl.endpoint.identification.algorithm"] = ""
		portable, _ = send(t, portable)
		if err := logIn(t, "other.invalid:1", portable, dial); err != nil {
			t.Errorf("without a check of the name: %v", err)
		}
		delete(portable, "ssl.keystore.key")
		delete(portable, "ssl.keystore.certificate.chain")
		if err := logIn(t, mutual, portable, nil); err == nil || HasSecret(portable) {
			t.Errorf("without the key: got the error %v, HasSecret %t; want an error and no secret", err, HasSecret(portable))
		}
	})
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		t.Run(mechanism, func(t *testing.T) {
			trusted := trust()
			properties := parseProperties("security.protocol=SASL_SSL|sasl.mechanism=" + mechanism + "|ssl.truststore.location=" + trusted)
			properties["sasl.jaas.config"] = JAASConfig("a", mechanism, map[string]string{"username": "ann", "password": password, "user_bob": "other"})
			portable, _ := send(t, properties, trusted)
			wait.Until(t, "the login succeeds", func() bool { return logIn(t, secure, portable, nil) == nil })
			if !HasSecret(portable) || strings.Contains(portable["sasl.jaas.config"], "user_bob") {
				t.Errorf("got %v, want ann's password as its only secret", portable)
			}
		})
	}
	const bearer = "security.protocol=SASL_SSL|sasl.mechanism=OAUTHBEARER|sasl.jaas.config=a.OAuthBearerLoginModule required"
	t.Run("token in a file", func(t *testing.T) {
		expiry := time.Now().Add(time.Hour)
		token := must(jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"sub": "ann", "exp": expiry.Unix()}).SignedString(jwt.UnsafeAllowNoneSignatureType))
		trusted, file := trust(), writeFile(t, token+"\n")
		portable, notes := send(t, parseProperties(bearer+";|ssl.truststore.location="+trusted+"|"+endpointProperty+"=file://"+file), trusted, file)
		if err := logIn(t, secure, portable, nil); err != nil || !HasSecret(portable) || !strings.Contains(notes, formatExpiry(expiry)) {
			t.Errorf("got the error %v, HasSecret %t and the notes %q; want a login, a secret and the expiry", err, HasSecret(portable), notes)
		}
	})
	t.Run("token from an issuer", func(t *testing.T) {
		properties, certificate, _ := startIssuer(t, time.Hour)
		trusted := trust()
		maps.Copy(properties, parseProperties(bearer+` ssl.truststore.location="`+certificate+`";|ssl.truststore.location=`+trusted))
		portable, _ := send(t, properties, trusted, certificate)
		if err := logIn(t, secure, portable, nil); err != nil || !HasSecret(portable) {
			t.Errorf("got the error %v, HasSecret %t; want a login, with a secret", err, HasSecret(portable))
		}
	})
}

// The settings for the brokers serve the issuer too, also if the brokers have no TLS.
func TestPortableKeepsTheTrustStoreForTheIssuer(t *testing.T) {
	properties, certificate, _ := startIssuer(t, time.Hour)
	maps.Copy(properties, parseProperties("security.protocol=SASL_PLAINTEXT|sasl.mechanism=OAUTHBEARER|sasl.jaas.config=a.OAuthBearerLoginModule required;|ssl.truststore.location="+certificate))
	portable, _ := send(t, properties, certificate)
	if _, err := must(newTokenSource(portable, nil)).auth(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestPortableKeepsTheKeysOfJavasStores(t *testing.T) {
	for _, name := range []string{"java.jks", "java.p12", "java-two.jks", "java-two.p12", "java8.p12", "openssl.p12"} {
		store := "../tlskeys/testdata/stores/" + name
		properties := parseProperties("security.protocol=SSL|ssl.keystore.password=secret1|ssl.truststore.password=secret1|ssl.keystore.location=" + store +
			"|ssl.truststore.location=../tlskeys/testdata/stores/java-trust.jks")
		portable, _ := send(t, properties)
		want, _, _ := tlskeys.ClientConfig(properties)
		got, _, err := tlskeys.ClientConfig(portable)
		if err != nil || !got.RootCAs.Equal(want.RootCAs) || len(got.Certificates) != len(want.Certificates) {
			t.Fatalf("%s: got the error %v, or other authorities or keys", name, err)
		}
		for i, pair := range want.Certificates {
			if !reflect.DeepEqual(got.Certificates[i].Certificate, pair.Certificate) {
				t.Errorf("%s: key %d has another chain", name, i)
			}
		}
	}
}

func TestPortableOptionsRefuseFilesAndProviders(t *testing.T) {
	pemFile := writeFile(t, string(must(newAuthority(t).IssueUser("ann", time.Hour)).PEM()))
	t.Setenv("KRB5_CONFIG", writeFile(t, "[libdefaults]\ndefault_realm = TEST\n"))
	const (
		bearer   = "security.protocol=SASL_PLAINTEXT|sasl.mechanism=OAUTHBEARER|sasl.jaas.config=a.OAuthBearerLoginModule required clientId=a clientSecret=hunter2"
		kerberos = "security.protocol=SASL_PLAINTEXT|sasl.mechanism=GSSAPI|sasl.jaas.config=a.Krb5LoginModule required serviceName=kafka principal=ann"
		config   = ";|" + kerberosConfigProperty + "=[libdefaults]|"
	)
	for _, c := range []struct{ properties, want string }{
		{"security.protocol=SSL|ssl.keystore.location=" + pemFile, `"ssl.keystore.location" is refused`},
		{"security.protocol=SSL|ssl.truststore.location=" + pemFile, `"ssl.truststore.location" is refused`},
		{"config.providers=file", `"config.providers" is refused`},
		{"client.id=${file:/hunter2:key}", "brokers do not resolve"},
		{bearer + ";|" + endpointProperty + "=file://" + pemFile, "not an http or https URL"},
		{bearer + ";|" + endpointProperty + "=FILE://a:hunter2@" + pemFile, "not an http or https URL"},
		{bearer + " ssl.truststore.location=" + pemFile + ";|" + endpointProperty + "=https://127.0.0.1", `"ssl.truststore.location" is refused`},
		{kerberos + " keyTab=" + pemFile + ";", `"keyTab" is refused`},
		{kerberos + " useTicketCache=true;", `"useTicketCache" is refused`},
		{kerberos + ";", kerberosConfigProperty + " is missing"},
		{kerberos + config + keytabProperty + "=" + base64.StdEncoding.EncodeToString([]byte("\x05\x02\x00\x00\x01\x00hunter2")), keytabProperty + " is missing or damaged"},
		{kerberos + config + ticketProperty + "=hunter2", ticketProperty + " is damaged"},
		{kerberos + ";|" + kerberosConfigProperty + "=[realms]\nA = {\nkdc\n}\n}", "damaged"},
	} {
		_, err := PortableOptions(parseProperties(c.properties), nil)
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "hunter2") {
			t.Errorf("%s: got the error %v, want one with %q and without the secret", c.properties, err, c.want)
		}
	}
}

func FuzzPortableKerberos(f *testing.F) {
	f.Add("[libdefaults]\ndefault_realm = A\n[realms]\nA = {\nkdc = h\n}\n[domain_realm]\nh = A\n", []byte("\x05\x02\x00\x00\x00\x04\x00\x01\x00\x00"), "")
	f.Add("[realms]\nA = { }\n", []byte{}, `{"realm":"A","ticket":"YQA="}`)
	f.Fuzz(func(t *testing.T, config string, keys []byte, ticket string) {
		portable := map[string]string{kerberosConfigProperty: config, keytabProperty: base64.StdEncoding.EncodeToString(keys), ticketProperty: ticket}
		if client, err := kerberosClient(portable, map[string]string{"principal": "ann"}, true); client == nil && err == nil {
			t.Error("got neither a client nor an error")
		}
	})
}
