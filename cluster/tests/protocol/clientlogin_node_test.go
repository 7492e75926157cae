package protocol

import (
	"context"
	"maps"
	"net"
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
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin/logintest"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func logIn(t *testing.T, address string, portable map[string]string, dial clientlogin.Dial) error {
	t.Helper()
	options, err := clientlogin.PortableOptions(portable, dial)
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
	authority, open, mutual, secure := must(tlskeys.NewAuthority(time.Hour)), port.Reserve(t), port.Reserve(t), port.Reserve(t)
	kraftgotest.Start(t, map[string]string{
		"listeners": "PLAINTEXT://" + open + ",SSL://" + mutual + ",SASL_SSL://" + secure, "ssl.client.auth": "required",
		"ssl.keystore.location":   logintest.WriteFile(t, string(must(authority.IssueNode("n", []string{"127.0.0.1"}, time.Hour)).PEM())),
		"ssl.truststore.location": logintest.WriteFile(t, string(authority.CertificatePEM())),
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "connection.failed.authentication.delay.ms": "1",
		"listener.name.sasl_ssl.plain.sasl.jaas.config":                         clientlogin.JAASConfig("a", "PLAIN", map[string]string{"user_ann": password}),
		"listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
	})
	client := must(kgo.NewClient(kgo.SeedBrokers(open)))
	defer client.Close()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		must(kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: mechanism, Iterations: 4096, Password: password}}))
	}
	trust := func() string { return logintest.WriteFile(t, string(authority.CertificatePEM())) }

	t.Run("no login", func(t *testing.T) {
		portable, _ := logintest.Send(t, clientlogin.Portable, logintest.ParseProperties("client.id=c|acks=all|bootstrap.servers=h:1|ssl.key.password=p|sasl.jaas.config=x"))
		if err := logIn(t, open, portable, nil); err != nil || !maps.Equal(portable, map[string]string{"client.id": "c"}) || clientlogin.HasSecret(portable) {
			t.Errorf("got %v and the error %v, want only client.id", portable, err)
		}
	})
	t.Run("certificate", func(t *testing.T) {
		trusted, store := trust(), logintest.WriteFile(t, string(must(must(authority.IssueUser("ann", time.Hour)).PKCS12("secret1"))))
		portable, _ := logintest.Send(t, clientlogin.Portable, logintest.ParseProperties("security.protocol=ssl|ssl.keystore.password=secret1|ssl.keystore.location="+store+"|ssl.truststore.location="+trusted), trusted, store)
		var dials atomic.Int32
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, mutual)
		}
		if err := logIn(t, mutual, portable, dial); err != nil || dials.Load() == 0 || !clientlogin.HasSecret(portable) {
			t.Errorf("got the error %v after %d dials, HasSecret %t; want a login over dial, with a secret", err, dials.Load(), clientlogin.HasSecret(portable))
		}
		if err := logIn(t, "other.invalid:1", portable, dial); err == nil || !strings.Contains(err.Error(), "other.invalid") {
			t.Errorf("under a name that the certificate lacks: got the error %v, want one with the name", err)
		}
		portable["ssl.endpoint.identification.algorithm"] = ""
		portable, _ = logintest.Send(t, clientlogin.Portable, portable)
		if err := logIn(t, "other.invalid:1", portable, dial); err != nil {
			t.Errorf("without a check of the name: %v", err)
		}
		delete(portable, "ssl.keystore.key")
		delete(portable, "ssl.keystore.certificate.chain")
		if err := logIn(t, mutual, portable, nil); err == nil || clientlogin.HasSecret(portable) {
			t.Errorf("without the key: got the error %v, HasSecret %t; want an error and no secret", err, clientlogin.HasSecret(portable))
		}
	})
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		t.Run(mechanism, func(t *testing.T) {
			trusted := trust()
			properties := logintest.ParseProperties("security.protocol=SASL_SSL|sasl.mechanism=" + mechanism + "|ssl.truststore.location=" + trusted)
			properties["sasl.jaas.config"] = clientlogin.JAASConfig("a", mechanism, map[string]string{"username": "ann", "password": password, "user_bob": "other"})
			portable, _ := logintest.Send(t, clientlogin.Portable, properties, trusted)
			wait.Until(t, "the login succeeds", func() bool { return logIn(t, secure, portable, nil) == nil })
			if !clientlogin.HasSecret(portable) || strings.Contains(portable["sasl.jaas.config"], "user_bob") {
				t.Errorf("got %v, want ann's password as its only secret", portable)
			}
		})
	}
	const bearer = "security.protocol=SASL_SSL|sasl.mechanism=OAUTHBEARER|sasl.jaas.config=a.OAuthBearerLoginModule required"
	t.Run("token in a file", func(t *testing.T) {
		expiry := time.Now().Add(time.Hour)
		token := must(jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"sub": "ann", "exp": expiry.Unix()}).SignedString(jwt.UnsafeAllowNoneSignatureType))
		trusted, file := trust(), logintest.WriteFile(t, token+"\n")
		portable, notes := logintest.Send(t, clientlogin.Portable, logintest.ParseProperties(bearer+";|ssl.truststore.location="+trusted+"|sasl.oauthbearer.token.endpoint.url=file://"+file), trusted, file)
		if err := logIn(t, secure, portable, nil); err != nil || !clientlogin.HasSecret(portable) || !strings.Contains(notes, expiry.UTC().Format(time.DateTime)) {
			t.Errorf("got the error %v, HasSecret %t and the notes %q; want a login, a secret and the expiry", err, clientlogin.HasSecret(portable), notes)
		}
	})
	t.Run("token from an issuer", func(t *testing.T) {
		properties, certificate, _ := logintest.StartIssuer(t, time.Hour)
		trusted := trust()
		maps.Copy(properties, logintest.ParseProperties(bearer+` ssl.truststore.location="`+certificate+`";|ssl.truststore.location=`+trusted))
		portable, _ := logintest.Send(t, clientlogin.Portable, properties, trusted, certificate)
		if err := logIn(t, secure, portable, nil); err != nil || !clientlogin.HasSecret(portable) {
			t.Errorf("got the error %v, HasSecret %t; want a login, with a secret", err, clientlogin.HasSecret(portable))
		}
	})
}
