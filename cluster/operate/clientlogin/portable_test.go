package clientlogin

import (
	"encoding/base64"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin/logintest"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newAuthority(*testing.T) *tlskeys.Authority { return must(tlskeys.NewAuthority(time.Hour)) }

var writeFile, parseProperties, startIssuer = logintest.WriteFile, logintest.ParseProperties, logintest.StartIssuer

func send(t *testing.T, properties map[string]string, files ...string) (portable map[string]string, notes string) {
	t.Helper()
	return logintest.Send(t, Portable, properties, files...)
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
		store := "../../security/tlskeys/testdata/stores/" + name
		properties := parseProperties("security.protocol=SSL|ssl.keystore.password=secret1|ssl.truststore.password=secret1|ssl.keystore.location=" + store +
			"|ssl.truststore.location=../../security/tlskeys/testdata/stores/java-trust.jks")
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
		{kerberos + config + keytabProperty + "=" + base64.StdEncoding.EncodeToString([]byte("\x05\x02\x00\x00\x01\x00hunter2")), keytabProperty + " is missing or corrupt"},
		{kerberos + config + ticketProperty + "=hunter2", ticketProperty + " is corrupt"},
		{kerberos + ";|" + kerberosConfigProperty + "=[realms]\nA = {\nkdc\n}\n}", "corrupt"},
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
