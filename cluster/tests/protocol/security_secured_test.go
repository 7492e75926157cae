package protocol

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire/message"
)

// keyFiles makes an authority, and certificates for a node and for the user carol. It returns the
// files of the node's key store and trust store, and the TLS configuration with which carol
// connects.
func keyFiles(t *testing.T) (keystore, truststore string, client *tls.Config) {
	t.Helper()
	ca, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	node, err := ca.IssueNode("node", []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	user, err := ca.IssueUser("carol", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	keystore, truststore = filepath.Join(t.TempDir(), "node.pem"), filepath.Join(t.TempDir(), "ca.pem")
	if err := errors.Join(os.WriteFile(keystore, node.PEM(), 0o600), os.WriteFile(truststore, ca.CertificatePEM(), 0o600)); err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(user.PEM(), user.PEM())
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.CertificatePEM())
	return keystore, truststore, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
}

// A node has a listener of each protocol. Each listener serves only clients that authenticate as
// its protocol requires. In metadata, a client gets the address of the listener to which it is
// connected.
func TestListenersOfAllProtocols(t *testing.T) {
	keystore, truststore, clientTLS := keyFiles(t)
	addresses := map[string]string{}
	var listeners []string
	for _, name := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
		addresses[name] = port.Reserve(t)
		listeners = append(listeners, name+"://"+addresses[name])
	}
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) {
		for name, value := range map[string]string{
			"listeners": strings.Join(listeners, ","), "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
			"ssl.keystore.type": "PEM", "ssl.keystore.location": keystore, "ssl.truststore.type": "PEM", "ssl.truststore.location": truststore,
			"listener.name.SSL.ssl.client.auth":                   "required",
			"sasl.enabled.mechanisms":                             "PLAIN,SCRAM-SHA-256",
			"listener.name.SASL_PLAINTEXT.PLAIN.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="bobs word";`,
			"connection.failed.authentication.delay.ms":           "1",
		} {
			c.Settings[name] = value
		}
	})
	admin := kadm.NewClient(nodetest.Client(t, node))
	if changed, err := admin.AlterUserSCRAMs(nodetest.Context(t), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "alices word"}}); err != nil || changed.Error() != nil {
		t.Fatal(err, changed.Error())
	}
	alice := func(password string) sasl.Mechanism {
		return scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism()
	}
	// useListener creates a topic as a client of a listener, and returns the error.
	useListener := func(listener string, options ...kgo.Opt) error {
		options = append(options, kgo.SeedBrokers(addresses[listener]), kgo.RequestRetries(0), kgo.RetryTimeout(5*time.Second))
		if strings.HasSuffix(listener, "SSL") {
			options = append(options, kgo.DialTLSConfig(clientTLS.Clone()))
		}
		c, err := kgo.NewClient(options...)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		described, err := kadm.NewClient(c).ListBrokers(ctx)
		if err != nil {
			return err
		}
		if got, want := described[0].Port, addresses[listener]; !strings.HasSuffix(want, ":"+strconv.Itoa(int(got))) {
			t.Errorf("a client of listener %s got port %d, want that of %s", listener, got, want)
		}
		_, err = kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, strings.ToLower(listener)+time.Now().Format("150405.000000"))
		return err
	}
	for name, c := range map[string]struct {
		listener string
		login    sasl.Mechanism
		want     error // nil: the client is served
	}{
		"no login over PLAINTEXT":               {"PLAINTEXT", nil, nil},
		"a certificate over SSL":                {"SSL", nil, nil},
		"SCRAM over TLS":                        {"SASL_SSL", alice("alices word"), nil},
		"SCRAM in clear":                        {"SASL_PLAINTEXT", alice("alices word"), nil},
		"PLAIN with a stored user":              {"SASL_SSL", plain.Auth{User: "alice", Pass: "alices word"}.AsMechanism(), nil},
		"PLAIN with a user of the listener":     {"SASL_PLAINTEXT", plain.Auth{User: "bob", Pass: "bobs word"}.AsMechanism(), nil},
		"PLAIN with a user of another listener": {"SASL_SSL", plain.Auth{User: "bob", Pass: "bobs word"}.AsMechanism(), kerr.SaslAuthenticationFailed},
		"a wrong password":                      {"SASL_SSL", alice("guess"), kerr.SaslAuthenticationFailed},
		"a mechanism that is not enabled":       {"SASL_SSL", scram.Auth{User: "alice", Pass: "alices word"}.AsSha512Mechanism(), kerr.UnsupportedSaslMechanism},
	} {
		t.Run(name, func(t *testing.T) {
			var options []kgo.Opt
			if c.login != nil {
				options = append(options, kgo.SASL(c.login))
			}
			if err := useListener(c.listener, options...); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
	clientTLS.Certificates = nil
	if err := useListener("SSL"); err == nil {
		t.Error("a client without a certificate was served by the listener that requires one")
	}
	if err := useListener("SASL_SSL"); err == nil {
		t.Error("a client without a login was served by the listener with SASL")
	}
}

// A client that names a user gets a salt before it proves that it knows the password. The salt does
// not show whether the user exists: some unknown users get salts like those that kraftgo makes.
func TestSaltsDoNotShowWhichUsersExist(t *testing.T) {
	saslAddress := port.Reserve(t)
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) {
		c.Settings["listeners"] = "PLAINTEXT://" + port.Reserve(t) + ",SASL_PLAINTEXT://" + saslAddress
		c.Settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
		c.Settings["sasl.enabled.mechanisms"] = access.ScramSHA256
	})
	if err := access.SetPassword(nodetest.Context(t), operate.NewClient(nodetest.Client(t, node)), "alice", "alices word", access.Credential{Mechanism: access.ScramSHA256, Iterations: access.MinIterations}); err != nil {
		t.Fatal(err)
	}
	// saltForm returns the form of the salt that a client gets for a user: its size, whether it is
	// text, and the number of iterations.
	saltForm := func(user string) string {
		conn, err := net.Dial("tcp", saslAddress)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		c := &nodetest.RawClient{T: t, Conn: conn}
		c.Send(1, &message.SASLHandshakeRequest{Mechanism: access.ScramSHA256})
		c.Read(1, &message.SASLHandshakeResponse{})
		c.Send(1, &message.SASLAuthenticateRequest{AuthBytes: []byte("n,,n=" + user + ",r=abc")})
		var answer message.SASLAuthenticateResponse
		c.Read(1, &answer)
		parts := strings.Split(string(answer.AuthBytes), ",")
		if len(parts) != 3 {
			t.Fatalf("user %s: got %q, want a nonce, a salt and a number of iterations", user, answer.AuthBytes)
		}
		salt, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(parts[1], "s="))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%d bytes, text: %t, %s", len(salt), strings.Trim(string(salt), "0123456789abcdefghijklmnopqrstuvwxyz") == "", parts[2])
	}
	want := saltForm("alice")
	for i := range 50 {
		if saltForm(fmt.Sprint("nobody", i)) == want {
			return
		}
	}
	t.Errorf("none of 50 unknown users got a salt of the same form as alice, want some: %s", want)
}
